#include "node/api/target.h"
#include "node/reply.h"
#include <wkim/event.h>
#include "base/level.h"
#include "base/limits.h"
#include <stdio.h>
#include "im/event/lane.h"
#include "im/event/requests.h"
#include "node/node.h"
#include "node/service/user_event.h"
#include "node/peers/level.h"
#include "proto/event_payload.h"
#include "proto/routing.h"

struct text {
    const char *name;
    wkim_slice bytes;
};

static int event_check_texts(const struct text *texts, size_t n)
{
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && i < n; i++)
        rc = wk_api_check_bytes(texts[i].name, texts[i].bytes.n, WK_ID_BYTES_MAX);
    return rc;
}

static wkim_slice event_trimmed(wkim_slice s)
{
    while (s.n && (s.p[0] == ' ' || (s.p[0] >= '\t' && s.p[0] <= '\r')))
        s = wk_slice(s.p + 1, s.n - 1);
    while (s.n && (s.p[s.n - 1] == ' ' || (s.p[s.n - 1] >= '\t' && s.p[s.n - 1] <= '\r')))
        s.n--;
    return s;
}

static int event_check_put(const wkim_node *n, const wkim_event *e)
{
    const struct text texts[] = { { "from_uid", e->from_uid },
                                  { "event_type", e->event_type },
                                  { "event_key", e->event_key },
                                  { "visibility", e->visibility } };
    int rc = wk_api_ready(n, e->channel_id);

    if (rc == WKIM_OK)
        rc = wk_api_check_id("client_msg_no", e->client_msg_no);
    if (rc == WKIM_OK)
        rc = wk_api_check_id("event_id", e->event_id);
    if (rc == WKIM_OK)
        rc = wk_api_check_id("event_type", event_trimmed(e->event_type));
    if (rc == WKIM_OK)
        rc = event_check_texts(texts, sizeof(texts) / sizeof(texts[0]));
    return rc == WKIM_OK ? wk_api_check_bytes("payload", e->payload.n, WKIM_EVENT_PAYLOAD_MAX) : rc;
}

static int event_lower(struct wk_arena *arena, wkim_slice *s)
{
    uint8_t *p = wk_arena_dup(arena, s->p, s->n);

    if (!p)
        return WKIM_ENOMEM;
    for (size_t i = 0; i < s->n; i++)
        p[i] = p[i] >= 'A' && p[i] <= 'Z' ? (uint8_t)(p[i] + 32) : p[i];
    *s = wk_slice(p, s->n);
    return WKIM_OK;
}

/* For a payload that the parser has refused, which it also does for half a UTF-16 pair. */
static int event_read_halves(struct wk_event_payload *p, wkim_event *e, enum im_event_kind kind,
                             struct wk_arena *arena)
{
    static const char *const texts[IM_EVENT_FINISH + 1] = { [IM_EVENT_DELTA] = "delta",
                                                            [IM_EVENT_SNAPSHOT] = "text" };
    struct wk_event_halves halves;
    int rc = wk_event_payload_mend_halves(&e->payload, texts[kind], &halves, arena);

    if (rc == WKIM_OK)
        rc = wk_event_payload_read(p, e->payload, arena);
    p->halves = halves;
    return rc;
}

static bool event_has_empty_final_text(const struct wk_event_payload *p, enum im_event_kind kind)
{
    return kind >= IM_EVENT_CLOSE && p->snapshot_text && !p->snapshot.n;
}

/* Reads e->payload into *p, and mends what would cost the readers their text. */
static int event_read_payload(struct wk_event_payload *p, wkim_event *e, enum im_event_kind kind,
                              struct wk_arena *arena)
{
    int rc = wk_event_payload_read(p, e->payload, arena);

    if (rc == WKIM_EPROTO)
        rc = event_read_halves(p, e, kind, arena);
    if (kind < IM_EVENT_SNAPSHOT && p->text_snapshot && wk_event_payload_has_more(e->payload)) {
        p->text_snapshot = false; /* Only a snapshot or an end keeps further members. */
        p->delta.n = 0;
    }
    if (rc == WKIM_OK && kind == IM_EVENT_DELTA && p->bad_delta)
        return wk_refuse(WKIM_EINVAL, "payload: the delta of kind text must be a string or null");
    if (rc == WKIM_OK && kind == IM_EVENT_DELTA)
        rc = wk_event_payload_mend_delta(p, &e->payload, arena);
    if (rc == WKIM_OK && event_has_empty_final_text(p, kind) && !im_event_kind_withdraws(kind))
        rc = wk_event_payload_mend_end(p, &e->payload, arena);
    if (rc != WKIM_OK)
        wk_refuse(rc, "payload: %s",
                  rc == WKIM_EPROTO ? "it is no JSON, or has broken Unicode" : wkim_strerror(rc));
    return rc;
}

static void event_encode(struct wk_buf *in, const wkim_node *n, const wkim_event *e,
                         wkim_slice type, const struct wk_event_payload *p, wkim_slice stored_id,
                         struct wk_event_options options)
{
    const wkim_slice actor = options.actor;
    const int64_t text_offset = options.text_offset;
    const bool must_withdraw = event_has_empty_final_text(p, im_event_kind_of(type));
    wkim_slice key = event_trimmed(e->event_key);
    const struct im_event ev = { .bits = (uint8_t)((p->text ? IM_EVENT_TEXT : 0) |
                                                   (actor.n ? IM_EVENT_ACTOR : 0) |
                                                   (text_offset >= 0 ? IM_EVENT_OFFSET : 0) |
                                                   (p->text_snapshot ? IM_EVENT_TEXT_WHOLE : 0) |
                                                   (p->snapshot_text ? IM_EVENT_SNAPSHOT_TEXT : 0)),
                                 .actor = actor,
                                 .routing = options.routing,
                                 .attempt = options.attempt,
                                 .text_offset = (uint64_t)text_offset,
                                 .end_reason = p->end_reason,
                                 .channel_type = e->channel_type,
                                 .message_id = e->message_id,
                                 .occurred_ms = e->occurred_ms,
                                 .now_ms = wk_clock_wall_ms(n->clock),
                                 .stored_id = stored_id,
                                 .channel_id = e->channel_id,
                                 .from_uid = event_trimmed(e->from_uid),
                                 .client_msg_no = e->client_msg_no,
                                 .event_id = e->event_id,
                                 .type = type,
                                 .given_type = e->event_type,
                                 .key = key.n ? key : WK_LIT("main"),
                                 .visibility = event_trimmed(e->visibility),
                                 .payload = e->payload,
                                 .delta = p->delta,
                                 .snapshot = p->snapshot,
                                 .error = p->error,
                                 .second_half = p->halves.second,
                                 .first_half = p->halves.first,
                                 .allows_longer = e->allow_longer != 0,
                                 .must_withdraw = must_withdraw };

    im_event_encode(in, &ev);
}

/* For a person channel the caller may name only the receiver; then the receiver's slot finds the
 * sender.  Begins such a request and returns true if it is one. */
static bool event_put_peer(struct wk_buf *in, uint16_t op, uint8_t type, wkim_slice channel_id,
                           wkim_slice from_uid, wkim_slice client_msg_no)
{
    wkim_channel_id id;

    wkim_channel_id_read(&id, type, channel_id);
    if (type != WKIM_CHANNEL_PERSON || from_uid.n || id.n_uids == 2)
        return false;
    wk_buf_u16(in, op);
    wk_buf_str(in, channel_id);
    wk_buf_str(in, client_msg_no);
    return true;
}

static void event_fill_put(struct wk_api_call *a, struct wkim_reply *r)
{
    wk_event_fill_cause(a, r);
    if (r->code == WKIM_ECONFLICT && !r->refusal)
        snprintf(r->text, sizeof(r->text),
                 "another message with this client_msg_no has events");
}

static bool event_has_whole_text(const struct wk_event_payload *p, enum im_event_kind kind)
{
    return kind == IM_EVENT_SNAPSHOT ? p->text_snapshot
                                     : kind >= IM_EVENT_CLOSE && p->snapshot_text;
}

/* Only a delta has an offset.  A whole text is checked with append_only. */
static int event_check_offset(const wkim_event *e, const struct wk_event_payload *p,
                              enum im_event_kind kind)
{
    if (kind == IM_EVENT_DELTA ? p->text : e->append_only && event_has_whole_text(p, kind))
        return WKIM_OK;
    return wk_refuse(WKIM_EINVAL, e->append_only
                                      ? "append_only is for a delta, snapshot or end with a text"
                                      : "text_offset is only for a stream.delta of kind text");
}

static void event_fill_checked(struct wk_api_call *a, struct wkim_reply *r)
{
    event_fill_put(a, r);
    if (r->code == WKIM_ECONFLICT && !r->refusal)
        snprintf(r->text, sizeof(r->text), "the lane has another text than the event expects");
}

static int event_check_options(const wkim_node *n, const wkim_event *e, enum im_event_kind kind,
                               const struct wk_event_options *options)
{
    if (!options->routing.n)
        return options->attempt ? wk_api_require_level(n, WK_LEVEL_10, "attempt") : WKIM_OK;
    if (kind != IM_EVENT_FINISH || !wk_routing_fits_channel(e->channel_type, e->channel_id, 0))
        return wk_refuse(WKIM_EINVAL,
                         "wake_uids and wake_all are only for stream.finish in an agent group");
    return wk_api_require_level(n, WK_LEVEL_10, "wake_uids or wake_all");
}

int wk_event_put_as(wkim_node *n, const wkim_event *e, struct wk_event_options options,
                    wkim_queue *q, uint64_t tag)
{
    const wkim_slice actor = options.actor;
    struct wk_buf in = WK_BUF_INIT, sid = WK_BUF_INIT;
    struct wk_event_payload p;
    struct wk_arena arena;

    int rc = event_check_put(n, e);
    if (rc != WKIM_OK)
        return rc;
    wk_arena_init(&arena, 0);
    wkim_slice type = event_trimmed(e->event_type);
    wkim_slice from = actor.n ? actor : event_trimmed(e->from_uid);
    wkim_event mended = *e;
    rc = event_lower(&arena, &type) == WKIM_OK
             ? event_read_payload(&p, &mended, im_event_kind_of(type), &arena)
             : wk_refuse(WKIM_ENOMEM, "out of memory");
    if (rc == WKIM_OK)
        rc = event_check_options(n, e, im_event_kind_of(type), &options);
    if (rc == WKIM_OK && options.text_offset >= 0)
        rc = event_check_offset(e, &p, im_event_kind_of(type));
    else if (rc == WKIM_OK && e->append_only && event_has_whole_text(&p, im_event_kind_of(type)))
        options.text_offset = 0;
    if (rc != WKIM_OK) {
        wk_arena_fini(&arena);
        return rc;
    }
    const bool peer =
        event_put_peer(&in, IM_EVENT, e->channel_type, e->channel_id, from, e->client_msg_no);
    uint32_t slot = wk_api_slot(n, e->channel_id);
    if (!peer) {
        wk_channel_id_put(&sid, e->channel_type, e->channel_id,
                          from.n ? from : WK_LIT(WKIM_SYSTEM_UID), false);
        rc = wk_api_channel_slot(n, e->channel_type, &sid, &slot);
    } else {
        rc = wk_api_check_uid("channel_id", e->channel_id);
    }
    if (rc == WKIM_OK)
        event_encode(&in, n, &mended, type, &p, wk_buf_slice(&sid), options);
    wk_buf_fini(&sid);
    wk_arena_fini(&arena);
    if (rc == WKIM_OK && actor.n)
        rc = in.oom ? WKIM_ENOMEM : wk_user_event_send(n, wk_buf_slice(&in), q, tag);
    if (rc != WKIM_OK || actor.n) {
        wk_buf_fini(&in);
        return rc;
    }
    return wk_api_send(n, peer ? IM_EVENT_PEER : IM_EVENT, slot, &in, WK_REPLY_JSON,
                       options.text_offset >= 0 ? event_fill_checked : event_fill_put,
                       wk_slice(NULL, 0), q, tag);
}

static int event_sync_enforced(wkim_node *n, const wkim_event_range *r,
                               struct im_event_query *query, wkim_queue *q, uint64_t tag)
{
    struct wk_api_target t;
    int rc = wk_api_target(&t, n, r->channel_type, r->channel_id, r->login_uid);

    if (rc == WKIM_OK)
        rc = wk_api_target_enforce(&t, r->login_uid, WKIM_ACTION_READ, IM_EVENT_SYNC);
    if (rc != WKIM_OK)
        return rc;
    query->key = t.key;
    im_event_query_encode(&t.request, query);
    return wk_api_target_send(&t, IM_EVENT_SYNC, WK_REPLY_JSON, NULL, q, tag);
}

int wkim_event_sync(wkim_node *n, const wkim_event_range *given, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&given);
    wkim_event_range range;
    const wkim_event_range *r = &range;
    struct wk_buf in = WK_BUF_INIT, sid = WK_BUF_INIT;

    int rc = WK_SIZED_IN(&range, given, "wkim_event_range");
    if (rc != WKIM_OK)
        return rc;
    const struct text texts[] = { { "from_uid", r->from_uid }, { "event_key", r->event_key } };
    rc = wk_api_ready(n, r->channel_id);
    if (rc == WKIM_OK)
        rc = wk_api_check_id("client_msg_no", r->client_msg_no);
    if (rc == WKIM_OK)
        rc = event_check_texts(texts, sizeof(texts) / sizeof(texts[0]));
    if (rc != WKIM_OK)
        return rc;
    wkim_slice from = event_trimmed(r->from_uid);
    struct im_event_query query = { .client_msg_no = r->client_msg_no,
                                    .lane = event_trimmed(r->event_key),
                                    .after = r->from_seq,
                                    .limit = r->limit,
                                    .include_private = r->include_private == 1,
                                    .from_uid = from };
    if (wk_api_enforces(r->enforce, r->login_uid))
        return event_sync_enforced(n, r, &query, q, tag);
    const bool peer =
        event_put_peer(&in, IM_EVENT_SYNC, r->channel_type, r->channel_id, from, r->client_msg_no);
    uint32_t slot = wk_api_slot(n, r->channel_id);
    if (!peer)
        wk_channel_id_put(&sid, r->channel_type, r->channel_id,
                          from.n ? from : WK_LIT(WKIM_SYSTEM_UID), false);
    rc = peer ? wk_api_check_uid("channel_id", r->channel_id)
              : wk_api_channel_slot(n, r->channel_type, &sid, &slot);
    query.key = (struct wk_channel_key){ r->channel_type, wk_buf_slice(&sid) };
    im_event_query_encode(&in, &query);
    wk_buf_fini(&sid);
    if (rc != WKIM_OK) {
        wk_buf_fini(&in);
        return rc;
    }
    return wk_api_send(n, peer ? IM_EVENT_PEER : IM_EVENT_SYNC, slot, &in, WK_REPLY_JSON, NULL,
                       wk_slice(NULL, 0), q, tag);
}
