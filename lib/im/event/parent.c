/* Which message an event means, and which stream a message has (see the README).  Any thread. */
#include "im/event/internal.h"
#include "im/channel/bounds.h"
#include "im/channel/msgno.h"

/* Among messages with one client_msg_no, the highest sum wins, and then the newest. */
enum { RANK_STREAM = 1, RANK_USER = 2, RANK_SENDER = 4, RANK_ID = 8 };

struct choice {
    struct im_slot *is;
    const struct im_event_target *target;
    struct wk_buf *record;
    uint64_t seq;
    unsigned rank, best_possible;
};

static bool parent_consider(void *arg, const struct wk_record *r, wkim_slice bytes)
{
    struct choice *c = arg;
    const struct im_event_target *t = c->target;
    const bool stream = r->setting & WKIM_SETTING_STREAM || r->revoker.n;
    const unsigned rank = (stream ? RANK_STREAM : 0) |
                          (im_owns_msgno(c->is->im, r->from_uid) ? RANK_USER : 0) |
                          (wk_slice_eq(r->from_uid, t->from_uid) ? RANK_SENDER : 0) |
                          (r->message_id == t->message_id ? RANK_ID : 0);

    if (rank > c->rank || (rank == c->rank && r->message_seq > c->seq)) {
        c->rank = rank;
        c->seq = r->message_seq;
        wk_buf_clear(c->record);
        wk_buf_bytes(c->record, bytes.p, bytes.n);
    }
    return rank >= c->best_possible;
}

int im_parent_of_events(struct im_slot *is, const struct im_event_target *t, bool recent,
                        struct wk_buf *bytes, struct wk_record *out)
{
    const unsigned needed = t->message_id ? RANK_ID : t->from_uid.n ? RANK_SENDER : RANK_USER;
    struct choice c = { is, t, bytes, .best_possible = needed };

    if (needed == RANK_USER)
        c.best_possible |= RANK_STREAM;
    wk_buf_clear(bytes);
    const int rc = im_msgno_visit(is, &t->key, t->client_msg_no, recent, parent_consider, &c);
    if (rc != WKIM_OK && (rc != WKIM_EAGAIN || c.rank < needed))
        return rc;
    if (bytes->oom)
        return WKIM_ENOMEM;
    return c.seq ? wk_record_decode(out, wk_buf_slice(bytes)) : WKIM_ENOTFOUND;
}

bool im_events_ended(const struct im *im, const struct wk_record *r)
{
    return r->revoker.n || im_hidden(im, r, im_wall_ms(im));
}

/* Releases up to 0.2.0 stored the id of the newest message, even if the writer had an older one. */
static int parent_prefer_sender(struct im_slot *is, struct im_event_target t, struct wk_buf *bytes,
                                struct wk_record *out)
{
    struct wk_buf other = WK_BUF_INIT;
    struct wk_record r = { 0 };

    t.message_id = 0;
    const int rc = im_parent_of_events(is, &t, false, &other, &r);
    if (rc == WKIM_OK && wk_slice_eq(r.from_uid, t.from_uid) && r.message_seq < out->message_seq) {
        wk_buf_fini(bytes);
        *bytes = other;
        *out = r;
    } else {
        wk_buf_fini(&other);
    }
    return rc;
}

/* The rows name a message id and a sender, but callers may have set either to anything. */
int im_parent_of_stream(struct im_slot *is, const struct im_stream *st, struct wk_buf *bytes,
                        struct wk_record *out)
{
    struct wk_cursor key = wk_cursor(wk_slice(st->key, st->key_n));
    struct im_event_target t = { .from_uid = wk_buf_slice(&st->from_uid),
                                 .message_id = st->message_id };

    im_channel_key_decode(&key, &t.key);
    t.client_msg_no = wk_cursor_str(&key);
    const int rc = im_parent_of_events(is, &t, false, bytes, out);
    if (rc != WKIM_OK || !t.message_id || wk_slice_eq(t.from_uid, out->from_uid))
        return rc;
    if (t.message_id != out->message_id)
        return WKIM_ENOTFOUND; /* they were left by another sender's message */
    return parent_prefer_sender(is, t, bytes, out);
}

int im_stream_belongs(struct im_slot *is, const struct im_stream *st, const struct wk_record *r)
{
    const bool sender = wk_slice_eq(wk_buf_slice(&st->from_uid), r->from_uid);
    struct wk_buf bytes = WK_BUF_INIT;
    struct wk_record parent;
    const bool id = st->message_id == r->message_id;

    if (st->anchored)
        return id;
    if (!st->n_lanes || (sender && (id || !st->message_id)))
        return 1;
    if (!sender && !id && (st->message_id || !im_owns_msgno(is->im, r->from_uid)))
        return 0;
    int rc = im_parent_of_stream(is, st, &bytes, &parent);
    if (rc == WKIM_OK)
        rc = parent.message_seq == r->message_seq;
    wk_buf_fini(&bytes);
    return rc == WKIM_ENOTFOUND ? 1 : rc; /* r is below the floor, and no other claims it */
}

int im_stream_of(struct im_slot *is, const struct wk_record *r, struct im_stream **out)
{
    const struct wk_channel_key key = { r->channel_type, r->channel_id };
    uint8_t name[IM_STREAM_NAME_BYTES];
    int rc = im_stream_load(is, &key, im_stream_name(name, r->message_seq), out);

    if (rc != WKIM_OK || (*out)->n_lanes || im_stream_name_seq(r->client_msg_no))
        return rc;
    struct im_stream *shared;
    rc = im_stream_load(is, &key, r->client_msg_no, &shared);
    if (rc == WKIM_OK && shared->n_lanes)
        rc = im_stream_belongs(is, shared, r);
    im_stream_free(rc == 0 ? shared : *out);
    if (rc != 0)
        *out = rc == 1 ? shared : NULL;
    if (rc < 0)
        im_stream_free(shared);
    return rc < 0 ? rc : WKIM_OK;
}

bool im_stream_stands_alone(const struct im *im, const struct im_stream *st)
{
    return st->passing || im->opt.event_allow_orphan || (st->seq && !st->message_id);
}

wkim_slice im_events_shared_name(const struct im *im, const struct wk_record *r)
{
    const struct wk_channel_key key = { r->channel_type, r->channel_id };
    const uint32_t slot = im_channel_slot(im->opt.cluster, key.type, key.id);
    /* Reads of the store need no more, and the retention worker does not hold the slot's state. */
    struct im_slot is = { .im = (struct im *)im, .slot = wk_cluster_slot(im->opt.cluster, slot) };
    bool own = r->setting & WKIM_SETTING_STREAM && im_owns_msgno(im, r->from_uid);
    struct im_stream *st;

    if (!r->client_msg_no.n || im_stream_name_seq(r->client_msg_no))
        return wk_slice(NULL, 0);
    if (im_stream_load(&is, &key, r->client_msg_no, &st) == WKIM_OK && st->n_lanes)
        own = im_stream_belongs(&is, st, r) != 0;
    im_stream_free(st);
    return own ? r->client_msg_no : wk_slice(NULL, 0);
}

int im_events_message_seq(struct im_slot *is, const struct wk_channel_key *key,
                          wkim_slice client_msg_no, uint64_t *seq)
{
    struct wk_buf bytes = WK_BUF_INIT;
    struct wk_record r = { 0 };
    struct im_stream *st;
    int rc = im_stream_load(is, key, client_msg_no, &st);

    if (rc == WKIM_OK)
        rc = im_parent_of_stream(is, st, &bytes, &r);
    *seq = r.message_seq;
    im_stream_free(st);
    wk_buf_fini(&bytes);
    return rc;
}

int im_events_answer(struct im_slot *is, const struct wk_record *r, struct wk_buf *text)
{
    struct im_stream *st = NULL;
    const int rc = r->setting & WKIM_SETTING_STREAM ? im_stream_of(is, r, &st) : WKIM_OK;
    const struct im_lane *lane = st ? im_stream_lane(st, WK_LIT("main")) : NULL;

    wk_buf_clear(text);
    if (lane && lane->text)
        wk_buf_bytes(text, lane->snapshot.p, lane->snapshot.n);
    im_stream_free(st);
    return text->oom ? WKIM_ENOMEM : rc;
}
