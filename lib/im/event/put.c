/* The steps that all events share: the check of limits and of the disk, the way through the log for
 * those that are no delta, the answer, and the push to the readers.  A stored event changes the
 * stream in memory first, and nobody is told of it before it is in the log. */
#include "im/event/internal.h"
#include "base/json_write.h"
#include "im/message/tell.h"
#include "im/parent.h"
#include "proto/routing.h"

#define LANES_MAX 1000 /* of one message */

static void put_push_to(struct im_slot *is, struct im_stream *st, const struct im_event *e,
                        const struct im_lane *l, wkim_slice only)
{
    struct im_subject about = { .key = { e->channel_type, e->stored_id },
                                .seq = st->message_seq,
                                .first_members = &st->first_members,
                                .streamer = wk_buf_slice(&st->from_uid) };
    const bool shows_own_time = e->occurred_ms && !is->im->opt.event_quotes_id;
    const uint64_t ms = shows_own_time ? e->occurred_ms : e->now_ms;
    struct wk_buf data = WK_BUF_INIT, routing = WK_BUF_INIT;

    if (e->routing_json.n)
        (void)wk_routing_read_text(&routing, im_wake_routing_json(st));
    about.routing = wk_buf_slice(&routing);
    im_view_push(&data, e, l->seq, l->status, st, is->im->opt.event_quotes_id);
    if (!data.oom)
        im_tell_readers(is, &about, only,
                        &(struct wk_event){ .timestamp = (int64_t)ms,
                                            .id = e->event_id,
                                            .type = e->given_type.n ? e->given_type : e->type,
                                            .data = wk_buf_slice(&data) });
    wk_buf_fini(&data);
    wk_buf_fini(&routing);
}

/* only: a uid, or empty for all readers. */
static void put_push(struct im_slot *is, struct im_stream *st, const struct im_event *e,
                     const struct im_lane *l, wkim_slice only)
{
    const struct wk_channel_key key = { e->channel_type, e->stored_id };
    struct wk_thread_name name;
    struct wk_thread_id room;
    const struct wk_channel_key chat = im_parent_key(&key, &room);
    const wkim_channel_id id = im_key_id(&chat);
    const bool names_peer = is->im->opt.event_names_peer || chat.type != key.type;

    if (!names_peer || chat.type != WKIM_CHANNEL_PERSON || id.n_uids != 2 ||
        wk_slice_eq(id.uids[0], id.uids[1])) {
        put_push_to(is, st, e, l, only);
        return;
    }
    for (int i = 0; i < 2; i++) {
        struct im_event seen = *e;
        seen.channel_id = im_name_in_pair(&key, id.uids[i], &name);
        if (!only.n || wk_slice_eq(only, id.uids[i]))
            put_push_to(is, st, &seen, l, id.uids[i]);
    }
}

void im_event_tell(struct im_slot *is, struct im_stream *st, const struct im_event *e,
                   const struct im_lane *l)
{
    const struct im_lane *lane = im_stream_lane(st, e->key);
    const struct im_lane *ended = e->private_key.n ? im_stream_lane(st, e->private_key) : NULL;
    const bool inherited = !e->visibility.n && lane && im_lane_private(lane);
    const bool named_private = wk_slice_eq(e->visibility, WK_LIT("private")) ||
                               wk_slice_eq(e->visibility, WK_LIT("restricted"));

    if (is->im->opt.event_push_private || !(inherited || named_private || ended)) {
        put_push(is, st, e, l, WK_LIT(""));
    } else if (inherited || named_private) {
        const bool has_writer = inherited && lane->from_uid.n;

        put_push(is, st, e, l, has_writer ? wk_buf_slice(&lane->from_uid) : e->from_uid);
    } else { /* everybody learns of the end, but only the lane's writer of its text */
        struct im_event bare = *e;

        bare.payload = WK_LIT("");
        put_push(is, st, e, l, ended->from_uid.n ? wk_buf_slice(&ended->from_uid) : e->from_uid);
        put_push(is, st, &bare, l, WK_LIT(""));
    }
}

enum wk_call_result im_event_answer(struct wk_call *c, const struct im_event *e, uint64_t seq,
                                    uint8_t status)
{
    im_view_answer(&c->out, e, seq, status);
    c->code = c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    return WK_CALL_DONE;
}

enum wk_call_result im_event_result(struct wk_call *c, int rc)
{
    if (rc == 1)
        return WK_CALL_PENDING;
    c->code = rc;
    return WK_CALL_DONE;
}

const char *im_event_state(const struct im_stream *st)
{
    return st->streamed && im_life_of(st) != IM_LIFE_OPEN ? im_life_name(im_life_of(st)) : NULL;
}

enum wk_call_result im_event_late(struct wk_call *c, const struct im_stream *st, struct im_event *e,
                                  const struct im_lane *end)
{
    if (e->actor.n && st->in_flight) /* an end that is not in the log yet may still be lost */
        return im_event_result(c, WKIM_EBUSY);
    e->state = im_event_state(st);
    return im_event_answer(c, e, end->seq, end->status);
}

struct im_lane *im_event_lane_for(struct im_stream *st, wkim_slice key)
{
    struct im_lane *l = im_stream_lane(st, key);

    return l ? l : im_stream_add_lane(st, key);
}

/* Bytes that the lane keeps of the event, at most. */
static size_t put_kept_of(const struct im_lane *l, const struct im_event *e,
                          enum im_event_kind kind)
{
    if (kind < IM_EVENT_CLOSE)
        return e->payload.n;
    const size_t had = l ? l->snapshot.n : 0;
    return e->error.n + im_event_whole_snapshot(e).n +
           (e->snapshot.n > had ? e->snapshot.n - had : 0);
}

/* The limit that the event exceeds, or NULL.  A stream can always get its answer and its end. */
static const char *put_exceeds(const struct im_slot *is, const struct im_stream *st,
                               const struct im_event *e, enum im_event_kind kind)
{
    const struct im_lane *l = im_stream_lane(st, e->key);
    const size_t more = put_kept_of(l, e, kind);
    const bool appends = kind == IM_EVENT_DELTA && e->bits & IM_EVENT_TEXT;
    const char *of_user = e->actor.n ? im_event_exceeds(st, e, kind) : NULL;

    if (of_user)
        return of_user;
    if (kind == IM_EVENT_DELTA && st->deltas >= is->im->opt.event_deltas_max)
        return "the message has more deltas than streamCache.maxChunksPerStream";
    if (!l && st->n_lanes >= LANES_MAX && kind != IM_EVENT_FINISH &&
        !wk_slice_eq(e->key, WK_LIT("main")))
        return "a message has at most 1000 lanes";
    if (appends && l && l->text && l->snapshot.n + e->delta.n > IM_SNAPSHOT_BYTES_MAX)
        return "a lane holds at most 4 MiB of text";
    if (more && st->bytes + more > IM_STREAM_BYTES_MAX && !(e->bits & IM_EVENT_TIMEOUT))
        return "the lanes of a message take at most 32 MiB together";
    return NULL;
}

/* A delta is acknowledged before it is saved, so it is refused while saving fails.  A disk that is
 * only slow will take it. */
static int put_check_saving(const struct im_slot *is)
{
    const int refusal = wk_slot_write_refusal(is->slot);
    const int rc = refusal == WKIM_OK ? is->events->flush_code : refusal;

    return rc == WKIM_EBUSY ? WKIM_OK : rc;
}

static int put_check_fit(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                         const struct im_event *e, enum im_event_kind kind)
{
    const size_t more = put_kept_of(im_stream_lane(st, e->key), e, kind);
    const char *limit = put_exceeds(is, st, e, kind);
    const int rc = st->passing ? WKIM_OK : put_check_saving(is);

    if (limit || rc != WKIM_OK)
        return limit ? im_event_name_cause(c, WKIM_ETOOBIG, limit) : rc;
    if (!more || im_cache_room(is))
        return WKIM_OK;
    st->in_flight++; /* so that st itself is not evicted */
    im_cache_evict(is, 0, im_cache_room);
    st->in_flight--;
    return im_cache_room(is) || is->events->streams.count <= IM_STREAMS_ALWAYS ? WKIM_OK
                                                                               : WKIM_EBUSY;
}

/* A stream can always be ended without a payload. */
int im_event_pass_gate(struct im_slot *is, struct wk_call *c, const struct im_stream *st,
                       const struct im_event *e, enum im_event_kind kind)
{
    if (!e->actor.n || e->gated || e->channel_type != WKIM_CHANNEL_LIVE ||
        (kind >= IM_EVENT_CLOSE && !e->payload.n))
        return WKIM_OK;
    const struct wk_channel_key key = { e->channel_type, e->stored_id };
    const struct im_content content = im_event_content(st, e, kind);
    const int rc = im_gate_admit(is, c, &key, &content);

    if (rc != WKIM_EDENIED || c->number[0])
        return rc;
    const struct im_refused for_good = { .why = c->cause };
    return im_event_name_cause(c, WKIM_ETOOBIG, im_refused_cause(&for_good));
}

int im_event_admit(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                   const struct im_event *e, enum im_event_kind kind)
{
    const int rc = put_check_fit(is, c, st, e, kind);

    return rc == WKIM_OK ? im_event_pass_gate(is, c, st, e, kind) : rc;
}

/* A stored event on its way through the log. */
struct im_put {
    struct wk_call call;
    struct wk_list link;
    struct im_slot *is; /* NULL: the slot was closed */
    struct im_stream *st;
    struct wk_call *waiting; /* NULL: it is one of several, and the caller waits for the last */
    uint64_t seq;
    uint8_t status;
    bool told;         /* the readers have the event already */
    struct im_event e; /* borrowed from the next two */
    struct wk_blob *request;
    struct wk_buf names; /* from_uid, key, and a payload of its own */
};

/* The event is not in the log: the text that it would have carried goes there as pieces. */
static void put_failed(struct im_events *ev, struct im_stream *st, wkim_slice key)
{
    struct im_lane *l = im_stream_lane(st, key);

    st->stale = true;
    if (st->gone)
        return;
    if (l && l->has_snapshot && im_lane_terminal(l) && !wk_slice_eq(key, WK_LIT(IM_LANE_FINISH)))
        l->settled = true;
    im_flush_failed(ev, st);
    im_flush_want(ev);
}

static void put_free(struct im_put *p)
{
    wk_blob_unref(p->request);
    wk_buf_fini(&p->names);
    wk_free(p);
}

/* Moderation needs the whole text each time, but readers have all of it except the end. */
static void put_tell_addition(struct im_put *p, const struct im_lane *shown)
{
    struct wk_buf payload = WK_BUF_INIT;
    struct im_event e = p->e;

    wk_buf_lit(&payload, "{\"kind\":\"text\",\"delta\":");
    wk_json_quote(&payload, wk_slice(e.delta.p + e.text_offset, e.delta.n - e.text_offset),
                  WK_JSON_PLAIN);
    wk_buf_u8(&payload, '}');
    e.payload = wk_buf_slice(&payload);
    e.type = e.given_type = WK_LIT("stream.delta");
    e.bits |= IM_EVENT_OFFSET;
    if (!payload.oom)
        im_event_tell(p->is, p->st, &e, shown);
    wk_buf_fini(&payload);
}

static void put_done(struct wk_call *c)
{
    struct im_put *p = WK_CONTAINER(c, struct im_put, call);
    struct wk_call *w = p->waiting;
    int rc = c->code;

    wk_list_remove(&p->link);
    if (p->is) {
        struct im_stream *st = p->st;
        WK_ASSERT(st->in_flight > 0);
        st->in_flight--;
        if (rc == WKIM_OK && st->gone) {
            rc = WKIM_ENOTFOUND;
        } else if (rc == WKIM_OK) {
            struct im_lane shown = { .seq = p->seq, .status = p->status };
            if (p->e.is_addition)
                put_tell_addition(p, &shown);
            else if (!p->told)
                im_event_tell(p->is, st, &p->e, &shown);
        } else {
            put_failed(p->is->events, st, p->e.key);
        }
        if ((st->stale || st->gone) && im_cache_clean(st))
            im_cache_drop(p->is, st);
    }
    wk_call_fini(c);
    put_free(p);
    if (!w)
        return;
    w->code = rc;
    if (rc != WKIM_OK)
        wk_buf_fini(&w->out);
    wk_call_finish(w);
}

/* With the end of the message go the newest pieces of its lanes: what is complete has its text. */
static void put_request(struct wk_buf *b, struct im_stream *st, const struct im_lane *l,
                        uint64_t first)
{
    struct wk_buf key = WK_BUF_INIT, row = WK_BUF_INIT;

    wk_buf_bytes(&key, st->key, st->key_n);
    wk_buf_str(&key, wk_buf_slice(&l->key));
    im_lane_row_encode(&row, l);
    wk_buf_str(b, wk_buf_slice(&key));
    wk_buf_str(b, wk_buf_slice(&row));
    wk_buf_u64(b, first);
    wk_buf_u64(b, l->chunk_next);
    wk_buf_str(b, WK_LIT("")); /* for rows_take_owner */
    wk_buf_u64(b, st->message_seq);
    if (wk_slice_eq(wk_buf_slice(&l->key), WK_LIT(IM_LANE_FINISH)))
        (void)im_flush_gather(st, b); /* what finds no room comes with the next pieces */
    b->oom |= key.oom | row.oom;
    wk_buf_fini(&key);
    wk_buf_fini(&row);
}

static struct im_put *put_new(struct wk_call *c, const struct im_event *e)
{
    struct im_put *p = wk_calloc(1, sizeof(*p));

    if (!p)
        return NULL;
    p->request = wk_blob_ref(c->in);
    wk_buf_bytes(&p->names, e->from_uid.p, e->from_uid.n);
    wk_buf_bytes(&p->names, e->key.p, e->key.n);
    if (e->own_payload)
        wk_buf_bytes(&p->names, e->payload.p, e->payload.n);
    if (p->names.oom) {
        put_free(p);
        return NULL;
    }
    p->e = *e;
    p->told = e->untold;
    p->e.from_uid = wk_slice(p->names.p, e->from_uid.n);
    p->e.key = wk_slice(p->names.p + e->from_uid.n, e->key.n);
    if (e->own_payload)
        p->e.payload = wk_slice(p->e.key.p + e->key.n, e->payload.n);
    return p;
}

/* A lane that was loaded keeps the form of its row until a leader writes it. */
static void put_choose_form(struct im_lane *l)
{
    l->saves_seal = l->saves_intact = l->saves_half = true;
}

/* Changes the stream in memory, and makes p->call the command that stores the change. */
static int put_prepare(struct im_slot *is, struct im_stream *st, struct im_put *p)
{
    const enum im_life before = im_life_of(st);
    struct im_lane *l = im_event_lane_for(st, p->e.key);
    struct wk_buf in = WK_BUF_INIT;

    if (!l)
        return WKIM_ENOMEM;
    const uint64_t first = l->chunk_first;
    const uint64_t seq = p->e.unnumbered ? l->seq : st->seq + 1;
    if (im_lane_store(l, &p->e, im_event_kind_of(p->e.type), seq) != WKIM_OK ||
        im_stream_settle(st) != WKIM_OK)
        return WKIM_ENOMEM;
    put_choose_form(l);
    st->seq += !p->e.unnumbered;
    p->seq = l->seq;
    p->status = l->status;
    p->e.state = im_event_state(st);
    im_cache_recount(is, st);
    if (st->passing)
        return WKIM_OK;
    const uint16_t op = im_life_begin_put(&in, is, st, &p->e, before);
    put_request(&in, st, l, first);
    wk_call_init(&p->call, op, wk_blob_take(&in), put_done);
    return p->call.in ? WKIM_OK : WKIM_ENOMEM;
}

static void put_send(struct im_slot *is, struct im_stream *st, struct im_put *p,
                     struct wk_call *waiting)
{
    p->is = is;
    p->st = st;
    p->waiting = waiting;
    st->in_flight++;
    wk_list_push(&is->events->puts, &p->link);
    p->call.origin = wk_slot_shard(is->slot);
    wk_slot_send(is->slot, &p->call);
}

int im_event_put(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                 const struct im_event *e, bool answers)
{
    struct im_put *p = put_new(c, e);

    if (!p)
        return WKIM_ENOMEM;
    if (put_prepare(is, st, p) != WKIM_OK) {
        put_free(p);
        st->stale = true;
        if (im_cache_clean(st))
            im_cache_drop(is, st);
        return WKIM_ENOMEM;
    }
    if (answers)
        (void)im_event_answer(c, &p->e, p->seq, p->status);
    im_timeout_watch(is, st);
    if (st->passing) { /* of a message that is not stored nothing else is either */
        if (!p->told)
            im_event_tell(is, st, &p->e, &(struct im_lane){ .seq = p->seq, .status = p->status });
        put_free(p);
        return c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    }
    put_send(is, st, p, answers ? c : NULL);
    return answers;
}

/* Writes the request that saves the deltas of l, and returns its command.  Text that they have
 * replaced must leave the store, which only a row of the lane does. */
static uint16_t put_request_deltas(struct wk_buf *b, struct im_stream *st, struct im_lane *l)
{
    if (!l->needs_row) {
        while (!im_flush_gather(st, b) && !b->oom)
            continue; /* the limits of a stream bound the command */
        return IM_EVENT_CHUNKS;
    }
    const uint64_t first = l->chunk_first;
    put_choose_form(l);
    im_lane_note_row(l);
    put_request(b, st, l, first);
    return IM_EVENT_PUT;
}

int im_event_save_deltas(struct im_slot *is, struct wk_call *c, struct im_stream *st,
                         const struct im_event *e, bool answers)
{
    struct im_lane *l = im_stream_lane(st, e->key);
    struct im_put *p = put_new(c, e);
    struct wk_buf in = WK_BUF_INIT;

    WK_ASSERT(l && !st->passing);
    if (!p)
        return WKIM_ENOMEM;
    const uint16_t op = put_request_deltas(&in, st, l);
    wk_call_init(&p->call, op, wk_blob_take(&in), put_done);
    if (!p->call.in) {
        put_failed(is->events, st, p->e.key);
        put_free(p);
        return WKIM_ENOMEM;
    }
    p->told = true;
    put_send(is, st, p, answers ? c : NULL);
    return answers;
}

void im_event_puts_stop(struct im_events *ev)
{
    for (struct wk_list *n; (n = wk_list_pop(&ev->puts));)
        WK_CONTAINER(n, struct im_put, link)->is = NULL;
}
