#include "im/message/turns.h"
#include <inttypes.h>
#include "base/json_write.h"
#include "im/agent_requests.h"
#include "im/channel/channel.h"
#include "im/channel/waking.h"
#include "im/queue_rows.h"

#define REPORT_PAUSE_MS 10000 /* A chat causes at most one webhook in this time. */

/* ---- on the leader --------------------------------------------------------------------------- */

static enum wk_turn turns_kind_of(struct im_slot *is, const struct im_channel *group,
                                  const struct im_send_head *h, const struct wk_record *r)
{
    if (im_is_system(is->im, wk_slot_shard(is->slot)->index, r->from_uid) ||
        wk_slice_eq(h->device_id, WK_LIT(IM_SYSTEM_DEVICE)))
        return WK_TURN_NEUTRAL;
    if (im_attributes_of(group, r->from_uid) & WK_MEMBER_AGENT)
        return WK_TURN_AGENT;
    /* Whoever the back-end names beside the members may be a program too. */
    return im_members_has(group->lists[WK_LIST_SUBSCRIBER], r->from_uid) ? WK_TURN_PERSON
                                                                         : WK_TURN_NEUTRAL;
}

static struct wk_blob *turns_request_with(const struct im_send_head *h, struct wk_record r,
                                          const struct wk_routing *routing)
{
    struct wk_buf bytes = WK_BUF_INIT, request = WK_BUF_INIT;

    wk_routing_encode(&bytes, routing);
    r.routing = wk_buf_slice(&bytes);
    im_send_encode(&request, h, &r);
    request.oom |= bytes.oom;
    wk_buf_fini(&bytes);
    return wk_blob_take(&request);
}

enum im_refusal im_turn_mark(struct im_slot *is, struct im_channel *group, struct wk_call *c,
                             struct im_send_head *h, struct wk_record *r, wkim_channel_id *id)
{
    struct wk_routing routing = wk_routing_of(r->routing);
    struct im_members *subscribers;

    if (im_channel_list(is, group, WK_LIST_SUBSCRIBER, &subscribers) != WKIM_OK)
        return IM_REFUSED_LIST_UNREADABLE;
    const enum wk_turn turn = turns_kind_of(is, group, h, r);
    if (turn == WK_TURN_AGENT && routing.wake_all && h->conn)
        return IM_REFUSED_AGENT_WAKES_ALL;
    const bool reports = turn == WK_TURN_AGENT && im_pending_wanted(is->im, IM_PENDING_LOOP);
    const bool is_marked = routing.turn == turn && routing.reports_loop == reports;
    if (is_marked || r->flags & WKIM_FLAG_NO_PERSIST)
        return IM_PERMITTED;
    routing.turn = (uint8_t)turn;
    routing.reports_loop = reports;
    struct wk_blob *in = turns_request_with(h, *r, &routing);
    if (!in)
        return IM_REFUSED_MEMORY;
    wk_blob_unref(c->in);
    c->in = in;
    return im_send_read(h, r, id, wk_blob_slice(in)) == WKIM_OK ? IM_PERMITTED
                                                                : IM_REFUSED_MALFORMED;
}

/* ---- apply ----------------------------------------------------------------------------------- */

/* No reader of the channel depends on these fields, so this spares them im_channel_save. */
static void turns_save(const struct im_turn *t)
{
    const struct wk_channel_key key = im_channel_key(t->chat);

    wk_channel_put(t->txn, wk_slot_id(t->is->slot), &key, &t->chat->row);
    t->chat->row_stored = true;
}

static void turns_report_json(struct wk_buf *b, const struct im_turn *t,
                              const struct im_channel *group, const struct wk_routing *routing)
{
    wk_buf_lit(b, "{\"event\":\"agent.loop_limit\",\"channel_id\":");
    wk_json_string(b, im_channel_id(t->chat));
    wk_buf_printf(b, ",\"channel_type\":%u,\"parent_channel_id\":", t->chat->type);
    wk_json_string(b, im_channel_id(group));
    wk_buf_printf(b, ",\"parent_channel_type\":%u,\"from_uid\":", group->type);
    wk_json_string(b, t->message->from_uid);
    wk_buf_printf(b, ",\"consecutive_agent_turns\":%u,\"effective_hop\":%u",
                  t->chat->row.agent_turns, routing->hop);
    wk_buf_printf(b, ",\"max_consecutive_agent_turns\":%u,\"max_hop_depth\":%u",
                  im_turns_limit(group->row.max_agent_turns),
                  im_turns_limit(group->row.max_hop_depth));
    if (routing->trace_id.n) {
        wk_buf_lit(b, ",\"trace_id\":");
        wk_json_string(b, routing->trace_id);
    }
    wk_buf_printf(b, ",\"occurred_at_ms\":%" PRIu64 "}", t->message->timestamp_ms);
}

/* The clock of a new leader may be behind that of the last report. */
static bool turns_report_is_due(uint64_t last_ms, uint64_t now_ms)
{
    return !last_ms || now_ms >= last_ms + REPORT_PAUSE_MS || now_ms + REPORT_PAUSE_MS <= last_ms;
}

static int turns_refuse(const struct im_turn *t, const struct im_channel *group,
                        const struct wk_routing *routing)
{
    const uint64_t now_ms = t->message->timestamp_ms;
    struct wk_buf row = WK_BUF_INIT;

    if (!routing->reports_loop || !turns_report_is_due(t->chat->row.loop_reported_ms, now_ms))
        return IM_TURN_REFUSED;
    im_queued_text_encode(&row, &(struct im_queued_text){ .now_ms = now_ms });
    turns_report_json(&row, t, group, routing);
    const bool oom = row.oom;
    if (!oom) {
        im_pending_put(t->is, t->txn, IM_PENDING_LOOP, t->command_id, wk_buf_slice(&row));
        t->chat->row.loop_reported_ms = now_ms;
        turns_save(t);
    }
    wk_buf_fini(&row);
    return oom ? WKIM_ENOMEM : IM_TURN_REPORTED;
}

int im_turn_take(const struct im_turn *t)
{
    struct wk_routing routing = wk_routing_of(t->message->routing);
    uint8_t turns = 0;

    if (routing.turn == WK_TURN_NEUTRAL)
        return IM_TURN_TAKEN;
    if (routing.turn == WK_TURN_AGENT) {
        struct im_channel *group;
        const int rc = im_channel_get(t->is, t->id->channel_type, t->id->base, &group);

        if (rc != WKIM_OK)
            return rc;
        turns = (uint8_t)(t->chat->row.agent_turns + 1);
        routing.hop = routing.hop > turns ? routing.hop : turns;
        if (turns > im_turns_limit(group->row.max_agent_turns) ||
            routing.hop > im_turns_limit(group->row.max_hop_depth))
            return turns_refuse(t, group, &routing);
        wk_routing_patch_hop(t->routing, routing.hop);
    } else if (routing.hop) {
        wk_routing_patch_hop(t->routing, 0);
    }
    if (turns != t->chat->row.agent_turns) {
        t->chat->row.agent_turns = turns;
        turns_save(t);
    }
    return IM_TURN_TAKEN;
}
