/* `wkim-server replicas COUNT`: changes the replica count and shows the progress. */
#include "replicas.h"
#include "server.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define POLL_US 500000
#define SETTLED_POLLS 4 /* the node hears from the controller once a second */
#define OTHER_POLLS 20  /* and may hear late of the new count */

struct progress {
    unsigned count, settled, other;
    char said[400];
};

static json_int_t replicas_figure(const json_t *status, const char *name)
{
    return json_integer_value(json_object_get(json_object_get(status, "replication"), name));
}

void wk_replicas_print(const json_t *status)
{
    const json_int_t per_slot = replicas_figure(status, "per_slot");
    const json_int_t nodes = replicas_figure(status, "survives_nodes");
    const json_int_t zones = replicas_figure(status, "survives_zones");

    if (!per_slot) /* no cluster yet */
        return;
    printf("%s%lld replica%s per slot; the cluster now survives %lld node failure%s and %lld zone "
           "failure%s%s\n",
           replicas_figure(status, "pending") ? "changing to " : "", per_slot,
           per_slot == 1 ? "" : "s", nodes, nodes == 1 ? "" : "s", zones, zones == 1 ? "" : "s",
           replicas_figure(status, "zones") ? "" : " (cluster.zone is not set)");
}

/* The text of the first wait whose key contains `part`; NULL: there is none. */
static const char *replicas_find_wait(const json_t *status, const char *part)
{
    const json_t *waits = json_object_get(status, "waits");

    for (size_t i = 0; i < json_array_size(waits); i++) {
        const json_t *wait = json_array_get(waits, i);
        const char *key = json_string_value(json_object_get(wait, "key"));

        if (key && strstr(key, part))
            return json_string_value(json_object_get(wait, "text"));
    }
    return NULL;
}

static void replicas_observe(struct progress *p, const json_t *status)
{
    const json_int_t pending = replicas_figure(status, "pending");
    const json_int_t changing = replicas_figure(status, "changing");
    const char *obstacle = replicas_find_wait(status, "_leaderless");
    const bool busy = pending || changing || obstacle || replicas_find_wait(status, "slot_");
    char line[sizeof(p->said)], work[80] = "waiting for the last changes to take effect";

    p->other = replicas_figure(status, "count") == p->count ? 0 : p->other + 1;
    p->settled = busy || p->other ? 0 : p->settled + 1;
    if (!obstacle)
        obstacle = replicas_find_wait(status, "node_");
    if (!obstacle)
        obstacle = replicas_find_wait(status, "slot_copies");
    if (pending)
        (void)snprintf(work, sizeof(work), "%lld %s yet to be added or removed", pending,
                       pending == 1 ? "replica has" : "replicas have");
    else if (changing) /* the controller's group counts too, so this is no number of slots */
        (void)snprintf(work, sizeof(work), "finishing %lld change%s to slots and the controller",
                       changing, changing == 1 ? "" : "s");
    (void)snprintf(line, sizeof(line), "%s%s%s", work, obstacle ? "; " : "",
                   obstacle ? obstacle : "");
    if (!busy || strcmp(line, p->said) == 0)
        return;
    memcpy(p->said, line, sizeof(line));
    printf("%s\n", line);
    (void)fflush(stdout);
}

static int replicas_conclude(const struct progress *p, const json_t *status)
{
    const json_t *warnings = json_object_get(status, "warnings");

    if (p->other) {
        (void)fprintf(stderr, "wkim-server: the replica count was changed to %lld meanwhile\n",
                      replicas_figure(status, "count"));
        return 1;
    }
    wk_replicas_print(status);
    for (size_t i = 0; i < json_array_size(warnings); i++)
        printf("warning: %s\n", json_string_value(json_array_get(warnings, i)));
    if (replicas_figure(status, "per_slot") < p->count)
        printf("the count is set, and takes full effect once %u nodes store data\n", p->count);
    else
        printf("done\n");
    return 0;
}

int wk_replicas(const wkim_config *cfg, unsigned count)
{
    struct progress p = { .count = count };
    json_t *status;
    char body[32];

    (void)snprintf(body, sizeof(body), "{\"count\":%u}", count);
    int rc = wk_ask(cfg, "/cluster/replicas", body, &status);
    if (rc != 0)
        return rc < 0 ? 2 : 1;
    if (count == 1)
        printf("warning: 1 replica removes all redundancy: a stopped node stops its "
               "slots, and a lost disk loses their data\n");
    while (p.settled < SETTLED_POLLS && p.other < OTHER_POLLS) {
        json_decref(status);
        (void)usleep(POLL_US);
        if (wk_ask(cfg, "/cluster/status", NULL, &status) != 0)
            return 2;
        replicas_observe(&p, status);
    }
    rc = replicas_conclude(&p, status);
    json_decref(status);
    return rc;
}
