#include "registry/record.h"

#include <stdio.h>
#include <string.h>
#include <wkim/wkim.h>

#include "base/error.h"
#include "node/cluster.h"

#define INCOMPLETE_MS 1000

int wk_record_directory(char out[WK_RECORD_DIRECTORY_BYTES], const wkim_config *config,
                        const char *key)
{
    const char *path = wkim_config_get(config, key);
    size_t n = strlen(path);

    while (n && path[n - 1] == '/')
        n--;
    if (!n || n >= WK_RECORD_DIRECTORY_BYTES)
        return wk_refuse(WKIM_ECONFIG, "%s: must be a path such as /wkim/nodes, at most %d bytes",
                         key, WK_RECORD_DIRECTORY_BYTES - 1);
    memcpy(out, path, n);
    out[n] = '\0';
    return WKIM_OK;
}

/* Without cluster.serverAddr, a node learns its address when it joins. */
static const char *record_address(const wkim_config *config, const struct wk_status *status)
{
    const char *address = wkim_config_get(config, "cluster.serverAddr");
    const char *scheme = strstr(address, "://");
    const struct wk_status_node *self = wk_status_node(status, status->node);

    if (*address)
        return scheme ? scheme + 3 : address;
    return self ? self->member->addresses : "";
}

int wk_record_make(struct wk_registration *out, const struct wk_registry_host *host,
                   const char *directory)
{
    struct wk_status *status;
    const int rc = wk_node_status(host->node, &status);

    if (rc != WKIM_OK)
        return rc;
    const char *address = record_address(host->config, status);
    const int length = (int)strcspn(address, " ");
    json_t *value = json_pack("{sssiss#ss}", "cluster_id", status->cluster_id, "node_id",
                              status->node, "address", address, length, "version", wkim_version());

    *out = (struct wk_registration){ .complete = length && *status->cluster_id };
    if (length)
        (void)snprintf(out->key, sizeof(out->key), "%s/%.*s", directory, length, address);
    const size_t bytes = json_dumpb(value, out->value, sizeof(out->value) - 1, JSON_COMPACT);
    json_decref(value);
    wk_status_free(status);
    return bytes ? WKIM_OK : WKIM_ENOMEM;
}

uint64_t wk_record_renew_ms(const struct wk_registration *record, const wkim_config *config)
{
    return record->complete ? (uint64_t)wkim_config_int(config, "cluster.discovery.ttl") / 3
                            : INCOMPLETE_MS;
}

int wk_record_collect(json_t *addresses, const char *name)
{
    if (!strchr(name, ':') || strchr(name, '/'))
        return WKIM_OK;
    return json_array_append_new(addresses, json_string_nocheck(name)) ? WKIM_ENOMEM : WKIM_OK;
}
