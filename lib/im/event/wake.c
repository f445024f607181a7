/* The end of a stream wakes members of an agent group, because only then is there a text to read.
 *
 * The finish joins whom it names with those of the opening message, and its lane keeps the result
 * as JSON.  The woken members get that one event.  Events can be lost, so the command that stores
 * the finish also puts a row of msg.offline for them. */
#include "im/event/internal.h"
#include "base/json.h"
#include "im/channel/channel.h"
#include "im/channel/waking.h"
#include "im/deliver/deliver.h"
#include "im/parent.h"

wkim_slice im_wake_routing_json(const struct im_stream *st)
{
    const struct im_lane *finish = im_stream_lane(st, WK_LIT(IM_LANE_FINISH));

    return finish ? wk_buf_slice(&finish->routing) : WK_LIT("");
}

static bool wake_was_aborted(const struct im_stream *st)
{
    for (size_t i = 0; i < st->n_lanes; i++) {
        if (st->lanes[i]->status == IM_LANE_ERROR || st->lanes[i]->status == IM_LANE_CANCELLED)
            return true;
    }
    return false;
}

/* Moves the bytes into the arena, and frees the buffer. */
static int wake_keep(wkim_slice *out, struct wk_buf *b, struct wk_arena *arena)
{
    const void *copy = b->oom ? NULL : wk_arena_dup(arena, b->p, b->n);

    if (copy)
        *out = wk_slice(copy, b->n);
    wk_buf_fini(b);
    return copy ? WKIM_OK : WKIM_ENOMEM;
}

/* The woken have seen no delta, so the payload gets the answer unless it has a final text. */
static int wake_fill_payload(const struct im_stream *st, struct im_event *e, struct wk_arena *arena)
{
    const struct im_lane *answer = im_stream_lane(st, WK_LIT("main"));
    json_t *routing = wk_json_load(e->routing_json, 0, NULL);
    json_t *given = wk_json_load(e->payload, 0, NULL);
    json_t *payload = json_is_object(given) ? json_incref(given) : json_object();
    struct wk_buf text = WK_BUF_INIT;
    bool ok = routing && payload;

    for (const char *const *key = (const char *const[]){ "wake_uids", "wake_all", NULL }; *key;
         key++) {
        json_t *value = json_object_get(routing, *key);

        (void)json_object_del(payload, *key);
        ok = ok && (!value || json_object_set(payload, *key, value) == 0);
    }
    if (ok && !e->snapshot.n && answer && answer->text && !im_lane_private(answer)) {
        const char *p = answer->snapshot.n ? (const char *)answer->snapshot.p : "";
        json_t *snapshot = json_pack("{s:s,s:s%}", "kind", "text", "text", p, answer->snapshot.n);

        ok = json_object_set_new(payload, "snapshot", snapshot) == 0;
    }
    wk_json_dump(&text, ok ? payload : NULL, 0);
    json_decref(routing);
    json_decref(given);
    json_decref(payload);
    e->own_payload = true;
    return wake_keep(&e->payload, &text, arena);
}

/* Sets e->woken.  WKIM_EDENIED: an agent may not wake everybody by itself. */
static int wake_find_woken(struct im_slot *is, const struct im_stream *st, struct im_event *e,
                           const struct wk_routing *routing, struct wk_arena *arena)
{
    struct wk_thread_id room;
    const struct wk_channel_key key =
        im_parent_key(&(struct wk_channel_key){ e->channel_type, e->stored_id }, &room);
    const struct im_waking waking = { .sender = wk_buf_slice(&st->from_uid),
                                      .routing = *routing,
                                      .in_thread = key.type != e->channel_type };
    struct wk_buf uids = WK_BUF_INIT;
    struct im_members *members = NULL, *subscribers;
    struct im_channel *ch;
    int rc = im_receivers(is, &key, &members);

    if (rc == WKIM_OK)
        rc = im_channel_get(is, key.type, key.id, &ch);
    if (rc == WKIM_OK)
        rc = im_channel_list(is, ch, WK_LIST_SUBSCRIBER, &subscribers);
    if (rc == WKIM_OK && wk_routing_of(e->routing).wake_all &&
        im_attributes_of(ch, e->actor) & WK_MEMBER_AGENT)
        rc = WKIM_EDENIED;
    if (rc == WKIM_OK && !ch->row.disband)
        im_waking_list_woken(ch, &waking, members, &uids);
    im_members_unref(members);
    return uids.n || uids.oom ? wake_keep(&e->woken, &uids, arena) : rc;
}

static int wake_join(struct im_slot *is, struct wk_call *c, const struct im_stream *st,
                     struct im_event *e, struct wk_arena *arena, struct wk_buf *uids)
{
    const struct wk_routing given = wk_routing_of(e->routing);
    struct wk_routing joined = wk_routing_of(wk_buf_slice(&st->routing));
    struct wk_buf bytes = WK_BUF_INIT, json = WK_BUF_INIT;

    if (wake_was_aborted(st)) {
        joined.wake_uids = WK_LIT("");
        joined.wake_all = false;
    }
    (void)wk_routing_join(uids, joined.wake_uids);
    const size_t n = wk_routing_join(uids, given.wake_uids);
    joined.wake_uids = wk_buf_slice(uids);
    joined.wake_all |= given.wake_all;
    wk_routing_encode(&bytes, &joined);
    wk_routing_json(&json, wk_buf_slice(&bytes), false);
    json.oom |= bytes.oom || uids->oom;
    const bool fits = n <= WK_ROUTING_UIDS_MAX && bytes.n <= WK_ROUTING_BYTES_MAX;
    wk_buf_fini(&bytes);
    int rc = wake_keep(&e->routing_json, &json, arena);
    if (rc == WKIM_OK && !fits)
        rc = im_event_name_cause(c, WKIM_EINVAL,
                                 "wake_uids: with those of the message, they exceed 64 or 4 KiB");
    if (rc != WKIM_OK || !wk_routing_wakes(&joined))
        return rc;
    rc = wake_find_woken(is, st, e, &joined, arena);
    if (rc == WKIM_EDENIED)
        return im_event_name_cause(c, WKIM_EINVAL, "wake_all: an agent must name whom it wakes");
    return rc == WKIM_OK ? wake_fill_payload(st, e, arena) : rc;
}

int im_wake_prepare(struct im_slot *is, struct wk_call *c, const struct im_stream *st,
                    struct im_event *e, struct wk_arena *arena)
{
    struct wk_buf uids = WK_BUF_INIT;

    if (!e->routing.n && !wk_routing_is_shown(wk_buf_slice(&st->routing)))
        return WKIM_OK;
    const int rc = wake_join(is, c, st, e, arena, &uids);
    wk_buf_fini(&uids);
    return rc;
}

void im_wake_view(struct wk_buf *out, const struct im_stream *st)
{
    const wkim_slice json = im_wake_routing_json(st);
    struct wk_buf bytes = WK_BUF_INIT;

    if (json.n)
        (void)wk_routing_read_text(&bytes, json);
    const struct wk_routing routing = wk_routing_of(wk_buf_slice(&bytes));
    if (routing.wake_uids.n) {
        wk_buf_lit(out, ",\"finish_wake_uids\":");
        wk_routing_uids_json(out, routing.wake_uids);
    }
    if (routing.wake_all)
        wk_buf_lit(out, ",\"finish_wake_all\":true");
    out->oom |= bytes.oom;
    wk_buf_fini(&bytes);
}
