/* What the cluster knows of one message: where it is stored, who refused it, whom it reached.  Rows
 * tell the first, recall.c the rest; both are put together on a reader thread. */
#include "im/history/internal.h"
#include <stdlib.h>
#include "base/limits.h"
#include "im/channel/channel.h"
#include "im/members.h"
#include "im/deliver/deliver.h"
#include "proto/jsonrpc.h"

#define PENDING_LOOKS 20000 /* rows of a webhook looked at for one message */

#define MEMBERS_QUICK 1000  /* reading the rows of more members is a slow job */

/* A receiver as its member row and its connections tell; the higher one counts. */
enum state { UNKNOWN, JOINED_LATER, OFFLINE, UNREAD, PUSHED, ACKED, STATES };
static const char *const state_names[STATES] = { "unknown",  "joined_later", "offline",
                                                 "not_read", "pushed",       "acknowledged" };
struct seen {
    uint32_t who; /* im_recent_who */
    uint8_t state;
    bool named; /* it belongs to one of the channel's present receivers */
    uint64_t wall_ms;
};

struct refusal {
    uint64_t wall_ms;
    wkim_slice json; /* borrowed from the items */
};

struct story {
    struct im_recall recall;
    struct im_slot *is;
    struct wk_call *call;
    struct im_members *members; /* counted; NULL: the channel has none, or is not named */
    struct wk_channel_key key;  /* id.n 0: not named */
    int64_t message_id;         /* 0: not known */
    uint64_t no_hash;           /* 0: no client_msg_no */
    struct wk_buf row;          /* the stored record */
    struct wk_record record;
    bool stored;
    bool live;                  /* the channel is open, and nothing is recorded of viewers */
    struct im_recent_sent sent; /* id.n 0: not known; borrowed from the items */
    bool knows_sender;          /* sent.sender is set */
    struct refusal refusals[IM_REFUSALS_TOLD]; /* oldest first */
    uint32_t n_refusals;
    struct seen *seen;
    uint32_t n_seen, cap_seen;
    bool given_up[IM_PENDINGS], oom;
};

static void trace_story_free(struct story *s)
{
    wk_buf_fini(&s->recall.items);
    wk_buf_fini(&s->row);
    im_members_unref(s->members);
    wk_free(s->seen);
    wk_free(s);
}

/* ---- what the nodes remember ----------------------------------------------------------------- */

/* A channel and its commands are one to who asks. */
static wkim_slice trace_base_of(uint8_t type, wkim_slice stored_id)
{
    return im_key_id(&(struct wk_channel_key){ type, stored_id }).base;
}

static void trace_take_sent(struct story *s, uint64_t wall_ms, struct wk_cursor *c)
{
    struct im_recent_sent sent = { .wall_ms = wall_ms, .message_id = (int64_t)wk_cursor_u64(c) };
    struct wk_channel_key key;

    sent.seq = wk_cursor_u64(c);
    sent.row = wk_cursor_u64(c);
    im_channel_key_decode(c, &key);
    const bool knows_sender = wk_cursor_left(c) != 0;
    if (knows_sender)
        sent.sender = wk_cursor_u32(c);
    if (c->bad || wall_ms < s->sent.wall_ms)
        return;
    if (s->key.id.n &&
        (key.type != s->key.type ||
         !wk_slice_eq(trace_base_of(key.type, key.id), trace_base_of(s->key.type, s->key.id))))
        return; /* a client_msg_no may be there in several channels */
    sent.channel_type = key.type;
    sent.id = key.id;
    s->sent = sent;
    s->knows_sender = knows_sender;
}

static void trace_add_seen(struct story *s, uint32_t who, uint64_t wall_ms, enum state state)
{
    if (s->n_seen == s->cap_seen) {
        const uint32_t cap = s->cap_seen ? s->cap_seen * 2 : 64;
        struct seen *v = wk_realloc(s->seen, cap * sizeof(*v));
        if (!v) {
            s->oom = true;
            return;
        }
        s->seen = v;
        s->cap_seen = cap;
    }
    s->seen[s->n_seen++] = (struct seen){ .who = who, .state = (uint8_t)state, .wall_ms = wall_ms };
}

static void trace_add_refusal(struct story *s, struct refusal r)
{
    if (s->n_refusals == IM_REFUSALS_TOLD) {
        if (r.wall_ms < s->refusals[0].wall_ms)
            return;
        memmove(s->refusals, s->refusals + 1, --s->n_refusals * sizeof(r));
    }
    uint32_t at = s->n_refusals++;
    for (; at && s->refusals[at - 1].wall_ms > r.wall_ms; at--)
        s->refusals[at] = s->refusals[at - 1];
    s->refusals[at] = r;
}

static void trace_take_items(struct story *s)
{
    struct wk_cursor all = wk_cursor(wk_buf_slice(&s->recall.items));

    s->sent = (struct im_recent_sent){ 0 };
    s->knows_sender = false;
    s->n_refusals = s->n_seen = 0;
    while (wk_cursor_left(&all) && !all.bad) {
        const uint8_t kind = wk_cursor_u8(&all);
        const uint64_t wall_ms = wk_cursor_varint(&all);
        const wkim_slice rest = wk_cursor_str(&all);
        struct wk_cursor c = wk_cursor(rest);
        switch (all.bad ? 0 : kind) {
        case IM_RECENT_SENT: trace_take_sent(s, wall_ms, &c); break;
        case IM_RECENT_REFUSED: trace_add_refusal(s, (struct refusal){ wall_ms, rest }); break;
        case IM_RECENT_PUSHED: trace_add_seen(s, wk_cursor_u32(&c), wall_ms, PUSHED); break;
        case IM_RECENT_ACKED: trace_add_seen(s, wk_cursor_u32(&c), wall_ms, ACKED); break;
        case IM_RECENT_UNREAD: trace_add_seen(s, wk_cursor_u32(&c), wall_ms, UNREAD); break;
        case IM_RECENT_GIVEN_UP: s->given_up[wk_cursor_u32(&c) % IM_PENDINGS] = true; break;
        default: break;
        }
    }
}

/* By receiver, what reached it last first. */
static int trace_by_receiver(const void *a, const void *b)
{
    const struct seen *x = a, *y = b;

    if (x->who != y->who)
        return x->who < y->who ? -1 : 1;
    return (int)y->state - (int)x->state;
}

static void trace_sort_seen(struct story *s)
{
    uint32_t n = 0;

    if (s->n_seen)
        qsort(s->seen, s->n_seen, sizeof(*s->seen), trace_by_receiver);
    for (uint32_t i = 0; i < s->n_seen; i++)
        if (n == 0 || s->seen[n - 1].who != s->seen[i].who)
            s->seen[n++] = s->seen[i];
    s->n_seen = n;
}

/* ---- receivers ------------------------------------------------------------------------------- */

static uint64_t trace_sent_ms(const struct story *s)
{
    return s->stored ? s->record.timestamp_ms : s->sent.wall_ms;
}

struct joining {
    struct story *story;
    uint64_t seq; /* 0: the message has no number in the channel itself, so the time decides */
    bool by_source;
};

static int trace_take_member(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    const struct joining *j = arg;
    const bool by_seq = j->seq && row->join_seq;
    const bool later = by_seq ? row->join_seq > j->seq : row->created_ms > trace_sent_ms(j->story);

    /* A data source's member gets a row with the next stored message, which may be much later. */
    if (!later)
        trace_add_seen(j->story, im_presence_hash(uid), 0, OFFLINE);
    else if (by_seq || !j->by_source)
        trace_add_seen(j->story, im_presence_hash(uid), row->created_ms, JOINED_LATER);
    return 0;
}

/* Only a member's row proves that they were a member when the message was sent. */
static int trace_read_members(struct story *s)
{
    const struct wk_channel_key key = { s->key.type, trace_base_of(s->key.type, s->key.id) };
    const wkim_slice stored_id = s->stored ? s->record.channel_id : s->sent.id;
    struct joining j = { .story = s, .by_source = im_source_owns(s->is->im, key.type) };

    if (!s->members || s->live || !stored_id.n)
        return WKIM_OK;
    if (wk_slice_eq(stored_id, key.id))
        j.seq = s->stored ? s->record.message_seq : s->sent.seq;
    return wk_member_scan(wk_slot_store(s->is->slot), wk_slot_id(s->is->slot), &key,
                          j.by_source ? WK_LIST_SOURCE : WK_LIST_SUBSCRIBER, WK_LIT(""),
                          trace_take_member, &j);
}

/* The order of the list.  Those whom it did not reach come first: they are why somebody asks. */
enum part { NOT_REACHED, REACHED, NO_RECEIVERS, PARTS };

struct receivers {
    struct story *story;
    uint32_t count[STATES], listed;
    enum part part; /* that is being listed */
    struct wk_buf list;
};

static int trace_find_who(const void *key, const void *row)
{
    const uint32_t who = *(const uint32_t *)key, other = ((const struct seen *)row)->who;

    return who == other ? 0 : who < other ? -1 : 1;
}

static void trace_list_receiver(struct receivers *r, wkim_slice uid, enum state state,
                                uint64_t wall_ms)
{
    static const enum part parts[STATES] = { [ACKED] = REACHED, [JOINED_LATER] = NO_RECEIVERS };

    if (r->listed == WK_TRACE_RECEIVERS_MAX || r->part != parts[state])
        return;
    wk_buf_printf(&r->list, "%s{\"uid\":", r->listed++ ? "," : "");
    wk_json_string(&r->list, uid);
    wk_buf_printf(&r->list, ",\"state\":\"%s\",\"at_ms\":%llu}", state_names[state],
                  (unsigned long long)wall_ms);
}

/* unrecorded: the state of somebody of whom nothing is recorded. */
static void trace_look_at(struct receivers *r, wkim_slice uid, uint32_t who, enum state unrecorded)
{
    const struct story *s = r->story;
    struct seen *v =
        s->n_seen ? bsearch(&who, s->seen, s->n_seen, sizeof(*v), trace_find_who) : NULL;
    const bool is_sender =
        s->stored ? wk_slice_eq(uid, s->record.from_uid) : s->knows_sender && who == s->sent.sender;
    const bool silence_counts =
        s->recall.since_ms <= trace_sent_ms(s) && (s->stored || s->knows_sender);
    enum state state = v ? v->state : unrecorded;

    if (v)
        v->named = true;
    if (is_sender && state <= OFFLINE)
        return; /* it has the message */
    if (state == OFFLINE && !silence_counts)
        state = UNKNOWN;
    if (r->part == NOT_REACHED)
        r->count[state]++;
    trace_list_receiver(r, uid, state, v ? v->wall_ms : 0);
}

static void trace_walk_receivers(struct receivers *r, const wkim_channel_id *id)
{
    const struct im_members *members = r->story->members;
    struct im_members_at at = { 0 };
    const struct im_member *m;
    wkim_slice uid;

    for (uint8_t i = 0; i < id->n_uids; i++)
        if (!members || !im_members_has(members, id->uids[i]))
            trace_look_at(r, id->uids[i], im_presence_hash(id->uids[i]), OFFLINE);
    while (members && (m = im_members_next(members, &at, &uid)))
        trace_look_at(r, uid, m->hash, UNKNOWN);
}

static void trace_put_receivers(struct story *s, struct wk_buf *out, const wkim_channel_id *id)
{
    struct receivers r = { .story = s };
    uint32_t total = 0;

    for (r.part = NOT_REACHED; r.part < PARTS; r.part++)
        trace_walk_receivers(&r, id);
    /* It also reached people who have left since, or whom its sender named.  Only their number is
     * known. */
    for (uint32_t i = 0; i < s->n_seen; i++)
        if (!s->seen[i].named && s->seen[i].state > OFFLINE)
            r.count[s->seen[i].state]++;
    for (int i = UNKNOWN; i < STATES; i++)
        total += i == JOINED_LATER ? 0 : r.count[i];
    wk_buf_printf(out, ",\"receivers\":{\"total\":%u", total);
    for (int i = ACKED; i >= UNKNOWN; i--)
        wk_buf_printf(out, ",\"%s\":%u", state_names[i], r.count[i]);
    wk_buf_printf(out, ",\"list\":[");
    wk_buf_bytes(out, r.list.p, r.list.n);
    wk_buf_printf(out, "]}");
    out->oom |= r.list.oom;
    wk_buf_fini(&r.list);
}

/* ---- the answer ------------------------------------------------------------------------------ */

static void trace_put_webhook(struct story *s, struct wk_buf *out, enum im_pending what,
                              const char *name)
{
    const struct wk_channel_key key = { s->record.channel_type, s->record.channel_id };
    const int found = im_pending_find(s->is->im, what, wk_slot_id(s->is->slot), s->sent.row,
                                      PENDING_LOOKS, &key, s->record.message_seq);
    const char *state = s->given_up[what]                      ? "given_up"
                        : found == 1                           ? "queued"
                        : s->live && what == IM_PENDING_OFFLINE ? "off"
                        : found < 0                            ? "unknown"
                        : im_pending_wanted(s->is->im, what) ? "done"
                                                               : "off";

    wk_buf_printf(out, "\"%s\":\"%s\"", name, state);
}

static void trace_put_stored(struct story *s, struct wk_buf *out)
{
    const uint64_t seq = s->stored ? s->record.message_seq : s->sent.seq;

    if (!seq) {
        wk_buf_printf(out, ",\"stored\":null");
        return;
    }
    wk_buf_printf(out, ",\"stored\":{\"slot\":%u,\"message_seq\":%llu", wk_slot_id(s->is->slot),
                  (unsigned long long)seq);
    wk_buf_printf(out, ",\"at_ms\":%llu,\"deleted\":%s}",
                  (unsigned long long)trace_sent_ms(s), s->stored ? "false" : "true");
    if (!s->stored)
        return;
    wk_buf_printf(out, ",\"webhooks\":{");
    trace_put_webhook(s, out, IM_PENDING_NOTIFY, "msg.notify");
    wk_buf_u8(out, ',');
    trace_put_webhook(s, out, IM_PENDING_OFFLINE, "msg.offline");
    wk_buf_u8(out, '}');
}

/* Where it went; nothing when nobody let it in. */
static void trace_put_way(struct story *s, struct wk_buf *out)
{
    const wkim_slice stored_id = s->stored ? s->record.channel_id : s->sent.id;
    const uint8_t type = s->stored ? s->record.channel_type : s->sent.channel_type;
    wkim_channel_id id;

    if (!stored_id.n)
        return;
    wkim_channel_id_read(&id, type, stored_id);
    wk_buf_printf(out, "\"message_id\":%lld,\"message_idstr\":\"%lld\",\"channel_id\":",
                  (long long)s->message_id, (long long)s->message_id);
    wk_json_string(out, stored_id);
    wk_buf_printf(out, ",\"channel_type\":%u", type);
    if (s->stored) {
        wk_buf_printf(out, ",\"from_uid\":");
        wk_json_string(out, s->record.from_uid);
        wk_buf_printf(out, ",\"client_msg_no\":");
        wk_json_string(out, s->record.client_msg_no);
    }
    trace_put_stored(s, out);
    if (!s->live)
        trace_put_receivers(s, out, &id);
    wk_buf_u8(out, ',');
}

static void trace_put_unreachable(const struct story *s, struct wk_buf *out)
{
    const char *separator = "";

    for (unsigned node = 0; node < WK_NODES_MAX; node++) {
        if (!s->recall.unreachable[node])
            continue;
        wk_buf_printf(out, "%s%u", separator, node);
        separator = ", ";
    }
}

/* With WKIM_ENOTFOUND, the answer is the ids of the nodes that did not answer, as text. */
static void trace_tell(struct story *s, struct wk_call *c)
{
    c->code = trace_read_members(s);
    if (c->code != WKIM_OK)
        return;
    trace_sort_seen(s);
    c->number[0] = s->recall.since_ms;
    if (!s->stored && !s->sent.id.n && !s->n_refusals) {
        c->code = WKIM_ENOTFOUND;
        trace_put_unreachable(s, &c->out);
        return;
    }
    wk_buf_u8(&c->out, '{');
    trace_put_way(s, &c->out);
    wk_buf_printf(&c->out, "\"refused\":[");
    for (uint32_t i = 0; i < s->n_refusals; i++) {
        if (i)
            wk_buf_u8(&c->out, ',');
        wk_buf_bytes(&c->out, s->refusals[i].json.p, s->refusals[i].json.n);
    }
    wk_buf_printf(&c->out, "],\"unreachable\":[");
    trace_put_unreachable(s, &c->out);
    wk_buf_printf(&c->out, "],\"known_since_ms\":%llu}", (unsigned long long)c->number[0]);
    if (s->oom)
        c->code = WKIM_ENOMEM;
}

/* ---- the steps ------------------------------------------------------------------------------- */

/* What follows a read, in the call's stage. */
enum next { ANSWER, GO_TO_CHANNEL, RECALL_BY_ID };

static int trace_take_record(void *arg, wkim_slice record)
{
    struct story *s = arg;

    wk_buf_clear(&s->row);
    wk_buf_bytes(&s->row, record.p, record.n);
    return s->row.oom ? WKIM_ENOMEM : WKIM_OK;
}

/* The row, where it was put a moment ago or where the store finds it. */
static int trace_find_record(struct story *s, const struct wk_call *c)
{
    struct im_slot *is = s->is;
    int rc;

    if (s->sent.seq)
        rc = wk_message_get(wk_slot_store(is->slot), wk_slot_id(is->slot),
                            &(struct wk_channel_key){ s->sent.channel_type, s->sent.id },
                            s->sent.seq, &s->row);
    else
        rc = im_history_each(is, wk_blob_slice(c->in), true, trace_take_record, s);
    s->stored = rc == WKIM_OK && s->row.n &&
                wk_record_decode(&s->record, wk_buf_slice(&s->row)) == WKIM_OK;
    if (!s->message_id)
        s->message_id = s->stored ? s->record.message_id : s->sent.message_id;
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* Reader thread. */
static void trace_read(struct im_slot *is, struct wk_call *c)
{
    struct story *s = c->mark;
    const struct wk_channel_key base = { s->key.type, trace_base_of(s->key.type, s->key.id) };
    struct wk_row_channel row;

    s->live = base.type == WKIM_CHANNEL_LIVE && base.id.n &&
              wk_channel_get(wk_slot_store(is->slot), c->slot, &base, &row) == WKIM_OK && row.open;
    trace_take_items(s);
    if (s->key.id.n && c->stage != RECALL_BY_ID)
        c->code = trace_find_record(s, c);
    c->stage = !s->key.id.n && s->sent.id.n            ? GO_TO_CHANNEL
               : s->message_id != s->recall.message_id ? RECALL_BY_ID
                                                       : ANSWER;
    if (c->code == WKIM_OK && c->stage == ANSWER)
        trace_tell(s, c);
}

/* To the slot of the channel that was found, with its key in front of the request. */
static void trace_go_to_channel(struct story *s, struct wk_call *c)
{
    const uint32_t slot = im_channel_slot(c->cluster, s->sent.channel_type, s->sent.id);
    struct im_slot *is = s->is;
    struct wk_buf in = WK_BUF_INIT;
    struct im_lookup l;

    (void)im_lookup_decode(&l, wk_blob_slice(c->in));
    l.key = (struct wk_channel_key){ s->sent.channel_type, s->sent.id };
    im_lookup_encode(&in, &l);
    trace_story_free(s);
    im_ask_for(is, c, slot, IM_TRACE, &in);
}

static void trace_go_on(struct im_slot *is, struct wk_call *c)
{
    struct story *s = c->mark;
    (void)is;

    if (c->code != WKIM_OK || c->stage == ANSWER) {
        trace_story_free(s);
        wk_call_finish(c);
    } else if (c->stage == GO_TO_CHANNEL) {
        trace_go_to_channel(s, c);
    } else {
        im_recall_ask(&s->recall, s->message_id, s->no_hash);
    }
}

static void trace_recalled(struct im_recall *r)
{
    struct story *s = WK_CONTAINER(r, struct story, recall);
    struct wk_call *c = s->call;
    const bool slow = s->members && s->members->n > MEMBERS_QUICK;

    c->code = r->items.oom ? WKIM_ENOMEM : r->code;
    if (c->code != WKIM_OK ||
        (slow ? im_read_slowly : im_read_then)(s->is, c, trace_read, trace_go_on) == WK_CALL_DONE)
        trace_go_on(s->is, c);
}

static int trace_story_begin(struct story *s, struct im_slot *is, struct wk_call *c)
{
    struct im_lookup l;

    *s = (struct story){ .recall = { .is = is, .done = trace_recalled }, .is = is, .call = c };
    if (im_lookup_decode(&l, wk_blob_slice(c->in)) != WKIM_OK)
        return WKIM_EPROTO;
    s->key = l.key;
    s->message_id = (int64_t)wk_cursor_u64(&l.ids.items);
    if (l.client_msg_nos.n)
        s->no_hash = im_recent_no(wk_cursor_str(&l.client_msg_nos.items));
    if (!s->message_id && !s->no_hash)
        return WKIM_EINVAL;
    return s->key.id.n ? im_receivers(is, &s->key, &s->members) : WKIM_OK;
}

enum wk_call_result im_trace_handle(struct im_slot *is, struct wk_call *c)
{
    struct story *s = wk_malloc(sizeof(*s));

    c->code = s ? trace_story_begin(s, is, c) : WKIM_ENOMEM;
    if (c->code != WKIM_OK) {
        wk_free(s);
        return WK_CALL_DONE;
    }
    c->mark = s;
    c->stage = ANSWER;
    im_recall_ask(&s->recall, s->message_id, s->no_hash);
    return WK_CALL_PENDING;
}
