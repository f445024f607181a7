#include "book.h"
#include <stdio.h>
#include <stdlib.h>
#include <wkim/channel.h>
#include "im/im.h"
#include "node.h"
#include "proto/record.h"
#include "updates.h"

#define U(x) ((unsigned long long)(x))

struct history {
    struct message **at; /* by number; [0] is not used */
    uint64_t n, cap;     /* n: highest number that was ever told */
};
struct book {
    struct world *world;
    struct message **messages;
    uint64_t n;
    struct history channels[CHANNELS_MAX];
};

struct book *book_new(struct world *w)
{
    struct book *b = wk_sim_must(calloc(1, sizeof(*b)));

    b->world = w;
    return b;
}

void book_free(struct book *b)
{
    for (uint64_t i = 0; i < b->n; i++)
        free(b->messages[i]);
    free(b->messages);
    for (unsigned i = 0; i < CHANNELS_MAX; i++)
        free(b->channels[i].at);
    free(b);
}

/* ---- names ----------------------------------------------------------------------------------- */

uint8_t book_channel_type(uint32_t channel)
{
    return channel % 2 ? WKIM_CHANNEL_PERSON : WKIM_CHANNEL_GROUP;
}

void book_uid(uint32_t channel, unsigned which, char out[16])
{
    snprintf(out, 16, "%c%u", which ? 'b' : 'a', channel);
}

void book_channel_id(uint32_t channel, struct wk_buf *out)
{
    char a[16], b[16];

    book_uid(channel, 0, a);
    book_uid(channel, 1, b);
    wk_channel_id_put(out, book_channel_type(channel), wk_str(a), wk_str(b), false);
}

void book_text(const struct message *m, char out[16])
{
    snprintf(out, 16, "m%llu", U(m->number));
}

/* ---- what is known of a channel -------------------------------------------------------------- */

uint64_t book_floor(const struct book *b, uint32_t channel)
{
    return b->channels[channel].n;
}

struct message *book_message(struct book *b, uint32_t client, uint32_t channel)
{
    struct message *m = wk_sim_must(calloc(1, sizeof(*m)));

    if ((b->n & (b->n - 1)) == 0)
        b->messages = wk_sim_must(realloc(b->messages, (2 * b->n + 1) * sizeof(*b->messages)));
    *m = (struct message){ .client = client, .channel = channel, .number = b->n };
    b->messages[b->n++] = m;
    return m;
}

static struct message **history_at(struct history *h, uint64_t seq)
{
    if (seq >= h->cap) {
        const uint64_t cap = 2 * (seq + 1);
        h->at = wk_sim_must(realloc(h->at, cap * sizeof(*h->at)));
        memset(h->at + h->cap, 0, (cap - h->cap) * sizeof(*h->at));
        h->cap = cap;
    }
    return &h->at[seq];
}

/* Somebody was told that the message has this number. */
static void book_place(struct book *b, struct message *m, int64_t message_id, uint64_t seq)
{
    struct world *w = b->world;
    const uint32_t c = m->channel;

    if (seq == 0 || seq > b->n) {
        world_fail(w, "numbers", "channel %u: message %llu has the number %llu", c, U(m->number),
                   U(seq));
        return;
    }
    struct message **at = history_at(&b->channels[c], seq);
    if (m->refused || m->sends == 0)
        world_fail(w, "refused", "channel %u: message %llu was refused and is there, number %llu",
                   c, U(m->number), U(seq));
    else if (m->seq && m->seq != seq)
        world_fail(w, "once", "channel %u: message %llu has the numbers %llu and %llu", c,
                   U(m->number), U(m->seq), U(seq));
    else if (*at && *at != m)
        world_fail(w, "numbers", "channel %u: number %llu stands for message %llu and for %llu", c,
                   U(seq), U((*at)->number), U(m->number));
    else if (m->message_id && m->message_id != message_id)
        world_fail(w, "ids", "channel %u: message %llu has two ids", c, U(m->number));
    else if (seq <= m->floor)
        world_fail(w, "order", "channel %u: message %llu has number %llu, but %llu was told before",
                   c, U(m->number), U(seq), U(m->floor));
    m->seq = seq;
    m->message_id = message_id;
    *at = m;
}

static void book_told(struct book *b, uint32_t channel, uint64_t seq)
{
    if (b->channels[channel].n < seq)
        b->channels[channel].n = seq;
}

void book_acked(struct book *b, struct message *m, int64_t message_id, uint64_t seq)
{
    b->world->count.acked += !m->acked;
    m->acked = true;
    book_place(b, m, message_id, seq);
    book_told(b, m->channel, seq);
}

/* ---- reads ----------------------------------------------------------------------------------- */

static struct message *book_by_name(struct book *b, const struct wk_record *r)
{
    char text[24] = "", own[16];

    if (r->client_msg_no.n >= sizeof(text))
        return NULL;
    memcpy(text, r->client_msg_no.p, r->client_msg_no.n);
    const uint64_t number = strtoull(text + (text[0] == 'm'), NULL, 10);
    struct message *m = number < b->n ? b->messages[number] : NULL;
    if (!m)
        return NULL;
    book_text(m, own);
    return strcmp(own, text) == 0 ? m : NULL;
}

/* The message that a record is; NULL: nobody wrote it. */
static struct message *book_find(struct book *b, uint32_t channel, const struct wk_record *r)
{
    struct message *m = updates_explain(r) ? book_by_name(b, r) : NULL;

    return m && m->channel == channel ? m : NULL;
}

void book_turned_down(struct book *b, const struct wk_record *r)
{
    struct message *m = book_by_name(b, r);

    if (m)
        m->turned_down = true;
}

/* The record stands behind number `before`. */
static uint64_t book_record(struct book *b, uint32_t channel, uint64_t before, wkim_slice record)
{
    struct world *w = b->world;
    struct message *m = NULL;
    struct wk_record r = { 0 };

    if (wk_record_decode(&r, record) == WKIM_OK)
        m = book_find(b, channel, &r);
    if (!m)
        world_fail(w, "invented", "channel %u: number %llu is a message that nobody sent", channel,
                   U(r.message_seq));
    else if (before && r.message_seq != before + 1)
        world_fail(w, "gap", "channel %u: number %llu follows %llu", channel, U(r.message_seq),
                   U(before));
    else
        book_place(b, m, r.message_id, r.message_seq);
    return r.message_seq;
}

void book_read(struct book *b, const struct reading *r, wkim_slice records, bool more)
{
    struct wk_cursor c = wk_cursor(records);
    const bool newest = r->start == 0;
    uint64_t last = newest ? 0 : r->start - 1, n = 0;

    for (; wk_cursor_left(&c) && !c.bad && !b->world->rule; n++)
        last = book_record(b, r->channel, last, wk_cursor_str(&c));
    b->world->count.reads++;
    if (last < r->floor && (newest || !more))
        world_fail(b->world, "stale read",
                   "channel %u: a read ends at %llu, but %llu was told before it was asked for",
                   r->channel, U(last), U(r->floor));
    else if (newest && n < r->limit && n < last)
        world_fail(b->world, "short read", "channel %u: %llu of the %llu newest up to %llu",
                   r->channel, U(n), U(r->limit), U(last));
    if (n)
        book_told(b, r->channel, last);
}

/* ---- the end --------------------------------------------------------------------------------- */

struct scan {
    struct book *book;
    uint32_t channel;
    uint64_t last;
};

static int scan_record(void *arg, uint64_t seq, wkim_slice record)
{
    struct scan *s = arg;
    struct wk_record r;
    const struct message *m =
        wk_record_decode(&r, record) == WKIM_OK ? book_find(s->book, s->channel, &r) : NULL;

    if (m && r.version < m->version)
        world_fail(s->book->world, "lost", "message %llu lacks an update", U(m->number));
    if (seq != s->last + 1)
        world_fail(s->book->world, "gap", "channel %u: row %llu follows %llu", s->channel, U(seq),
                   U(s->last));
    s->last = book_record(s->book, s->channel, s->last, record);
    return s->book->world->rule != NULL;
}

/* Both members of a pair that has messages find it among their conversations. */
static void book_compare_conversations(struct book *b, const struct node *n, uint32_t channel,
                                       const struct wk_channel_key *key)
{
    struct wk_row_conversation row;
    char uid[16];

    for (unsigned i = 0; i < 2; i++) {
        book_uid(channel, i, uid);
        const uint32_t slot = wk_cluster_slot_of(n->host.cluster, wk_str(uid));
        if (wk_conversation_get(wk_sim_store_of(n->host.store), slot, wk_str(uid), key, &row) !=
            WKIM_OK)
            world_fail(b->world, "conversations", "channel %u: %s does not have it on n%u", channel,
                       uid, n->id);
    }
}

/* Its rows have no gap, reach as far as anybody was told, and are what was told of each number. */
static void book_compare_channel(struct book *b, const struct node *n, uint32_t channel)
{
    struct scan s = { .book = b, .channel = channel };
    struct wk_buf id = WK_BUF_INIT;

    book_channel_id(channel, &id);
    const struct wk_channel_key key = { book_channel_type(channel), wk_buf_slice(&id) };
    const uint32_t slot = im_channel_slot(n->host.cluster, key.type, key.id);
    if (wk_message_scan(wk_sim_store_of(n->host.store), slot, &key, 1, UINT64_MAX, false,
                        scan_record, &s) < 0)
        world_fail(b->world, "lost", "channel %u: its rows cannot be read", channel);
    if (s.last < b->channels[channel].n)
        world_fail(b->world, "lost", "channel %u ends at %llu on n%u, but %llu was told", channel,
                   U(s.last), n->id, U(b->channels[channel].n));
    if (s.last && key.type == WKIM_CHANNEL_PERSON)
        book_compare_conversations(b, n, channel, &key);
    wk_buf_fini(&id);
}

static int message_compare(const void *a, const void *b)
{
    const struct message *x = *(struct message *const *)a, *y = *(struct message *const *)b;

    return (x->order > y->order) - (x->order < y->order);
}

/* A client's SENDs over one route keep their order, unless they were refused or sent again. */
void book_compare_order(struct book *b)
{
    const struct message *last[CLIENTS_MAX][CHANNELS_MAX] = { { NULL } };

    if (b->n > 0)
        qsort(b->messages, b->n, sizeof(*b->messages), message_compare);
    for (uint64_t i = 0; i < b->n; i++) {
        const struct message *m = b->messages[i], **before = &last[m->client][m->channel];
        if (!m->acked || m->tries != 1 || m->turned_down)
            continue;
        if (*before && (*before)->route == m->route && (*before)->seq > m->seq)
            world_fail(b->world, "pipeline",
                       "channel %u: client %u sent message %llu before %llu, numbers %llu and %llu",
                       m->channel, m->client, U((*before)->number), U(m->number),
                       U((*before)->seq), U(m->seq));
        *before = m;
    }
}

void book_compare(struct book *b, const struct node *n)
{
    for (uint32_t i = 0; i < b->world->plan.channels; i++)
        book_compare_channel(b, n, i);
}
