/* Calls with which a plugin finds and reaches its instances on other nodes. */
#include "plugin/internal.h"

#include "node/cluster.h"
#include "node/node.h"

/* NULL: the request has failed. */
static struct wk_status *cluster_status(struct plugin_request *r)
{
    struct wk_status *status;
    const int rc = wk_node_status(r->host->node, &status);

    if (!status)
        plugin_request_fail(r, wkim_strerror(rc));
    return status;
}

static void cluster_put_node(struct plugin_request *r, const struct wk_status_node *row)
{
    const wkim_config *cfg = r->host->config;
    const char *address = row->member->addresses, *api = row->member->api;
    Pdk__ClusterConfig answer = PDK__CLUSTER_CONFIG__INIT;
    Pdk__Node node = PDK__NODE__INIT, *item = &node;
    char *own_api = NULL;

    node.id = row->id;
    const bool is_self = node.id == r->host->node_id;
    /* A single node publishes no addresses. */
    if (!*address)
        address = is_self ? wkim_config_get(cfg, "cluster.addr") : "";
    if (is_self && !*api)
        api = own_api = wk_format("http://%s", wkim_config_get(cfg, "httpAddr"));
    if (strstr(address, "://"))
        address = strstr(address, "://") + 3;
    node.cluster_addr = plugin_text(wk_slice(address, strcspn(address, ", ")));
    node.api_server_addr = plugin_text(wk_str(api));
    node.online = row->linked;
    answer.n_nodes = 1;
    answer.nodes = &item;
    plugin_pack(&r->out, &answer.base);
    wk_free(own_api);
}

static void cluster_put_slot(struct plugin_request *r, const struct wk_status_slot *row)
{
    uint64_t replicas[WK_MEMBERS_REPLICAS_MAX];
    Pdk__ClusterConfig answer = PDK__CLUSTER_CONFIG__INIT;
    Pdk__Slot slot = PDK__SLOT__INIT, *item = &slot;

    slot.id = row->id;
    slot.leader = row->leader;
    slot.term = (uint32_t)row->term;
    slot.replicas = replicas;
    slot.n_replicas = row->place->n_wanted;
    for (size_t i = 0; i < slot.n_replicas; i++)
        slot.replicas[i] = row->place->wanted[i];
    answer.n_slots = 1;
    answer.slots = &item;
    plugin_pack(&r->out, &answer.base);
}

void plugin_call_cluster(struct plugin_request *r)
{
    struct wk_status *status = cluster_status(r);

    if (!status)
        return;
    for (size_t i = 0; i < status->n_nodes; i++)
        cluster_put_node(r, &status->nodes[i]);
    for (size_t i = 0; i < status->n_slots; i++)
        cluster_put_slot(r, &status->slots[i]);
    wk_status_free(status);
    plugin_request_finish(r, NULL);
}

/* Returns the cause of a failure, or NULL. */
static const char *cluster_group_by_leader(struct plugin_request *r, const struct wk_status *status)
{
    const Pdk__Channels *in = r->in;
    Pdk__NodeChannelsBatch answer = PDK__NODE_CHANNELS_BATCH__INIT;
    Pdk__NodeChannels group = PDK__NODE_CHANNELS__INIT, *item = &group;
    const size_t count = in->n_channels;

    if (!count)
        return "channels is empty";
    uint64_t *leaders = wk_arena_alloc(&r->arena, count * sizeof(*leaders));
    group.channels = (Pdk__Channel **)wk_arena_alloc(&r->arena, count * sizeof(Pdk__Channel *));
    if (!leaders || !group.channels)
        return "out of memory";
    for (size_t i = 0; i < count; i++) {
        const Pdk__Channel *channel = in->channels[i];
        struct wk_buf key = WK_BUF_INIT;
        uint32_t slot;

        if (!channel->channel_id.len)
            return "channelId is empty";
        const int rc = wk_api_put_channel(r->host->node, &key, (uint8_t)channel->channel_type,
                                          plugin_slice(channel->channel_id), WK_LIT(""), &slot);
        wk_buf_fini(&key);
        if (rc != WKIM_OK)
            return wkim_last_error()->text;
        leaders[i] = slot < status->n_slots ? status->slots[slot].leader : 0;
        if (!leaders[i])
            return "a channel has no leader: try again";
    }
    answer.n_items = 1;
    answer.items = &item;
    for (size_t first = 0; first < count; first++) {
        group.node_id = leaders[first];
        group.n_channels = 0;
        for (size_t i = first; group.node_id && i < count; i++) {
            if (leaders[i] == group.node_id) {
                group.channels[group.n_channels++] = in->channels[i];
                leaders[i] = 0;
            }
        }
        if (group.n_channels)
            plugin_pack(&r->out, &answer.base);
    }
    return NULL;
}

void plugin_call_leaders(struct plugin_request *r)
{
    struct wk_status *status = cluster_status(r);

    if (!status)
        return;
    const char *cause = cluster_group_by_leader(r, status);
    wk_status_free(status);
    if (cause)
        plugin_request_fail(r, cause);
    else
        plugin_request_finish(r, NULL);
}

static void cluster_on_forwarded(struct plugin_request *r, const wkim_reply *reply)
{
    wkim_slice out;
    const int code = wk_plugins_result(reply, &out);

    plugin_request_end(r, code == WKIM_OK ? PLUGIN_OK : PLUGIN_ERROR, out);
}

/* False: the request has failed. */
static bool cluster_require_member(struct plugin_request *r, uint64_t node_id)
{
    struct wk_status *status = cluster_status(r);
    const bool found = status && wk_status_node(status, node_id);

    if (status && !found)
        plugin_request_fail(r, "node not found");
    wk_status_free(status);
    return found;
}

void plugin_call_forward(struct plugin_request *r)
{
    const Pdk__ForwardHttpReq *in = r->in;
    const uint64_t node_id = in->to_node_id > 0 ? (uint64_t)in->to_node_id : 0;
    const wkim_slice no = in->plugin_no.len ? plugin_slice(in->plugin_no) : wk_str(r->conn->no);
    struct wk_buf request = WK_BUF_INIT;

    if (!in->request) {
        plugin_request_fail(r, "request is empty");
        return;
    }
    if (node_id && !cluster_require_member(r, node_id))
        return;
    plugin_pack(&request, &in->request->base);
    const int rc =
        request.oom ? WKIM_ENOMEM
                    : wk_plugins_call(r->host, node_id, WK_PLUGINS_ROUTE, no,
                                      wk_buf_slice(&request), r->host->queue, WKIM_TAG(&r->wait));
    wk_buf_fini(&request);
    plugin_request_await(r, rc, cluster_on_forwarded);
}
