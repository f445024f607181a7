#include "node/service/agent_groups.h"
#include <stdio.h>
#include <stdlib.h>
#include <wkim/config.h>
#include "base/level.h"
#include "base/limits.h"
#include "im/agent_requests.h"
#include "node/api/target.h"
#include "node/peers/level.h"

#define TOO_MANY "an agent group has at most 1024 members"
#define OF_SOURCE "agent groups need stored members, but the data source names them here"

static bool agent_has_source(const wkim_node *n)
{
    return n->source && wkim_config_int(n->cfg, "datasource.membersOn");
}

bool wk_agent_groups_are_on(const wkim_node *n)
{
    return wkim_node_level(n) >= WK_LEVEL_10 && !agent_has_source(n);
}

static int agent_compare_members(const void *a, const void *b)
{
    return wk_slice_cmp(((const struct wk_agent_member *)a)->uid,
                        ((const struct wk_agent_member *)b)->uid);
}

static int agent_check_limit(const char *name, int64_t limit)
{
    if (limit == WK_AGENT_LIMIT_KEPT || (limit >= 1 && limit <= IM_TURNS_MAX))
        return WKIM_OK;
    return wk_refuse(WKIM_EINVAL, "agent_group_policy.%s must be from 1 to %d", name, IM_TURNS_MAX);
}

/* A uid may be named again only in the same way. */
static int agent_check_members(const struct wk_agent_change *change)
{
    size_t distinct = 0;

    if (change->n_members)
        qsort(change->members, change->n_members, sizeof(*change->members), agent_compare_members);
    for (size_t i = 0; i < change->n_members; i++) {
        const struct wk_agent_member *m = &change->members[i];
        const int rc = wk_api_check_uid("uid", m->uid);

        if (rc != WKIM_OK || wk_slice_blank(m->uid))
            return wk_refuse(WKIM_EINVAL, "a member's uid must have 1 to %d bytes",
                             WK_UID_BYTES_MAX);
        if (!i || !wk_slice_eq(m->uid, m[-1].uid))
            distinct++;
        else if (m->is_agent != m[-1].is_agent || m->is_targeted != m[-1].is_targeted ||
                 m->is_read_only != m[-1].is_read_only)
            return wk_refuse(WKIM_EINVAL, "%.*s is named twice, with different attributes",
                             (int)(m->uid.n < 100 ? m->uid.n : 100), (const char *)m->uid.p);
    }
    return distinct > IM_AGENT_GROUP_MEMBERS_MAX ? wk_refuse(WKIM_ETOOBIG, TOO_MANY) : WKIM_OK;
}

int wk_agent_group_check(wkim_node *n, const struct wk_agent_change *change, const char *field)
{
    int rc = wk_api_require_level(n, WK_LEVEL_10, field);

    if (rc == WKIM_OK && agent_has_source(n))
        rc = wk_refuse(WKIM_EINVAL, "%s: " OF_SOURCE, field);
    if (rc == WKIM_OK && wkim_channel_name_check(change->channel_id) == WKIM_ID_RESERVED)
        rc = wk_refuse(WKIM_EINVAL, "channel_id names commands, which have no members");
    if (rc == WKIM_OK)
        rc = agent_check_limit("max_consecutive_agent_turns", change->max_agent_turns);
    if (rc == WKIM_OK)
        rc = agent_check_limit("max_hop_depth", change->max_hop_depth);
    return rc == WKIM_OK ? agent_check_members(change) : rc;
}

static void agent_fill(struct wk_api_call *a, struct wkim_reply *r)
{
    const wkim_slice uid = wk_buf_slice(&a->call.out);
    const char *text;

    if (r->code == WKIM_ENOTFOUND && uid.n) {
        r->refusal = "member_not_found";
        text = " is no member of the group";
    } else if (r->code == WKIM_ENOTFOUND) {
        text = "there is no such agent group";
    } else if (r->code == WKIM_ECONFLICT) {
        text = " cannot get another actor_kind: remove the member first";
    } else if (r->code == WKIM_ETOOBIG) {
        text = TOO_MANY;
    } else if (r->code == WKIM_EINVAL) {
        text = "an agent group cannot be large";
    } else if (r->code == WKIM_EUNSUPPORTED) {
        text = OF_SOURCE;
    } else {
        return;
    }
    (void)snprintf(r->text, sizeof(r->text), "%.*s%s", (int)(uid.n < 100 ? uid.n : 100),
                   uid.n ? (const char *)uid.p : "", text);
}

static void agent_set_attribute(struct im_agent_member *m, uint8_t attribute, int value)
{
    if (value >= 0)
        m->given |= attribute;
    if (value > 0)
        m->attributes |= attribute;
}

static uint8_t agent_limit_of(int64_t limit)
{
    return limit == WK_AGENT_LIMIT_KEPT ? 0 : (uint8_t)limit;
}

int wk_agent_group_change(wkim_node *n, const struct wk_agent_change *change, wkim_queue *q,
                          uint64_t tag)
{
    struct wk_api_target t;
    int rc = wk_agent_group_check(n, change, "an agent group");

    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, WKIM_CHANNEL_AGENT_GROUP, change->channel_id, WK_LIT(""));
    if (rc != WKIM_OK)
        return rc;
    struct im_agent_change request = { .key = t.key,
                                       .kind = change->replaces ? IM_AGENTS_SET : IM_AGENTS_ADD,
                                       .quiet = !wkim_config_int(n->cfg, "conversation.on"),
                                       .max_agent_turns = agent_limit_of(change->max_agent_turns),
                                       .max_hop_depth = agent_limit_of(change->max_hop_depth),
                                       .now_ms = wk_clock_wall_ms(n->clock) };
    if (change->only_updates)
        request.kind = IM_AGENTS_UPDATE;
    im_agent_change_encode(&t.request, &request);
    for (size_t i = 0; i < change->n_members; i++) {
        const struct wk_agent_member *given = &change->members[i];
        struct im_agent_member m = { .uid = given->uid };

        if (i && wk_slice_eq(given->uid, given[-1].uid))
            continue;
        agent_set_attribute(&m, WK_MEMBER_AGENT, given->is_agent);
        agent_set_attribute(&m, WK_MEMBER_TARGETED, given->is_targeted);
        agent_set_attribute(&m, WK_MEMBER_READ_ONLY, given->is_read_only);
        im_agent_member_encode(&t.request, &m);
    }
    return wk_api_target_send(&t, IM_AGENTS_CHANGE, WK_REPLY_NONE, agent_fill, q, tag);
}

int wk_agent_group_page(wkim_node *n, wkim_slice channel_id, wkim_slice after, uint32_t limit,
                        wkim_queue *q, uint64_t tag)
{
    struct wk_api_target t;
    int rc = wk_api_require_level(n, WK_LEVEL_10, "an agent group");

    if (rc == WKIM_OK && after.n > WK_UID_BYTES_MAX)
        rc = wk_refuse(WKIM_EINVAL, "the cursor is longer than a uid");
    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, WKIM_CHANNEL_AGENT_GROUP, channel_id, WK_LIT(""));
    if (rc != WKIM_OK)
        return rc;
    im_agent_page_encode(&t.request,
                         &(struct im_agent_page){ .key = t.key, .after = after, .limit = limit });
    return wk_api_target_send(&t, IM_AGENTS_PAGE, WK_REPLY_JSON, agent_fill, q, tag);
}
