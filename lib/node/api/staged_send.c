/* The steps of a call that publishes, on the node that takes it: the rules for its content, the
 * stages of moderation (node/send/stages.h), and its user's budget.  The slot then applies the
 * access rule and the gate of a room.  content.c has what differs between messages, edits,
 * reactions, events and profiles.
 *
 * Calls wait on the shard of their slot.  Sends have one lane per channel, and enforced ones per
 * sender too, so a slow verdict delays no others.  An edit waits only for edits of earlier versions
 * of its message, so a handler that makes one does not wait for its own verdict. */
#include "node/admit.h"
#include "node/api/content.h"
#include "node/api/enforced_send.h"
#include "node/api/target.h"
#include "node/service/checks.h"
#include "node/service/people.h"
#include "node/reply.h"
#include "node/send/send_rules.h"

#include <wkim/channel.h>
#include "im/actor.h"
#include "im/charge.h"
#include "im/client.h"

#include <stdio.h>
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
    struct wk_node_shard *ns;
    bool unstaged; /* it is here only for the other checks */
    struct wk_content content;
    struct wk_enforced enforced;
    struct wk_call charge;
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

static void staged_fill_profile(struct wk_api_call *a, struct wkim_reply *r)
{
    r->refusal = r->code == WKIM_EDENIED ? "moderation_refused" : NULL;
    (void)snprintf(r->text, sizeof(r->text), "%s (reason %d)", a->refusal, a->call.reason);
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
    struct wk_record r = s->content.record;

    if (s->name_len)
        r.channel_id = wk_slice(s->name, s->name_len);
    return r;
}

static void staged_free(struct staged_send *s)
{
    wk_buf_fini(&s->content.shown);
    wk_free(s);
}

static void staged_on_enforced_sent(struct wk_enforced *e, enum im_refusal why)
{
    if (why == IM_PERMITTED)
        e->api->call.done(&e->api->call);
    else
        staged_refuse(e->api, why, 0);
    staged_free(WK_CONTAINER(e, struct staged_send, enforced));
}

/* Takes s, and sends its call to the slot unless it is refused. */
static void staged_end(struct staged_send *s, enum im_refusal why, uint8_t reason)
{
    if (why == IM_REFUSED_USER_SEND_RATE)
        s->api->fill = wk_api_fill_over_budget;
    else if (why != IM_PERMITTED && s->content.way->op == IM_PROFILE_SET)
        s->api->fill = staged_fill_profile;
    if (why == IM_PERMITTED)
        wk_call_send(s->api->node->cluster, &s->api->call);
    else
        staged_refuse(s->api, why, reason);
    staged_free(s);
}

static void staged_on_charged(struct wk_call *c)
{
    struct staged_send *s = WK_CONTAINER(c, struct staged_send, charge);
    const enum im_refusal why = im_charge_verdict(s->api->node->im, WK_BUDGET_SENDS, c->code);

    if (why == IM_REFUSED_USER_SEND_RATE)
        s->api->call.number[0] = c->number[0];
    wk_call_fini(c);
    staged_end(s, s->ns->offers_stopped ? IM_REFUSED_STOPPING : why, 0);
}

/* Takes s, which needs no further stage. */
static void staged_leave(struct staged_send *s, enum im_refusal why, uint8_t reason)
{
    struct im *im = s->api->node->im;
    struct im_charge one = { .limit = 0 };

    if (why == IM_PERMITTED && s->content.way->charged)
        one = im_charge_for_change(im, s->content.record.from_uid);
    if (one.limit) {
        im_charge_send(im, s->ns->shard, &s->charge, &one, staged_on_charged);
    } else if (why == IM_PERMITTED && s->name_len) {
        s->enforced.then = staged_on_enforced_sent;
        wk_enforced_send(&s->enforced);
    } else {
        staged_end(s, why, reason);
    }
}

/* The lane of s, created if necessary; NULL without memory.  `owner` keeps lanes apart. */
static struct lane *staged_open_lane(struct wk_node_shard *ns, const struct staged_send *s,
                                     const void *owner)
{
    const struct wk_content *c = &s->content;
    const uint64_t prefix[] = { (uintptr_t)owner, c->edit.message_id };

    wk_buf_clear(&ns->scratch);
    wk_buf_bytes(&ns->scratch, prefix, sizeof(prefix));
    im_channel_key_encode(&ns->scratch, c->record.channel_type, c->record.channel_id);
    if (s->name_len || c->way->order == WK_ORDER_SENDER)
        wk_buf_str(&ns->scratch, c->record.from_uid);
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

/* Replaces the request if moderation has changed the payload, and decodes it again. */
static enum im_refusal staged_set_payload(struct wk_node_shard *ns, struct staged_send *s,
                                          wkim_slice payload)
{
    struct wk_content *c = &s->content;

    if (wk_slice_eq(payload, c->record.payload))
        return IM_PERMITTED;
    c->record.payload = payload;
    wk_buf_clear(&ns->scratch);
    const enum im_refusal why = c->way->rewrite(c, s->api, &ns->scratch);
    if (why != IM_PERMITTED)
        return why;
    struct wk_blob *in = ns->scratch.oom ? NULL : wk_blob_copy(ns->scratch.p, ns->scratch.n);
    if (!in)
        return IM_REFUSED_MEMORY;
    wk_blob_unref(s->api->call.in);
    s->api->call.in = in;
    wk_buf_clear(&c->shown);
    return c->way->show(c, wk_blob_slice(in)) ? IM_PERMITTED : IM_REFUSED_MEMORY;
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

static enum im_refusal staged_offer(struct wk_node_shard *ns, struct staged_send *s)
{
    const struct wk_content *c = &s->content;
    const struct wk_record *r = &c->record;
    struct wk_offer *o = NULL;

    /* The thread that takes the offers must not wait behind one that it has yet to take. */
    s->lane =
        staged_open_lane(ns, s, c->way->order == WK_ORDER_NONE ? (void *)s : s->sender.awaited_on);
    if (s->lane && c->edit.message_id && !wk_list_empty(&s->lane->offers) &&
        s->lane->version >= c->edit.version)
        s->lane = staged_open_lane(ns, s, s);
    if (!s->lane)
        return IM_REFUSED_MEMORY;
    s->lane->version = c->edit.version;
    const wkim_offer what = { .size = sizeof(what),
                              .kind = WKIM_ADMIT_SEND,
                              .uid = r->from_uid,
                              .device_id = c->head.device_id,
                              .channel_type = r->channel_type,
                              .flags = r->flags & (uint8_t)~WKIM_FLAG_KEEP_UNREAD,
                              .setting = r->setting,
                              .expire_s = r->expire_s,
                              .channel_id = staged_as_written(s).channel_id,
                              .client_msg_no = r->client_msg_no,
                              .topic = r->topic,
                              .payload = r->payload,
                              .edited_message_id = (int64_t)c->edit.message_id };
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
    const struct wk_way *way = s->content.way;
    enum im_refusal why = way->show(&s->content, wk_blob_slice(s->api->call.in))
                              ? IM_PERMITTED
                              : IM_REFUSED_MALFORMED;

    s->ns = ns;
    if (why == IM_PERMITTED && !way->backend && ns->offers_stopped)
        why = IM_REFUSED_STOPPING;
    if (why == IM_PERMITTED && way->check)
        why = way->check(&s->content, ns);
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

/* name: of an enforced send.  at: as in struct wk_content. */
static void staged_start(struct wk_api_call *a, const struct wk_way *way, wkim_slice name,
                         size_t at)
{
    struct staged_send *s = wk_calloc(1, sizeof(*s) + name.n);

    if (!s) {
        a->call.code = WKIM_ENOMEM;
        a->call.done(&a->call);
        return;
    }
    s->api = a;
    s->content = (struct wk_content){ .way = way, .at = at };
    s->unstaged = !way->backend && !wk_stages_enabled(a->node);
    if (way->backend && !name.n)
        s->sender.stages = WK_STAGES_HTTP;
    else
        s->sender =
            way->awaited ? wk_admit_caller(a) : (struct wk_sender){ .stages = WK_STAGES_CLIENT };
    s->name_len = name.n;
    memcpy(s->name, name.p, name.n);
    s->post.run = staged_arrive;
    wk_shard_post(wk_cluster_shard_of(a->node->cluster, a->call.slot), &s->post);
}

void wk_api_send_staged(struct wk_api_call *a)
{
    staged_start(a, wk_way_of(a->call.op), WK_LIT(""), 0);
}

struct silencing {
    struct wk_call question;
    struct wk_api_call *api;
    void (*go)(struct wk_api_call *a);
};

static void staged_on_account(struct wk_call *c)
{
    struct silencing *s = WK_CONTAINER(c, struct silencing, question);

    (void)im_actor_verdict(c);
    if (c->cause == IM_REFUSED_SENDER_SILENT)
        staged_refuse(s->api, IM_REFUSED_SENDER_SILENT, 0);
    else if (c->number[1] & WKIM_CHANNEL_FLAG_SEND_BAN)
        staged_refuse(s->api, IM_REFUSED_SENDER_SEND_BAN, 0);
    else
        s->go(s->api);
    wk_free(s);
}

void wk_api_send_unless_silenced(struct wk_api_call *a, wkim_slice uid,
                                 void (*go)(struct wk_api_call *a))
{
    struct silencing *s = wk_calloc(1, sizeof(*s));

    if (!s) {
        a->call.code = WKIM_ENOMEM;
        a->call.done(&a->call);
        return;
    }
    *s = (struct silencing){ .api = a, .go = go };
    im_actor_ask(a->node->im, NULL, &s->question, uid, staged_on_account);
}

void wk_api_send_enforced(struct wk_api_call *a, wkim_slice channel_id)
{
    staged_start(a, wk_way_of(IM_SEND), channel_id, 0);
}

void wk_api_moderate_profile(struct wk_api_call *a, size_t at)
{
    const wkim_slice in = wk_blob_slice(a->call.in);
    struct im_profile_change change;
    /* A new group enters other users' lists, even if it has no name. */
    const bool staged =
        im_profile_change_decode(&change, wk_slice(in.p + at, in.n - at)) == WKIM_OK &&
        change.actor.n && (a->call.op == IM_GROUP_CREATE || im_profile_has_text(&change.to));

    if (wk_checks_take(a, staged))
        return;
    if (staged)
        staged_start(a, wk_way_of(IM_PROFILE_SET), WK_LIT(""), at);
    else
        wk_call_send(a->node->cluster, &a->call);
}
