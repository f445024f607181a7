/* `wkim-server upgrade`: raises the feature level of the running server's cluster. */
#include "server.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define POLL_US 100000
#define POLLS 50

static json_int_t upgrade_level(const json_t *object)
{
    return json_integer_value(json_object_get(object, "level"));
}

/* The cluster's level is the highest that any member supports. */
static bool upgrade_is_done(const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        if (upgrade_level(json_array_get(nodes, i)) > upgrade_level(status))
            return false;
    }
    return true;
}

/* A node that was just restarted needs a moment to connect and to report its level. */
static bool upgrade_members_agree(const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);

        if (!json_is_true(json_object_get(node, "linked")) ||
            upgrade_level(node) < WKIM_FEATURE_LEVEL)
            return false;
    }
    return true;
}

/* The status once `condition` holds or the time is up.  NULL: the server does not answer. */
static json_t *upgrade_await(const wkim_config *cfg, bool (*condition)(const json_t *status))
{
    json_t *status;

    for (int i = 0; wk_ask(cfg, "/cluster/status", NULL, &status) == 0; i++) {
        if (i == POLLS || condition(status))
            return status;
        json_decref(status);
        (void)usleep(POLL_US);
    }
    return NULL;
}

/* The release of the server that answered, if it cannot reach this program's level; else NULL. */
static const char *upgrade_older_release(const json_t *status)
{
    const json_t *nodes = json_object_get(status, "nodes");

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        const char *version = json_string_value(json_object_get(node, "app_version"));

        if (!json_equal(json_object_get(node, "id"), json_object_get(status, "node")))
            continue;
        if (version && upgrade_level(node) < WKIM_FEATURE_LEVEL &&
            strcmp(version, wkim_version()) != 0)
            return version;
    }
    return NULL;
}

int wk_upgrade(const wkim_config *cfg)
{
    json_t *status = upgrade_await(cfg, upgrade_members_agree), *answer = NULL;
    int rc = 1;

    if (!status)
        return 2;
    const char *older = upgrade_older_release(status);
    if (older)
        fprintf(stderr,
                "wkim-server: node %lld still runs release %s: restart it with this release\n",
                json_integer_value(json_object_get(status, "node")), older);
    else
        rc = wk_ask(cfg, "/cluster/upgrade", "{}", &answer);
    json_decref(status);
    if (rc != 0)
        return rc < 0 ? 2 : 1;
    json_decref(upgrade_await(cfg, upgrade_is_done));
    printf("the cluster is at feature level %lld\n", upgrade_level(answer));
    json_decref(answer);
    return 0;
}
