/* What the routes of agent groups need from the node.  Call rules: wkim/node.h. */
#ifndef WK_NODE_SERVICE_AGENT_GROUPS_H
#define WK_NODE_SERVICE_AGENT_GROUPS_H
#include <wkim/node.h>

/* A negative value leaves the attribute as it is, which is off for a new member. */
struct wk_agent_member {
    wkim_slice uid;
    int is_agent, is_targeted, is_read_only;
};
struct wk_agent_change {
    wkim_slice channel_id;
    struct wk_agent_member *members; /* The call sorts them. */
    size_t n_members;
    int64_t max_agent_turns, max_hop_depth; /* WK_AGENT_LIMIT_KEPT leaves one as it is. */
    bool replaces;                          /* All other members are removed. */
    bool only_updates;                      /* The group and the members must exist. */
};
#define WK_AGENT_LIMIT_KEPT INT64_MIN

/* WKIM_OK, or wkim_last_error says why the node would refuse the change without asking the group.
 * WKIM_EUNSUPPORTED stands for the feature level, and names the caller's `field`. */
int wk_agent_group_check(wkim_node *n, const struct wk_agent_change *change, const char *field);
/* Whether the node can have agent groups now. */
bool wk_agent_groups_are_on(const wkim_node *n);
/* Makes the channel an agent group if it is none, and changes all or nothing.  A refusal has the
 * code of the HTTP API in wkim_reply_refusal. */
int wk_agent_group_change(wkim_node *n, const struct wk_agent_change *change, wkim_queue *q,
                          uint64_t tag);
/* The policy and a page of the members after this uid, in wkim_reply_json. */
int wk_agent_group_page(wkim_node *n, wkim_slice channel_id, wkim_slice after, uint32_t limit,
                        wkim_queue *q, uint64_t tag);
#endif
