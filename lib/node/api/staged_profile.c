/* A user's profile texts on their way through the stages (node/stages.h).  They are offered as a
 * text message, so that a filter which knows only messages checks and rewrites names too. */
#include "node/people.h"

#include <stdio.h>

#include "base/json.h"
#include "im/profile.h"
#include "node/admit.h"
#include "node/reply.h"

struct staged_profile {
    struct wk_post post;
    struct wk_list lane;
    struct wk_sender sender;
    struct wk_api_call *api;
    size_t at;
    struct im_profile_change change; /* borrows from the call's request */
};

static void staged_fill_refusal(struct wk_api_call *a, struct wkim_reply *r)
{
    r->refusal = r->code == WKIM_EDENIED ? "moderation_refused" : NULL;
    (void)snprintf(r->text, sizeof(r->text), "%s (reason %d)", a->refusal, a->call.reason);
}

static void staged_refuse(struct wk_api_call *a, enum im_refusal why, uint8_t reason)
{
    const struct im_refused refused = { .why = why, .reason = reason };

    a->refusal = im_refused_cause(&refused);
    a->fill = staged_fill_refusal;
    a->call.reason = im_refused_reason(&refused);
    a->call.code = WKIM_EDENIED;
    a->call.done(&a->call);
}

static bool staged_take(wkim_slice *field, const json_t *payload, const char *name)
{
    const json_t *text = json_object_get(payload, name);

    if (json_is_string(text))
        *field = wk_slice(json_string_value(text), json_string_length(text));
    return json_is_string(text);
}

static enum im_refusal staged_rewrite(struct staged_profile *s, wkim_slice payload)
{
    json_t *root = wk_json_load(payload, 0, NULL);
    struct wk_call *call = &s->api->call;
    struct im_profile *to = &s->change.to;
    struct wk_buf in = WK_BUF_INIT;

    (void)staged_take(&to->avatar, root, "avatar");
    (void)staged_take(&to->extra, root, "extra");
    const bool valid = staged_take(&to->name, root, "content") && !im_profile_problem(to);
    wk_buf_bytes(&in, call->in->p, s->at);
    im_profile_change_encode(&in, &s->change);
    struct wk_blob *blob = valid && !in.oom ? wk_blob_copy(in.p, in.n) : NULL;
    wk_buf_fini(&in);
    json_decref(root);
    if (!blob)
        return valid ? IM_REFUSED_MEMORY : IM_REFUSED_PROFILE_REWRITE;
    wk_blob_unref(call->in);
    call->in = blob;
    return IM_PERMITTED;
}

static void staged_on_verdict(struct wk_offer *o)
{
    const struct wk_node_shard *ns = o->shard->user;
    struct staged_profile *s = o->user;
    enum im_refusal why = ns->offers_stopped ? IM_REFUSED_STOPPING : o->why;

    (void)wk_lane_take(&s->lane);
    if (why == IM_PERMITTED)
        why = staged_rewrite(s, o->payload ? wk_blob_slice(o->payload) : o->shown.payload);
    if (why == IM_PERMITTED)
        wk_call_send(s->api->node->cluster, &s->api->call);
    else
        staged_refuse(s->api, why, o->reason);
    wk_offer_unref(o);
    wk_free(s);
}

static void staged_arrive(struct wk_shard *shard, struct wk_post *p)
{
    struct staged_profile *s = WK_CONTAINER(p, struct staged_profile, post);
    struct wk_buf json = WK_BUF_INIT;
    struct wk_offer *o = NULL;

    wk_buf_printf(&json, "{\"type\":1,\"content\":");
    wk_json_quote(&json, s->change.to.name, WK_JSON_PLAIN);
    wk_buf_printf(&json, ",\"avatar\":");
    wk_json_quote(&json, s->change.to.avatar, WK_JSON_PLAIN);
    wk_buf_printf(&json, ",\"extra\":");
    wk_json_quote(&json, s->change.to.extra, WK_JSON_PLAIN);
    wk_buf_u8(&json, '}');
    const wkim_offer what = { .size = sizeof(what),
                              .kind = WKIM_ADMIT_SEND,
                              .uid = s->change.actor,
                              .channel_type = s->change.key.type,
                              .channel_id = s->change.key.id,
                              .client_msg_no = WK_LIT("____profile"),
                              .payload = wk_buf_slice(&json) };
    const enum im_refusal why =
        json.oom ? IM_REFUSED_MEMORY : wk_lane_offer(&o, &s->lane, shard->user, &what, s->sender);
    wk_buf_fini(&json);
    if (why == IM_PERMITTED) {
        o->done = staged_on_verdict;
        o->user = s;
        return;
    }
    staged_refuse(s->api, why, 0);
    wk_free(s);
}

void wk_api_moderate_profile(struct wk_api_call *a, size_t at)
{
    const wkim_slice in = wk_blob_slice(a->call.in);
    struct im_profile_change change;

    if (im_profile_change_decode(&change, wk_slice(in.p + at, in.n - at)) != WKIM_OK ||
        !change.actor.n || !im_profile_has_text(&change.to) || !wk_stages_enabled(a->node)) {
        wk_call_send(a->node->cluster, &a->call);
        return;
    }
    struct staged_profile *s = wk_malloc(sizeof(*s));
    if (!s) {
        staged_refuse(a, IM_REFUSED_MEMORY, 0);
        return;
    }
    *s = (struct staged_profile){ .post.run = staged_arrive,
                                  .sender = wk_admit_caller(a),
                                  .api = a,
                                  .at = at,
                                  .change = change };
    wk_list_init(&s->lane);
    wk_shard_post(wk_cluster_shard_of(a->node->cluster, a->call.slot), &s->post);
}
