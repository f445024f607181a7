/* Keys of the configuration that can change while the node runs. */
#include "node/node.h"
#include "config/config.h"
#include "node/rotation.h"
#include "node/s3_keys.h"

/* A new row: make the member _Atomic, see that its readers bear a change between two reads, and
 * name the key in wkim/node.h. */
static const struct live_key {
    const char *name;
    size_t at;
} live_keys[] = {
    { "connIdleTime", offsetof(struct wk_node_settings, idle_ms) },
    { "messageRetry.interval", offsetof(struct wk_node_settings, retry_ms) },
    { "messageRetry.maxCount", offsetof(struct wk_node_settings, retry_max) },
    { "messageRetry.scanInterval", offsetof(struct wk_node_settings, retry_scan_ms) },
    { "limits.coalesceDelay", offsetof(struct wk_node_settings, coalesce_ms) },
    { "limits.connectRate", offsetof(struct wk_node_settings, connect_rate) },
    { "limits.maxConnectionsPerIp", offsetof(struct wk_node_settings, per_address_max) },
    { "limits.maxPayload", offsetof(struct wk_node_settings, payload_max) },
    { "limits.sendPerSecond", offsetof(struct wk_node_settings, send_rate) },
    { "retention.clockStepDelay", offsetof(struct wk_node_settings, clock_delay_ms) },
};
#define LIVE_KEYS (sizeof(live_keys) / sizeof(live_keys[0]))

static const struct live_key *live_find(const char *key)
{
    const int known = key ? wk_config_find(key, NULL) : -1;

    for (size_t i = 0; known >= 0 && i < LIVE_KEYS; i++) {
        if (strcmp(wk_config_keys[known].name, live_keys[i].name) == 0)
            return &live_keys[i];
    }
    return NULL;
}

static void live_set(struct wkim_node *n, const struct live_key *k, const wkim_config *cfg)
{
    _Atomic uint64_t *member = (void *)((char *)&n->set + k->at);

    atomic_store(member, (uint64_t)wkim_config_int(cfg, k->name));
}

void wk_node_live_read(struct wkim_node *n, const wkim_config *cfg)
{
    for (size_t i = 0; i < LIVE_KEYS; i++)
        live_set(n, &live_keys[i], cfg);
}

int wkim_config_is_live(const char *key)
{
    return live_find(key) || wk_rotation_includes(key) || wk_s3_keys_include(key);
}

int wkim_node_configure(wkim_node *n, const char *key, const char *value)
{
    if (n && n->remote)
        return wk_node_refuse_remote();
    const struct live_key *k = live_find(key);
    wkim_config *parsed = NULL;

    if (!n || !key || !value)
        return wk_refuse(WKIM_EINVAL, "node, key or value is NULL");
    int rc = wkim_config_new(&parsed);
    if (rc == WKIM_OK)
        rc = wkim_config_set(parsed, key, value, WKIM_SOURCE_FLAG, NULL);
    if (rc == WKIM_OK && k)
        live_set(n, k, parsed);
    else if (rc == WKIM_OK && wk_rotation_includes(key))
        rc = wk_rotation_set_key(n, parsed, key);
    else if (rc == WKIM_OK && wk_s3_keys_include(key))
        rc = wk_s3_keys_set(n, parsed, key);
    else if (rc == WKIM_OK)
        rc = wk_refuse(WKIM_EUNSUPPORTED, "%s is read at the start only: restart the node", key);
    wkim_config_free(parsed);
    return rc;
}
