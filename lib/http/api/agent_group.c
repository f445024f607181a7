/* Agent groups: members with attributes, the policy, and the two routes of their own. */
#include "http/api/agent_group.h"

#include "base/json.h"
#include "http/answer.h"
#include "http/api/coded.h"
#include "http/route.h"
#include "http/text.h"
#include "node/service/agent_groups.h"

#include <stdio.h>
#include <string.h>
#include <wkim/channel.h>
#include <wkim/update.h>

#define PAGE_DEFAULT 100
#define PAGE_MAX 256
#define UPDATES_MAX 200

#define F(name, kind) WK_FIELD(struct wk_member_spec, name, kind)
/* An update has all of these but the last. */
const struct wk_field wk_member_spec_fields[WK_MEMBER_SPEC_FIELDS] = {
    F(uid, STR), F(actor_kind, STR), F(wake_mode, STR), F(read_only, BOOL), F(role, STR),
};
#undef F
const struct wk_field wk_agent_policy_fields[WK_AGENT_POLICY_FIELDS] = {
    WK_FIELD(struct wk_agent_policy, max_consecutive_agent_turns, I64),
    WK_FIELD(struct wk_agent_policy, max_hop_depth, I64),
};

struct attributes_body {
    wkim_slice channel_id;
    struct wk_objects updates;
    uint8_t channel_type;
};
static const struct wk_field attributes_fields[] = {
    WK_FIELD(struct attributes_body, channel_id, STR),
    WK_FIELD(struct attributes_body, channel_type, U8),
    { "updates", WK_FIELD_OBJECTS, offsetof(struct attributes_body, updates), wk_member_spec_fields,
      WK_MEMBER_SPEC_FIELDS - 1, sizeof(struct wk_member_spec), 0 },
};
WK_BODY(member_attributes, "memberAttributesReq", attributes_fields);

/* ---- answers --------------------------------------------------------------------------------- */

static void agent_refuse(struct wk_req *r, int rc, const char *refusal, const char *text)
{
    static const struct wk_error_row errors[] = {
        { WKIM_EINVAL, 400, "invalid_request" },
        { WKIM_EUNSUPPORTED, 400, "invalid_request" },
        { WKIM_ENOTFOUND, 404, "not_found" },
        { WKIM_ECONFLICT, 409, "actor_kind_immutable" },
        { WKIM_ETOOBIG, 422, "member_limit_exceeded" },
        { WKIM_OK, 503, "unavailable" },
    };

    wk_refuse_by(r, errors, rc, refusal, text);
}

/* For the result of a check or of the start of a call.  False means that it has been answered. */
static bool agent_goes_on(struct wk_req *r, int rc)
{
    if (rc == WKIM_EUNSUPPORTED)
        wk_coded_refuse_level(r);
    else if (rc != WKIM_OK)
        agent_refuse(r, rc, NULL, wkim_last_error()->text);
    return rc == WKIM_OK;
}

static void agent_on_answer(struct wk_http_call *c, const wkim_reply *reply)
{
    const int rc = wkim_reply_code(reply);
    const wkim_slice page = wkim_reply_json(reply);
    struct wk_jsonbuf b;

    if (rc != WKIM_OK) {
        agent_refuse(c->req, rc, wkim_reply_refusal(reply), wkim_reply_error(reply));
    } else if (!page.n) {
        wk_answer_ok(c->req);
    } else {
        wk_jsonbuf_init(&b);
        wk_jsonbuf_raw(&b, (const char *)page.p, page.n);
        wk_answer_json(c->req, &b);
    }
}

static void agent_send_change(struct wk_req *r, const struct wk_agent_change *change)
{
    const int rc =
        wk_agent_group_change(wk_req_node(r), change, wk_req_queue(r), WKIM_TAG(&r->call));

    (void)agent_goes_on(r, wk_req_try(&r->call, agent_on_answer, rc));
}

static bool agent_require_type(struct wk_req *r, uint8_t channel_type, const char *what)
{
    char text[100];

    (void)snprintf(text, sizeof(text), "%s is only for channel_type 12", what);
    return wk_coded_require(r, channel_type == WKIM_CHANNEL_AGENT_GROUP, text);
}

/* ---- members --------------------------------------------------------------------------------- */

/* Sets *out if the word is one of the two.  An empty word leaves it. */
static bool agent_read_word(wkim_slice word, const char *no, const char *yes, int *out)
{
    const bool is_known = wk_text_equal(word, no) || wk_text_equal(word, yes);

    if (is_known)
        *out = wk_text_equal(word, yes);
    return is_known || !word.n;
}

/* Overrides the attributes that the spec names.  It returns NULL, or what is wrong. */
static const char *agent_read_attributes(const struct wk_member_spec *s, struct wk_agent_member *m)
{
    m->uid = s->uid;
    if (s->read_only)
        m->is_read_only = json_is_true(s->read_only);
    if (!agent_read_word(s->actor_kind, "human", "agent", &m->is_agent))
        return "actor_kind must be human or agent";
    if (!agent_read_word(s->wake_mode, "always", "targeted", &m->is_targeted))
        return "wake_mode must be always or targeted";
    return NULL;
}

static const char *agent_read_spec(const struct wk_member_spec *s, struct wk_agent_member *m)
{
    static const struct {
        const char *name;
        struct wk_agent_member preset;
    } roles[] = {
        { "", { .is_agent = 0 } },
        { "human", { .is_agent = 0 } },
        { "observer", { .is_read_only = 1 } },
        { "coordinator", { .is_agent = 1 } },
        { "agent", { .is_agent = 1, .is_targeted = 1 } },
    };

    for (size_t i = 0; i < WK_COUNT(roles); i++) {
        if (wk_text_equal(s->role, roles[i].name)) {
            *m = roles[i].preset;
            return agent_read_attributes(s, m);
        }
    }
    return "role must be human, observer, coordinator or agent";
}

/* The members of both lists.  Plain subscribers are humans. */
static const char *agent_read_members(const struct wk_channel_body *b,
                                      struct wk_agent_change *change)
{
    const struct wk_member_spec *specs = b->member_specs.p;

    for (size_t i = 0; i < b->member_specs.n; i++) {
        const char *problem = agent_read_spec(&specs[i], &change->members[change->n_members++]);

        if (problem)
            return problem;
    }
    for (size_t i = 0; i < b->subscribers.n; i++)
        change->members[change->n_members++] =
            (struct wk_agent_member){ .uid = b->subscribers.p[i] };
    return NULL;
}

/* The change has passed its check, so it has few different uids, and they are sorted. */
static bool agent_names_in_both_lists(const struct wk_channel_body *b,
                                      const struct wk_agent_change *change)
{
    const struct wk_member_spec *specs = b->member_specs.p;

    for (size_t i = 1; b->subscribers.n && i < change->n_members; i++) {
        const wkim_slice uid = change->members[i].uid;
        const bool is_second = wk_text_same(uid, change->members[i - 1].uid) &&
                               (i == 1 || !wk_text_same(uid, change->members[i - 2].uid));
        bool is_spec = false, is_plain = false;

        for (size_t k = 0; is_second && !is_spec && k < b->member_specs.n; k++)
            is_spec = wk_text_same(uid, specs[k].uid);
        for (size_t k = 0; is_spec && !is_plain && k < b->subscribers.n; k++)
            is_plain = wk_text_same(uid, b->subscribers.p[k]);
        if (is_plain)
            return true;
    }
    return false;
}

/* ---- the routes of channels ------------------------------------------------------------------ */

struct request {
    struct wk_channel_body body;
    struct wk_agent_change change;
    wk_channel_handler ordinary;
    bool sets_flags;
};

static void agent_on_flags_set(struct wk_http_call *c, const wkim_reply *reply)
{
    const struct request *q = c->req->state;

    if (wkim_reply_code(reply) == WKIM_OK)
        agent_send_change(c->req, &q->change);
    else
        wk_answer_then_ok(c, reply);
}

static int64_t agent_limit(const json_t *policy, const char *name, int64_t value)
{
    return wk_decode_member(policy, name) ? value : WK_AGENT_LIMIT_KEPT;
}

/* Whatever can be refused without the group is refused before its flags are written. */
static void agent_apply(struct wk_req *r, struct request *q, const char *field)
{
    const struct wk_channel_body *b = &q->body;
    const json_t *policy = wk_decode_member(r->root, "agent_group_policy");
    const size_t n = b->subscribers.n + b->member_specs.n;

    q->change = (struct wk_agent_change){
        .channel_id = b->channel_id,
        .members = wk_req_alloc(r, (n + 1) * sizeof(*q->change.members)),
        .max_agent_turns = agent_limit(policy, "max_consecutive_agent_turns",
                                       b->agent_group_policy.max_consecutive_agent_turns),
        .max_hop_depth = agent_limit(policy, "max_hop_depth", b->agent_group_policy.max_hop_depth),
        .replaces = b->reset == 1,
    };
    if (!q->change.members) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    const char *problem =
        b->large == 1 ? "an agent group cannot be large" : agent_read_members(b, &q->change);

    if (!wk_coded_require(r, !problem, problem) ||
        !agent_goes_on(r, wk_agent_group_check(wk_req_node(r), &q->change, field)) ||
        !wk_coded_require(r, !agent_names_in_both_lists(b, &q->change),
                          "a uid is in both subscribers and member_specs"))
        return;
    if (q->sets_flags)
        wk_req_call(&r->call, agent_on_flags_set, wk_channel_body_set(r, b, r->root, &r->call));
    else
        agent_send_change(r, &q->change);
}

/* To WuKongIM's programs, every channel of this type is an agent group.  One that exists keeps its
 * rules, though. */
static void agent_on_channel(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_req *r = c->req;
    struct request *q = r->state;
    const int rc = wkim_reply_code(reply);
    const uint32_t flags = rc == WKIM_OK ? wkim_reply_channel_info(reply)->flags : 0;
    const bool is_one =
        flags & WKIM_CHANNEL_FLAG_AGENT_GROUP && !(flags & WKIM_CHANNEL_FLAG_DISBAND);
    const bool becomes_one = rc == WKIM_ENOTFOUND && wk_req_options(r)->preset[WK_PRESET_WUKONGIM3];

    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        wk_answer_then_ok(c, reply);
    else if (is_one || becomes_one)
        agent_apply(r, q, "an agent group");
    else
        q->ordinary(r, &q->body);
}

/* The field by which the request asks for an agent group, or NULL. */
static const char *agent_field_of(const struct wk_req *r, const struct wk_channel_body *b)
{
    const struct wk_body *body = r->route->body;

    if (b->member_specs.n)
        return "member_specs";
    if (wk_field_find(body->fields, body->n, "agent_group_policy") &&
        json_object_size(wk_decode_member(r->root, "agent_group_policy")))
        return "agent_group_policy";
    return NULL;
}

void wk_agent_group_dispatch(struct wk_req *r, const struct wk_channel_body *b, bool sets_flags,
                             wk_channel_handler ordinary)
{
    struct request *q = r->state = wk_req_alloc(r, sizeof(*q));
    const char *field = agent_field_of(r, b);

    if (!q) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    *q = (struct request){ .body = *b, .ordinary = ordinary, .sets_flags = sets_flags };
    if (field) {
        if (agent_require_type(r, b->channel_type, field))
            agent_apply(r, q, field);
    } else if (b->channel_type == WKIM_CHANNEL_AGENT_GROUP &&
               wk_agent_groups_are_on(wk_req_node(r))) {
        wk_req_call(&r->call, agent_on_channel,
                    wkim_channel_get(wk_req_node(r), b->channel_id, b->channel_type,
                                     wk_req_queue(r), WKIM_TAG(&r->call)));
    } else {
        ordinary(r, &q->body);
    }
}

/* ---- their own routes ------------------------------------------------------------------------ */

void wk_api_agent_members(struct wk_req *r)
{
    const int64_t limit = wk_req_query_i64(r, "limit");
    const wkim_slice cursor = wk_req_query(r, "cursor");

    if (!agent_require_type(r, wk_req_query_u8(r, "channel_type"), "this route") ||
        !wk_coded_require(r, limit >= 0 && limit <= PAGE_MAX, "limit must be from 1 to 256"))
        return;
    const int rc = wk_agent_group_page(wk_req_node(r), wk_req_query(r, "channel_id"),
                                       cursor.n ? cursor : wk_req_query(r, "after_uid"),
                                       limit ? (uint32_t)limit : PAGE_DEFAULT, wk_req_queue(r),
                                       WKIM_TAG(&r->call));

    (void)agent_goes_on(r, wk_req_try(&r->call, agent_on_answer, rc));
}

void wk_api_member_attributes(struct wk_req *r)
{
    struct wk_agent_member members[UPDATES_MAX];
    struct attributes_body b = { 0 };

    if (wk_decode_object(r, &wk_body_member_attributes, &b) != WKIM_OK ||
        !agent_require_type(r, b.channel_type, "this route") ||
        !wk_coded_require(r, b.updates.n <= UPDATES_MAX, "updates has at most 200 items"))
        return;
    const struct wk_member_spec *updates = b.updates.p;

    for (size_t i = 0; i < b.updates.n; i++) {
        const struct wk_member_spec *u = &updates[i];

        members[i] =
            (struct wk_agent_member){ .is_agent = -1, .is_targeted = -1, .is_read_only = -1 };
        const char *problem = agent_read_attributes(u, &members[i]);

        if (!problem && !u->actor_kind.n && !u->wake_mode.n && !u->read_only)
            problem = "each of updates needs wake_mode or read_only";
        if (!wk_coded_require(r, !problem, problem))
            return;
    }
    agent_send_change(r, &(struct wk_agent_change){ .channel_id = b.channel_id,
                                                    .members = members,
                                                    .n_members = b.updates.n,
                                                    .max_agent_turns = WK_AGENT_LIMIT_KEPT,
                                                    .max_hop_depth = WK_AGENT_LIMIT_KEPT,
                                                    .only_updates = true });
}

bool wk_agent_routing_text(struct wk_req *r, const json_t *routing, wkim_slice *out)
{
    struct wk_buf text = WK_BUF_INIT;

    wk_json_dump(&text, routing, 0);
    void *copy = text.oom ? NULL : wk_req_alloc(r, text.n);

    if (copy)
        *out = wk_slice(memcpy(copy, text.p, text.n), text.n);
    else
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    wk_buf_fini(&text);
    return copy != NULL;
}
