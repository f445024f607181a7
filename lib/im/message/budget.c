/* Anybody can make visitors, and a channel multiplies what they send by its members.  So their
 * SENDs pay for the copies, too, beside what they pay where they are read (node/conn/limits.c). */
#include "im/message/internal.h"
#include "im/channel/channel.h"
#include "im/channel/msgno.h"

#define ROWS_MAX 131072      /* new conversations under way: a slow cluster piles up no more */
#define COPY_BYTES 512       /* of each copy are free */
#define CHANNEL_SHARE 4      /* of a shard's copies and their bytes */
#define READ_SHARE 10        /* a shard reads for them for this part of its time, */
#define READ_BYTES_PER_US 64 /* which is so much at least */
#define READS_AHEAD_US 250000
#define NEIGHBOURS_BYTES 81920 /* read with a message: its block may end in a long one */

/* What a name may take in JSON. */
static size_t budget_escaped_bytes(wkim_slice name)
{
    size_t n = name.n;

    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] < ' ' || name.p[i] > '~' || strchr("\"\\<>&", name.p[i]))
            n += 5;
    return n;
}

size_t im_visitor_bytes(const struct wk_record *r)
{
    const wkim_slice names[] = { r->from_uid,      r->from_uid,  r->channel_id,
                                 r->client_msg_no, r->stream_no, r->topic };
    size_t bytes = r->payload.n;

    for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
        bytes += budget_escaped_bytes(names[i]);
    return bytes;
}

static const struct wk_quota *budget_quota(const struct im_slot *is)
{
    return &is->im->opt.quotas[WK_CLASS_VISITOR];
}

/* ---- what the node has to do ----------------------------------------------------------------- */

bool im_visitor_may_read(struct im_slot *is)
{
    const struct wk_shard *s = wk_slot_shard(is->slot);

    return wk_bucket_debt(&is->im->shards[s->index].visitor_reads, s->now_us) <= READS_AHEAD_US;
}

/* The bytes are those of the worst case, and in the time the thread may have been stopped: what
 * costs less counts. */
void im_visitor_has_read(struct im_slot *is, uint64_t bytes, uint64_t took_us)
{
    const struct wk_shard *s = wk_slot_shard(is->slot);
    const uint64_t bytes_us = bytes / READ_BYTES_PER_US, time_us = took_us * READ_SHARE;

    if (budget_quota(is)->bytes_per_s)
        wk_bucket_charge(&is->im->shards[s->index].visitor_reads, s->now_us,
                         bytes_us < time_us ? bytes_us : time_us);
}

bool im_visitor_takes_rows(struct im_slot *is, uint32_t rows)
{
    const struct wk_shard *s = wk_slot_shard(is->slot);
    struct wk_bucket *bucket = &is->im->shards[s->index].visitor_rows;

    if (is->im->visitor_rows + rows > ROWS_MAX || wk_bucket_overdrawn(bucket, s->now_us))
        return false;
    wk_bucket_charge(bucket, s->now_us, wk_bucket_cost(rows, budget_quota(is)->rows_per_s));
    return true;
}

/* ---- what a member has to take --------------------------------------------------------------- */

/* Cells of im.member_bytes: those of the members, or all for a long list (NULL). */
struct cells {
    const struct im_members *list;
    struct im_members_at at;
    uint32_t next;
};

static struct wk_bucket *budget_next_cell(struct im *im, struct cells *c)
{
    wkim_slice uid;

    if (!c->list)
        return c->next < IM_MEMBER_CELLS ? &im->member_bytes[c->next++] : NULL;
    const struct im_member *m = im_members_next(c->list, &c->at, &uid);
    return m ? &im->member_bytes[m->hash % IM_MEMBER_CELLS] : NULL;
}

/* A member of many channels has one share for all of them.  It may be spent twice as far ahead:
 * who waits where it is read, as it is told to, is not refused here. */
static bool budget_members_take(struct im *im, const struct im_members *list, uint64_t now_us,
                                  uint64_t cost_us)
{
    struct cells c = { .list = list };
    struct wk_bucket *cell;

    while ((cell = budget_next_cell(im, &c))) {
        if (wk_bucket_debt(cell, now_us) > 2 * WK_BURST_US)
            return false;
    }
    c = (struct cells){ .list = list };
    while ((cell = budget_next_cell(im, &c)))
        wk_bucket_charge(cell, now_us, cost_us);
    return true;
}

/* The list that im_fanout_size has counted, if it is short; NULL: all members count. */
static const struct im_members *budget_short_list(struct im_slot *is, struct im_channel *ch,
                                                    const struct im_members *told)
{
    struct im_members *stored = NULL;

    if (im_fanout_size(ch, told) > IM_LONG_MEMBERS)
        return NULL;
    if (told && told->n)
        return told;
    if (told || !ch->row.n_subscribers)
        return ch->lists[WK_LIST_SOURCE];
    return im_channel_list(is, ch, WK_LIST_SUBSCRIBER, &stored) == WKIM_OK ? stored : NULL;
}

/* The delivery would load it unpaid, and a dozen long ones keep the shard for a second.  It is also
 * the delivery that deals with a failure. */
static void budget_load_receivers(struct im_slot *is, struct im_channel *ch)
{
    struct im_members *m;

    if (!ch->lists[WK_LIST_SUBSCRIBER] && !im_source_owns(is->im, ch->type))
        (void)im_channel_list(is, ch, WK_LIST_SUBSCRIBER, &m);
}

static enum im_refusal budget_pay(struct im_slot *is, struct im_channel *ch,
                                    const struct im_members *told, const struct wk_record *r)
{
    const struct wk_shard *s = wk_slot_shard(is->slot);
    const uint64_t n = r->channel_type == WKIM_CHANNEL_PERSON ? 0 : im_fanout_size(ch, told);
    const struct wk_quota *q = budget_quota(is);
    struct wk_bucket *all = &is->im->shards[s->index].visitor_copies, *own = &ch->visitor_copies;

    if (!n)
        return IM_PERMITTED;
    const size_t bytes = im_visitor_bytes(r);
    const uint64_t bytes_us =
        wk_bucket_cost(bytes > COPY_BYTES ? n * (bytes - COPY_BYTES) : 0, q->copy_bytes_per_s);
    const uint64_t cost_us =
        wk_bucket_cost(n > IM_LONG_MEMBERS ? n : 0, q->copies_per_s) + bytes_us;
    if (bytes_us > WK_BURST_US)
        return IM_REFUSED_VISITOR_HEAVY;
    if (cost_us && (wk_bucket_overdrawn(all, s->now_us) || wk_bucket_overdrawn(own, s->now_us)))
        return IM_REFUSED_VISITORS_COPIES;
    if (!budget_members_take(is->im, budget_short_list(is, ch, told), s->now_us,
                               wk_bucket_cost(bytes + IM_RECV_BYTES, q->recipient_bytes_per_s)))
        return IM_REFUSED_VISITORS_MEMBER;
    wk_bucket_charge(all, s->now_us, cost_us);
    wk_bucket_charge(own, s->now_us, cost_us * CHANNEL_SHARE);
    budget_load_receivers(is, ch);
    return IM_PERMITTED;
}

/* ---- the number of another sender ------------------------------------------------------------ */

struct number {
    struct im_slot *is;
    const struct im_channel *ch;
    wkim_slice no;
    bool taken;
    uint32_t twins; /* other numbers with its fingerprint */
};

/* At every candidate: apply() may have to read them all, on each replica. */
static int budget_look_at(void *arg, uint64_t seq)
{
    struct number *n = arg;
    const struct wk_channel_key key = im_channel_key(n->ch);
    struct wk_buf row = WK_BUF_INIT;
    struct wk_record old;
    int rc = wk_message_get(wk_slot_store(n->is->slot), wk_slot_id(n->is->slot), &key, seq, &row);

    im_count_read(n->is, row.n + NEIGHBOURS_BYTES);
    if (rc == WKIM_OK && wk_record_decode(&old, wk_buf_slice(&row)) == WKIM_OK) {
        const bool same = wk_slice_eq(old.client_msg_no, n->no);
        n->twins += !same;
        n->taken = same && !im_is_visitor(n->is->im, old.from_uid);
        rc = n->taken;
    }
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc; /* only apply() may forget it */
}

/* Events and repeats find a message by channel and client_msg_no, the newest first. */
static enum im_refusal budget_check_number(struct im_slot *is, struct im_channel *ch,
                                             const struct wk_record *r)
{
    struct number n = { .is = is, .ch = ch, .no = r->client_msg_no };
    const struct wk_channel_key key = im_channel_key(ch);
    struct im_anchor passed;

    if (r->flags & WKIM_FLAG_NO_PERSIST)
        return IM_PERMITTED;
    if (n.no.n && im_anchor_find(is, &key, n.no, &passed) &&
        !im_is_visitor(is->im, passed.from_uid))
        return IM_REFUSED_VISITOR_NUMBER;
    /* Also without a number: what apply() would have to load is loaded here, and paid for. */
    if (im_msgno_find(is, ch, n.no, budget_look_at, &n) < 0)
        return IM_REFUSED_CHANNEL_UNREADABLE;
    /* So many twins are no chance: they were made to hide the message behind them. */
    return n.taken || n.twins == IM_MSGNO_TRIES ? IM_REFUSED_VISITOR_NUMBER : IM_PERMITTED;
}

enum im_refusal im_visitor_admit(struct im_slot *is, struct im_channel *ch,
                                 const struct im_members *told, const struct wk_record *r)
{
    const enum im_refusal why = budget_check_number(is, ch, r);

    return why == IM_PERMITTED ? budget_pay(is, ch, told, r) : why;
}
