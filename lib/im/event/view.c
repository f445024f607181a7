/* Events as JSON: answers, pushes, and what a message shows of its events. */
#include "im/event/internal.h"
#include <stdlib.h>
#include "base/hash.h"
#include "proto/jsonrpc.h"

#define CHECKSUMS_BYTES_MAX 4096 /* every viewer of a room gets them */

static void view_member(struct wk_buf *out, const char *name, wkim_slice s)
{
    wk_buf_lit(out, name);
    wk_json_string(out, s);
}

static void view_number(struct wk_buf *out, const char *name, uint64_t v)
{
    wk_buf_printf(out, "%s%llu", name, (unsigned long long)v);
}

static void view_nonzero(struct wk_buf *out, const char *name, uint64_t v)
{
    if (v)
        view_number(out, name, v);
}

static void view_state(struct wk_buf *out, const char *name, const char *state)
{
    if (state)
        view_member(out, name, wk_str(state));
}

void im_view_answer(struct wk_buf *out, const struct im_event *e, uint64_t seq, uint8_t status)
{
    view_member(out, "{\"client_msg_no\":", e->client_msg_no);
    view_member(out, ",\"event_key\":", e->key);
    view_member(out, ",\"event_id\":", e->event_id);
    view_number(out, ",\"msg_event_seq\":", seq);
    view_member(out, ",\"stream_status\":", wk_str(im_lane_status_name(status)));
    view_state(out, ",\"stream_state\":", e->state);
    if (e->has_gap)
        wk_buf_lit(out, ",\"text_lost\":true");
    view_member(out, ",\"channel_id\":", e->channel_id);
    view_number(out, ",\"channel_type\":", e->channel_type);
    view_member(out, ",\"from_uid\":", e->from_uid);
    wk_buf_lit(out, "}");
}

static bool view_is_finish(const struct im_lane *l)
{
    return wk_slice_eq(wk_buf_slice(&l->key), WK_LIT(IM_LANE_FINISH));
}

/* Events can be lost, so without these checksums every viewer would read a finished message again.
 * All viewers get the same bytes, and a list must be complete: a private lane leaves none. */
static void view_checksums(struct wk_buf *out, const struct im_stream *st)
{
    const size_t start = out->n;
    const char *comma = "";

    wk_buf_lit(out, ",\"lanes\":[");
    for (size_t i = 0; i < st->n_lanes; i++) {
        const struct im_lane *l = st->lanes[i];
        if (view_is_finish(l))
            continue;
        wk_buf_printf(out, "%s{", comma);
        comma = ",";
        view_member(out, "\"event_key\":", wk_buf_slice(&l->key));
        view_member(out, ",\"status\":", wk_str(im_lane_status_name(l->status)));
        view_number(out, ",\"text_crc32\":",
                    l->text && l->snapshot.n ? wk_crc32_ieee(wk_buf_slice(&l->snapshot)) : 0);
        wk_buf_lit(out, "}");
        if (im_lane_private(l) || out->n - start > CHECKSUMS_BYTES_MAX) {
            out->n = start;
            return;
        }
    }
    wk_buf_lit(out, "]");
}

void im_view_push(struct wk_buf *out, const struct im_event *e, uint64_t seq, uint8_t status,
                  const struct im_stream *st, bool quoted)
{
    view_member(out, "{\"client_msg_no\":", e->client_msg_no);
    view_member(out, ",\"channel_id\":", e->channel_id);
    view_number(out, ",\"channel_type\":", e->channel_type);
    view_member(out, ",\"from_uid\":", e->from_uid);
    if (quoted) {
        wk_buf_printf(out, ",\"message_id\":\"%lld\",\"message_seq\":\"%llu\"",
                      (long long)(e->message_id ? e->message_id : st->message_id),
                      (unsigned long long)st->message_seq);
        view_member(out, ",\"event_id\":", e->event_id);
        view_member(out, ",\"event_type\":", e->type);
        view_number(out, ",\"timestamp\":", e->now_ms);
    } else {
        wk_buf_printf(out, ",\"message_id\":%lld", (long long)e->message_id);
    }
    view_member(out, ",\"event_key\":", e->key);
    view_number(out, ",\"msg_event_seq\":", seq);
    view_member(out, ",\"stream_status\":", wk_str(im_lane_status_name(status)));
    view_state(out, ",\"stream_state\":", e->state);
    if (e->bits & IM_EVENT_OFFSET)
        view_number(out, ",\"text_offset\":", e->text_offset);
    if (e->channel_type == WKIM_CHANNEL_LIVE && im_event_kind_of(e->type) == IM_EVENT_FINISH)
        view_checksums(out, st);
    if (e->routing_json.n) {
        const wkim_slice routing = im_wake_routing_json(st);

        wk_buf_lit(out, ",\"agent_routing\":");
        wk_buf_bytes(out, routing.p, routing.n);
    }
    if (e->visibility.n)
        view_member(out, ",\"visibility\":", e->visibility);
    if (e->payload.n) {
        wk_buf_lit(out, ",\"payload\":");
        wk_buf_bytes(out, e->payload.p, e->payload.n);
    } else if (quoted) {
        wk_buf_lit(out, ",\"payload\":null");
    }
    wk_buf_lit(out, "}");
}

static void view_snapshot(struct wk_buf *out, const struct im_lane *l)
{
    const struct wk_buf *json = l->text ? &l->kept : &l->snapshot;

    if (!l->text || im_lane_has_whole_snapshot(l)) {
        wk_buf_bytes(out, json->p, json->n);
        return;
    }
    view_member(out, "{\"kind\":\"text\",\"text\":", wk_buf_slice(&l->snapshot));
    wk_buf_lit(out, "}");
}

static bool view_shows_snapshot(const struct im_lane *l)
{
    return l->has_snapshot && (l->text || l->snapshot.n);
}

static void view_lane_summary(struct wk_buf *out, const struct im_lane *l, bool basic)
{
    view_member(out, "{\"event_key\":", wk_buf_slice(&l->key));
    view_member(out, ",\"status\":", wk_str(im_lane_status_name(l->status)));
    view_nonzero(out, ",\"last_msg_event_seq\":", l->seq);
    if (!basic && view_shows_snapshot(l)) {
        wk_buf_lit(out, ",\"snapshot\":");
        view_snapshot(out, l);
    }
    view_nonzero(out, ",\"end_reason\":", l->end_reason);
    if (l->error.n)
        view_member(out, ",\"error\":", wk_buf_slice(&l->error));
    wk_buf_lit(out, "}");
}

/* Stored lanes by number, then open ones by name. */
static int view_by_number(const void *a, const void *b)
{
    const struct im_lane *x = *(struct im_lane *const *)a, *y = *(struct im_lane *const *)b;
    uint64_t sx = x->seq ? x->seq : UINT64_MAX, sy = y->seq ? y->seq : UINT64_MAX;
    size_t n = x->key.n < y->key.n ? x->key.n : y->key.n;

    if (sx != sy)
        return sx < sy ? -1 : 1;
    int d = n ? memcmp(x->key.p, y->key.p, n) : 0;
    return d ? d : x->key.n < y->key.n ? -1 : x->key.n > y->key.n;
}

/* What older clients read: the text and the end of the lane "main". */
static void view_legacy(struct wk_buf *out, const struct im_lane *l)
{
    if (l->text && l->snapshot.n) {
        wk_buf_lit(out, ",\"stream_data\":\"");
        wk_json_base64(out, wk_buf_slice(&l->snapshot));
        wk_buf_lit(out, "\"");
        view_nonzero(out, ",\"stream_private\":", im_lane_private(l));
    }
    view_nonzero(out, ",\"stream_edited\":", l->edited);
    view_nonzero(out, ",\"end\":", im_lane_terminal(l));
    view_nonzero(out, ",\"end_reason\":", l->end_reason);
    if (l->error.n)
        view_member(out, ",\"error\":", wk_buf_slice(&l->error));
}

static bool view_hidden(const struct im_lane *l, wkim_slice reader)
{
    return reader.n && im_lane_private(l) && !wk_slice_eq(wk_buf_slice(&l->from_uid), reader);
}

void im_view_message(struct wk_buf *out, const struct im_stream *st, wkim_slice client_msg_no,
                     wkim_slice reader, bool basic)
{
    const struct im_lane *main = im_stream_lane(st, WK_LIT("main"));
    uint64_t count = 0, open = 0, seq = 0;
    bool completed = false;

    if (st->n_lanes == 0)
        return;
    qsort(st->lanes, st->n_lanes, sizeof(*st->lanes), view_by_number);
    for (size_t i = 0; i < st->n_lanes; i++) {
        const struct im_lane *l = st->lanes[i];
        if (view_is_finish(l)) {
            completed = im_lane_terminal(l);
            continue;
        }
        if (view_hidden(l, reader))
            continue;
        count++;
        open += l->status == IM_LANE_OPEN;
        seq = l->seq > seq ? l->seq : seq;
    }
    wk_buf_printf(out, "\"event_meta\":{\"has_events\":true,\"completed\":%s",
                  completed ? "true" : "false");
    view_state(out, ",\"state\":", im_life_name(im_life_of(st)));
    view_nonzero(out, ",\"event_version\":", seq);
    view_nonzero(out, ",\"last_msg_event_seq\":", seq);
    view_nonzero(out, ",\"event_count\":", count);
    view_nonzero(out, ",\"open_event_count\":", open);
    im_wake_view(out, st);
    if (count)
        wk_buf_lit(out, ",\"events\":");
    bool first = true;
    for (size_t i = 0; i < st->n_lanes; i++) {
        if (view_is_finish(st->lanes[i]) || view_hidden(st->lanes[i], reader))
            continue;
        wk_buf_lit(out, first ? "[" : ",");
        first = false;
        view_lane_summary(out, st->lanes[i], basic);
    }
    wk_buf_lit(out, count ? "]}" : "}");
    view_member(out, ",\"event_sync_hint\":{\"client_msg_no\":", client_msg_no);
    wk_buf_lit(out, ",\"from_msg_event_seq\":0}");
    if (main && !view_hidden(main, reader))
        view_legacy(out, main);
}

static void view_one_event(struct wk_buf *out, const struct im_lane *l, bool version3)
{
    const bool is_wrapped = version3 && view_is_finish(l) && view_shows_snapshot(l);

    view_member(out, "{\"event_id\":", wk_buf_slice(&l->event_id));
    view_member(out, ",\"event_key\":", wk_buf_slice(&l->key));
    view_member(out, ",\"event_type\":", wk_buf_slice(&l->type));
    view_number(out, ",\"msg_event_seq\":", l->seq);
    view_number(out, ",\"occurred_at\":", l->occurred_ms);
    view_member(out, ",\"visibility\":",
                version3 && !l->visibility.n ? WK_LIT("public") : wk_buf_slice(&l->visibility));
    wk_buf_lit(out, is_wrapped ? ",\"payload\":{\"snapshot\":" : ",\"payload\":");
    if (l->kept.n) {
        wk_buf_bytes(out, l->kept.p, l->kept.n);
    } else if (view_shows_snapshot(l)) {
        view_snapshot(out, l);
    } else {
        view_number(out, "{\"end_reason\":", l->end_reason);
        view_member(out, ",\"status\":", wk_str(im_lane_status_name(l->status)));
        if (l->error.n)
            view_member(out, ",\"error\":", wk_buf_slice(&l->error));
        wk_buf_lit(out, "}");
    }
    wk_buf_lit(out, is_wrapped ? "}}" : "}");
}

void im_view_sync(struct wk_buf *out, const struct im_stream *st, const struct im_event_query *q,
                  size_t room, const char *state, bool version3)
{
    uint64_t next = q->after;
    uint32_t n = 0;
    bool more = false;

    if (st->n_lanes)
        qsort(st->lanes, st->n_lanes, sizeof(*st->lanes), view_by_number);
    view_member(out, "{\"client_msg_no\":", q->client_msg_no);
    wk_buf_lit(out, ",\"events\":[");
    for (size_t i = 0; i < st->n_lanes && !more; i++) {
        const struct im_lane *l = st->lanes[i];
        if (l->seq <= q->after || (q->lane.n && !wk_slice_eq(wk_buf_slice(&l->key), q->lane)) ||
            (im_lane_private(l) && !q->include_private) || view_hidden(l, q->viewer.uid))
            continue;
        /* Lanes that ended together have one number. */
        if (l->seq != next && (n >= q->limit || (n && out->n > room))) {
            more = true;
            break;
        }
        if (n++)
            wk_buf_lit(out, ",");
        view_one_event(out, l, version3);
        next = l->seq;
    }
    view_member(out, "],\"filtered_by_event_key\":", q->lane);
    view_number(out, ",\"from_msg_event_seq\":", q->after);
    view_number(out, ",\"more\":", more);
    view_number(out, ",\"next_msg_event_seq\":", next);
    view_state(out, ",\"stream_state\":", state);
    wk_buf_lit(out, "}");
}
