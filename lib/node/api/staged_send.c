/* HTTP sends and enforced sends and edits on their way through the stages (node/stages.h).  They
 * wait on the shard of their slot.  Sends have one lane per channel, and enforced ones per sender
 * too, so a slow verdict delays no others.  An edit waits only for edits of earlier versions of its
 * message, so a handler that makes one does not wait for its own verdict. */
#include "node/admit.h"
#include "node/api/enforced_send.h"
#include "node/reply.h"
#include "node/send_rules.h"

#include "base/json.h"
#include "im/client.h"
#include "im/event/lane.h"
#include "im/update/update.h"

#include <string.h>

struct lane {
    struct wk_map_entry entry;
    struct wk_list offers;
    uint64_t version; /* that its last edit expects */
    uint8_t key[];
};

struct staged_send {
    struct wk_post post;
    struct wk_api_call *api;
    struct lane *lane;
    struct wk_sender sender;
    bool unstaged;            /* it is here only for the other checks */
    struct im_send_head head; /* this and the record borrow from the call's request */
    struct wk_record record;
    struct im_update edit; /* of IM_EDIT, instead of the head */
    struct im_event event; /* of IM_EVENT, likewise */
    struct wk_enforced enforced;
    size_t name_len; /* of an enforced send, else 0 */
    uint8_t name[];  /* the sender's name for the channel */
};

const char *wk_stages_refusal(const wkim_reply *sent)
{
    return sent->cause;
}

bool wk_stages_unchecked(const wkim_reply *sent)
{
    return sent->unchecked;
}

static void staged_refuse(struct wk_api_call *a, enum im_refusal why, uint8_t reason)
{
    const struct im_refused refused = { .why = why, .reason = reason };

    a->refusal = im_refused_cause(&refused);
    a->call.code = WKIM_EDENIED;
    a->call.cause = (uint16_t)why;
    a->call.reason = im_refused_reason(&refused);
    a->call.done(&a->call);
}

static struct wk_record staged_as_written(const struct staged_send *s)
{
    struct wk_record r = s->record;

    if (s->name_len)
        r.channel_id = wk_slice(s->name, s->name_len);
    return r;
}

static void staged_on_enforced_sent(struct wk_enforced *e, enum im_refusal why)
{
    if (why == IM_PERMITTED)
        e->api->call.done(&e->api->call);
    else
        staged_refuse(e->api, why, 0);
    wk_free(WK_CONTAINER(e, struct staged_send, enforced));
}

/* Takes s, which needs no further stage. */
static void staged_leave(struct staged_send *s, enum im_refusal why, uint8_t reason)
{
    if (why == IM_PERMITTED && s->name_len) {
        s->enforced.then = staged_on_enforced_sent;
        wk_enforced_send(&s->enforced);
        return;
    }
    if (why == IM_PERMITTED)
        wk_call_send(s->api->node->cluster, &s->api->call);
    else
        staged_refuse(s->api, why, reason);
    wk_free(s);
}

/* The lane of s, created if necessary; NULL without memory.  `owner` keeps lanes apart. */
static struct lane *staged_open_lane(struct wk_node_shard *ns, const struct staged_send *s,
                                     const void *owner)
{
    const uint64_t prefix[] = { (uintptr_t)owner, s->edit.message_id };

    wk_buf_clear(&ns->scratch);
    wk_buf_bytes(&ns->scratch, prefix, sizeof(prefix));
    im_channel_key_encode(&ns->scratch, s->record.channel_type, s->record.channel_id);
    if (s->name_len || s->event.actor.n)
        wk_buf_str(&ns->scratch, s->record.from_uid);
    if (ns->scratch.oom)
        return NULL;
    const wkim_slice key = wk_buf_slice(&ns->scratch);
    struct wk_map_entry *found = wk_map_get(&ns->send_lanes, key);
    if (found)
        return WK_CONTAINER(found, struct lane, entry);
    struct lane *lane = wk_calloc(1, sizeof(*lane) + key.n);
    if (!lane)
        return NULL;
    wk_list_init(&lane->offers);
    memcpy(lane->key, key.p, key.n);
    if (wk_map_put(&ns->send_lanes, &lane->entry, wk_slice(lane->key, key.n)) == WKIM_OK)
        return lane;
    wk_free(lane);
    return NULL;
}

static void staged_drop_empty_lane(struct wk_node_shard *ns, struct lane *lane)
{
    if (!lane || !wk_list_empty(&lane->offers))
        return;
    wk_map_remove(&ns->send_lanes, &lane->entry);
    wk_free(lane);
}

/* What moderation sees: the snapshot's text if the payload has nothing else, or the payload. */
static wkim_slice *staged_event_content(struct im_event *e)
{
    json_t *root = e->bits & IM_EVENT_SNAPSHOT_TEXT ? wk_json_load(e->payload, 0, NULL) : NULL;
    const bool final = json_object_size(root) == 1;

    json_decref(root);
    return final ? &e->snapshot : e->bits & IM_EVENT_TEXT_WHOLE ? &e->delta : &e->payload;
}

static bool staged_rewrite_event(struct wk_buf *out, struct im_event *e, wkim_slice message)
{
    json_t *root = wk_json_load(message, 0, NULL), *value = json_object_get(root, "content");
    const wkim_slice text = wk_slice(json_string_value(value), json_string_length(value));
    wkim_slice *content = staged_event_content(e);
    const bool valid = text.p && (content != &e->payload || wk_slice_eq(text, e->payload));
    const bool final = content == &e->snapshot;
    struct wk_buf payload = WK_BUF_INIT;

    wk_buf_printf(&payload, "%s{\"kind\":\"text\",\"text\":", final ? "{\"snapshot\":" : "");
    wk_json_quote(&payload, text, WK_JSON_PLAIN);
    wk_buf_bytes(&payload, "}}", final ? 2 : 1);
    e->payload = wk_buf_slice(&payload);
    *content = text;
    im_event_encode(out, e);
    out->oom |= payload.oom;
    wk_buf_fini(&payload);
    json_decref(root);
    return valid;
}

static enum im_refusal staged_set_payload(struct wk_node_shard *ns, struct staged_send *s,
                                          wkim_slice payload)
{
    if (wk_slice_eq(payload, s->record.payload))
        return IM_PERMITTED;
    s->record.payload = s->edit.payload = payload;
    wk_buf_clear(&ns->scratch);
    if (s->api->call.op == IM_EDIT) {
        if (payload.n > WKIM_EDIT_BYTES_MAX)
            return IM_REFUSED_PAYLOAD_LONG;
        im_update_encode(&ns->scratch, &s->edit);
    } else if (s->api->call.op == IM_EVENT) {
        if (!staged_rewrite_event(&ns->scratch, &s->event, payload))
            return IM_REFUSED_EVENT_REWRITE;
    } else {
        if (!wk_node_recv_fits(ns->node, &s->record, s->record.channel_id))
            return IM_REFUSED_RECV_LONG;
        im_send_encode(&ns->scratch, &s->head, &s->record);
    }
    struct wk_blob *in = ns->scratch.oom ? NULL : wk_blob_copy(ns->scratch.p, ns->scratch.n);
    if (!in)
        return IM_REFUSED_MEMORY;
    wk_blob_unref(s->api->call.in);
    s->api->call.in = in;
    return IM_PERMITTED;
}

static void staged_on_verdict(struct wk_offer *o)
{
    struct wk_node_shard *ns = o->shard->user;
    struct lane *lane = ((struct staged_send *)o->user)->lane;

    while ((o = wk_lane_take(&lane->offers))) {
        struct staged_send *s = o->user;
        enum im_refusal why = ns->offers_stopped ? IM_REFUSED_STOPPING : o->why;

        if (why == IM_PERMITTED)
            why = staged_set_payload(ns, s,
                                     o->payload ? wk_blob_slice(o->payload) : o->shown.payload);
        staged_leave(s, why, o->reason);
        wk_offer_unref(o);
    }
    staged_drop_empty_lane(ns, lane);
}

/* A user's event is shown as a text message, so that a filter for messages covers streams too. */
static bool staged_show_event(struct staged_send *s, struct wk_buf *json)
{
    wk_buf_clear(json);
    wk_buf_printf(json, "{\"type\":1,\"content\":");
    wk_json_quote(json, *staged_event_content(&s->event), WK_JSON_PLAIN);
    wk_buf_u8(json, '}');
    s->sender.stages = WK_STAGES_CLIENT;
    s->record = (struct wk_record){ .channel_type = s->event.channel_type,
                                    .channel_id = s->event.channel_id,
                                    .from_uid = s->event.actor,
                                    .client_msg_no = WK_LIT("____stream"),
                                    .payload = wk_buf_slice(json) };
    return !json->oom;
}

/* An edit is shown as its author would send it. */
static bool staged_decode(struct staged_send *s)
{
    const wkim_slice in = wk_blob_slice(s->api->call.in);

    if (s->api->call.op == IM_EVENT)
        return im_event_decode(&s->event, in) == WKIM_OK && staged_show_event(s, &s->api->text);
    if (s->api->call.op != IM_EDIT)
        return im_send_decode(&s->head, in) == WKIM_OK &&
               wk_record_decode(&s->record, s->head.record) == WKIM_OK;
    if (im_update_decode(&s->edit, in) != WKIM_OK)
        return false;
    const wkim_channel_id id = im_key_id(&s->edit.key);
    const wkim_slice peer = wkim_channel_id_peer(&id, s->edit.uid);
    s->record =
        (struct wk_record){ .channel_type = id.channel_type,
                            .channel_id =
                                peer.n && id.channel_type == WKIM_CHANNEL_PERSON ? peer : id.stored,
                            .from_uid = s->edit.uid,
                            .payload = s->edit.payload };
    return true;
}

static enum im_refusal staged_offer(struct wk_node_shard *ns, struct staged_send *s)
{
    struct wk_record *r = &s->record;
    struct wk_offer *o = NULL;

    /* The thread that takes the offers must not wait behind one that it has yet to take. */
    s->lane = staged_open_lane(ns, s, s->sender.awaited_on);
    if (s->lane && s->edit.message_id && !wk_list_empty(&s->lane->offers) &&
        s->lane->version >= s->edit.version)
        s->lane = staged_open_lane(ns, s, s);
    if (!s->lane)
        return IM_REFUSED_MEMORY;
    s->lane->version = s->edit.version;
    const wkim_offer what = { .size = sizeof(what),
                              .kind = WKIM_ADMIT_SEND,
                              .uid = r->from_uid,
                              .device_id = s->head.device_id,
                              .channel_type = r->channel_type,
                              .flags = r->flags,
                              .setting = r->setting,
                              .expire_s = r->expire_s,
                              .channel_id = staged_as_written(s).channel_id,
                              .client_msg_no = r->client_msg_no,
                              .topic = r->topic,
                              .payload = r->payload,
                              .edited_message_id = (int64_t)s->edit.message_id };
    const enum im_refusal why = wk_lane_offer(&o, &s->lane->offers, ns, &what, s->sender);
    if (why == IM_PERMITTED) {
        o->done = staged_on_verdict;
        o->user = s;
    }
    return why;
}

/* Takes s, after the checks that precede the stages. */
static void staged_enter(struct wk_node_shard *ns, struct staged_send *s, enum im_refusal why)
{
    if (why == IM_PERMITTED && !s->unstaged && (why = staged_offer(ns, s)) == IM_PERMITTED)
        return;
    staged_drop_empty_lane(ns, s->lane);
    staged_leave(s, why, 0);
}

static void staged_on_enforced_checked(struct wk_enforced *e, enum im_refusal why)
{
    struct staged_send *s = WK_CONTAINER(e, struct staged_send, enforced);

    /* After the last stage was disabled, it still queues behind those that are in a stage. */
    s->unstaged = !wk_stages_enabled(e->ns->node) && !e->ns->send_lanes.count;
    staged_enter(e->ns, s, e->ns->offers_stopped ? IM_REFUSED_STOPPING : why);
}

static void staged_arrive(struct wk_shard *shard, struct wk_post *p)
{
    struct staged_send *s = WK_CONTAINER(p, struct staged_send, post);
    struct wk_node_shard *ns = shard->user;
    enum im_refusal why = staged_decode(s) ? IM_PERMITTED : IM_REFUSED_MALFORMED;

    if (why == IM_PERMITTED && s->api->call.op == IM_EDIT)
        why = ns->offers_stopped ? IM_REFUSED_STOPPING
                                 : im_client_may(ns->node->im, shard->index, &s->record);
    if (why != IM_PERMITTED || !s->name_len) {
        staged_enter(ns, s, why);
        return;
    }
    const struct wk_record r = staged_as_written(s);

    s->sender.stages = wk_send_stages(ns->node, &r);
    s->enforced =
        (struct wk_enforced){ .api = s->api, .ns = ns, .then = staged_on_enforced_checked };
    wk_enforced_check(&s->enforced, &r);
}

static void staged_start(struct wk_api_call *a, wkim_slice name)
{
    struct staged_send *s = wk_calloc(1, sizeof(*s) + name.n);

    if (!s) {
        staged_refuse(a, IM_REFUSED_MEMORY, 0);
        return;
    }
    s->api = a;
    s->unstaged = a->call.op == IM_EDIT && !wk_stages_enabled(a->node);
    s->sender = a->call.op == IM_EDIT || name.n ? wk_admit_caller(a)
                                                : (struct wk_sender){ .stages = WK_STAGES_HTTP };
    s->name_len = name.n;
    memcpy(s->name, name.p, name.n);
    s->post.run = staged_arrive;
    wk_shard_post(wk_cluster_shard_of(a->node->cluster, a->call.slot), &s->post);
}

void wk_api_send_staged(struct wk_api_call *a)
{
    staged_start(a, WK_LIT(""));
}

void wk_api_send_enforced(struct wk_api_call *a, wkim_slice channel_id)
{
    staged_start(a, channel_id);
}
