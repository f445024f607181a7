/* Calls with which a plugin finds and reaches its instances on other nodes. */
#include "plugin/internal.h"

#include "node/node.h"

static uint64_t cluster_number(const json_t *object, const char *key)
{
    return (uint64_t)json_integer_value(json_object_get(object, key));
}

/* NULL: the request has failed. */
static json_t *cluster_status(struct plugin_request *r)
{
    char *text = NULL;
    const int rc = wkim_node_cluster(r->host->node, &text);
    json_t *status = rc == WKIM_OK ? json_loads(text, 0, NULL) : NULL;

    wkim_text_free(text);
    if (!status)
        plugin_request_fail(r, wkim_strerror(rc == WKIM_OK ? WKIM_ENOMEM : rc));
    return status;
}

static void cluster_put_node(struct plugin_request *r, const json_t *row)
{
    const wkim_config *cfg = r->host->config;
    const char *address = json_string_value(json_object_get(row, "addresses"));
    const char *api = json_string_value(json_object_get(row, "api"));
    Pdk__ClusterConfig answer = PDK__CLUSTER_CONFIG__INIT;
    Pdk__Node node = PDK__NODE__INIT, *item = &node;
    char *own_api = NULL;

    node.id = cluster_number(row, "id");
    const bool is_self = node.id == r->host->node_id;
    /* A single node publishes no addresses. */
    if (!address || !*address)
        address = is_self ? wkim_config_get(cfg, "cluster.addr") : "";
    if (is_self && (!api || !*api))
        api = own_api = wk_format("http://%s", wkim_config_get(cfg, "httpAddr"));
    if (strstr(address, "://"))
        address = strstr(address, "://") + 3;
    node.cluster_addr = plugin_text(wk_slice(address, strcspn(address, ", ")));
    node.api_server_addr = plugin_text(wk_str(api));
    node.online = is_self || json_is_true(json_object_get(row, "linked"));
    answer.n_nodes = 1;
    answer.nodes = &item;
    plugin_pack(&r->out, &answer.base);
    wk_free(own_api);
}

static void cluster_put_slot(struct plugin_request *r, const json_t *row)
{
    const json_t *replicas = json_object_get(row, "replicas");
    Pdk__ClusterConfig answer = PDK__CLUSTER_CONFIG__INIT;
    Pdk__Slot slot = PDK__SLOT__INIT, *item = &slot;

    slot.id = (uint32_t)cluster_number(row, "id");
    slot.leader = cluster_number(row, "leader");
    slot.term = (uint32_t)cluster_number(row, "term");
    slot.replicas = wk_arena_alloc(&r->arena, (json_array_size(replicas) + 1) * sizeof(uint64_t));
    slot.n_replicas = slot.replicas ? json_array_size(replicas) : 0;
    r->out.oom |= !slot.replicas;
    for (size_t i = 0; i < slot.n_replicas; i++)
        slot.replicas[i] = (uint64_t)json_integer_value(json_array_get(replicas, i));
    answer.n_slots = 1;
    answer.slots = &item;
    plugin_pack(&r->out, &answer.base);
}

void plugin_call_cluster(struct plugin_request *r)
{
    json_t *status = cluster_status(r);
    const json_t *nodes = json_object_get(status, "nodes"),
                 *slots = json_object_get(status, "slots");

    if (!status)
        return;
    for (size_t i = 0; i < json_array_size(nodes); i++)
        cluster_put_node(r, json_array_get(nodes, i));
    for (size_t i = 0; i < json_array_size(slots); i++)
        cluster_put_slot(r, json_array_get(slots, i));
    json_decref(status);
    plugin_request_finish(r, NULL);
}

/* Returns the cause of a failure, or NULL. */
static const char *cluster_group_by_leader(struct plugin_request *r, const json_t *slots)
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
        leaders[i] = cluster_number(json_array_get(slots, slot), "leader");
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
    json_t *status = cluster_status(r);

    if (!status)
        return;
    const char *cause = cluster_group_by_leader(r, json_object_get(status, "slots"));
    json_decref(status);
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
    json_t *status = cluster_status(r);
    const json_t *nodes = json_object_get(status, "nodes");
    bool found = false;

    for (size_t i = 0; i < json_array_size(nodes); i++)
        found |= cluster_number(json_array_get(nodes, i), "id") == node_id;
    if (status && !found)
        plugin_request_fail(r, "node not found");
    json_decref(status);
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
