/* Checks the parts of a bundle's records that belong to agent groups. */
#include "node/api/import.h"
#include <wkim/channel.h>
#include "base/level.h"
#include "im/agent_requests.h"
#include "node/peers/level.h"
#include "proto/routing.h"

bool import_has_attributes(const struct wk_item *item)
{
    return item->agent || item->targeted || item->read_only || item->attr_version > 1;
}

const char *import_judge_agents(const struct wk_item *item)
{
    const bool is_typed = item->channel_type == WKIM_CHANNEL_AGENT_GROUP &&
                          wkim_channel_name_check(item->channel_id) != WKIM_ID_RESERVED;
    const bool has_policy = item->max_agent_turns || item->max_hop_depth || item->policy_version;
    struct wk_buf routing = WK_BUF_INIT;

    if (item->agent_group ? !is_typed || item->large : has_policy)
        return "only an agent_group has a policy; it has channel_type 12, and is not large";
    if (item->max_agent_turns > IM_TURNS_MAX || item->max_hop_depth > IM_TURNS_MAX)
        return "max_agent_turns and max_hop_depth are at most 64";
    if (import_has_attributes(item) && (!is_typed || item->list != WK_LIST_SUBSCRIBER))
        return "only a subscriber of an agent group has attributes";
    const char *problem = item->routing.n ? wk_routing_read_text(&routing, item->routing) : NULL;
    wk_buf_fini(&routing);
    return problem ? "its routing is no valid agent_routing" : NULL;
}

int import_require_agents(const struct importing *i, const struct wk_item *item)
{
    const bool has_any = item->agent_group || import_has_attributes(item) || item->routing.n;

    return has_any && i->node ? wk_api_require_level(i->node, WK_LEVEL_10, "an agent group")
                              : WKIM_OK;
}
