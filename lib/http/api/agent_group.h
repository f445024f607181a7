/* What the routes of channels do for an agent group. */
#ifndef WK_HTTP_API_AGENT_GROUP_H
#define WK_HTTP_API_AGENT_GROUP_H

#include "http/api/channel_body.h"

#define WK_MEMBER_SPEC_FIELDS 5
extern const struct wk_field wk_member_spec_fields[WK_MEMBER_SPEC_FIELDS];
struct wk_member_spec {
    wkim_slice uid, actor_kind, wake_mode, role;
    const json_t *read_only;
};
#define WK_AGENT_POLICY_FIELDS 2
extern const struct wk_field wk_agent_policy_fields[WK_AGENT_POLICY_FIELDS];

typedef void (*wk_channel_handler)(struct wk_req *r, struct wk_channel_body *b);
/* Applies a checked body of /channel, /channel/info or /channel/subscriber_add.  If it is not about
 * an agent group, `ordinary` does that instead, with a body that lasts as long as the request. */
void wk_agent_group_dispatch(struct wk_req *r, const struct wk_channel_body *b, bool sets_flags,
                             wk_channel_handler ordinary);

/* Copies a JSON value into the request as text.  False means that the request has been answered. */
bool wk_agent_routing_text(struct wk_req *r, const json_t *routing, wkim_slice *out);

#endif
