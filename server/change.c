/* `wkim-server leave 3` and its like: the cluster changes by itself, this tells how far it is. */
#include "server.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define LOOK_US 500000
#define STAYS_LOOKS 20 /* the node that is asked may hear late of a leave */

struct change {
    enum wk_command command;
    unsigned slot, node, to;
    char said[300]; /* last line of progress */
};

static long long change_number(const json_t *o, const char *name)
{
    return json_integer_value(json_object_get(o, name));
}

static void change_request(const struct change *c, char *path, size_t path_cap, char *body,
                           size_t body_cap)
{
    (void)snprintf(body, body_cap, "{}");
    switch (c->command) {
    case WK_COMMAND_LEAD:
        (void)snprintf(path, path_cap, "/cluster/slots/%u/leader", c->slot);
        (void)snprintf(body, body_cap, "{\"node_id\":%u}", c->node);
        return;
    case WK_COMMAND_MOVE:
        (void)snprintf(path, path_cap, "/cluster/slots/%u/migrate", c->slot);
        (void)snprintf(body, body_cap, "{\"migrate_from\":%u,\"migrate_to\":%u}", c->node, c->to);
        return;
    case WK_COMMAND_STAY:
        (void)snprintf(path, path_cap, "/cluster/nodes/%u/stay", c->node);
        return;
    case WK_COMMAND_DISCARD: (void)snprintf(body, body_cap, "{\"force\":1}"); /* fall through */
    case WK_COMMAND_REMOVE:
        (void)snprintf(path, path_cap, "/cluster/nodes/%u/remove", c->node);
        return;
    default: (void)snprintf(path, path_cap, "/cluster/nodes/%u/leave", c->node);
    }
}

/* What the cluster waits for because of this change; NULL: nothing. */
static const json_t *change_find_wait(const struct change *c, const json_t *all)
{
    const json_t *waits = json_object_get(all, "waits");
    const int of_node = c->command == WK_COMMAND_LEAVE;

    for (size_t i = 0; i < json_array_size(waits); i++) {
        const json_t *wait = json_array_get(waits, i), *slot = json_object_get(wait, "slot");
        const char *key = json_string_value(json_object_get(wait, "key"));
        const int leaves = key && (!strcmp(key, "node_leaving") || !strcmp(key, "node_left"));

        if (of_node ? leaves && change_number(wait, "node") == c->node
                    : slot && json_integer_value(slot) == c->slot)
            return wait;
    }
    return NULL;
}

static int change_is_done(const struct change *c, const json_t *all, const json_t *wait)
{
    const json_t *slot = json_array_get(json_object_get(all, "slots"), c->slot);

    if (c->command == WK_COMMAND_LEAVE)
        return wait && strcmp(json_string_value(json_object_get(wait, "key")), "node_left") == 0;
    if (c->command == WK_COMMAND_LEAD)
        return c->node == 0 || change_number(slot, "leader") == c->node;
    return !wait;
}

static int change_is_not_leaving(const struct change *c, const json_t *all)
{
    const json_t *node;
    size_t i;

    json_array_foreach (json_object_get(all, "nodes"), i, node) {
        const char *state = json_string_value(json_object_get(node, "state"));

        if (change_number(node, "id") == c->node)
            return state && strcmp(state, "active") == 0;
    }
    return 1;
}

static void change_say(struct change *c, const json_t *wait)
{
    const char *text = json_string_value(json_object_get(wait, "text"));

    if (!text || strcmp(text, c->said) == 0)
        return;
    (void)snprintf(c->said, sizeof(c->said), "%s", text);
    printf("%s\n", text);
    (void)fflush(stdout);
}

/* Who ends this command early ends nothing else. */
static int change_follow(struct change *c, const wkim_config *cfg)
{
    json_t *all;
    int done = 0, looks = 0, stays = 0;

    while (!done) {
        (void)usleep(LOOK_US);
        if (wk_ask(cfg, "/cluster/status", NULL, &all) != 0)
            return 2;
        const json_t *wait = change_find_wait(c, all);

        /* The first looks may still show what was before. */
        done = ++looks > 3 && change_is_done(c, all, wait);
        change_say(c, wait);
        stays = c->command == WK_COMMAND_LEAVE && change_is_not_leaving(c, all) ? stays + 1 : 0;
        json_decref(all);
        if (stays == STAYS_LOOKS) {
            fprintf(stderr, "wkim-server: node %u is not leaving any more: it was told to stay or "
                            "was removed, or came back empty\n", (unsigned)c->node);
            return 1;
        }
    }
    return 0;
}

static void change_mention_letters(const struct change *c, const wkim_config *cfg)
{
    if (*wkim_config_get(cfg, "webhook.httpAddr") || *wkim_config_get(cfg, "push.httpAddr") ||
        *wkim_config_get(cfg, "webhook.grpcAddr"))
        printf("remove node %u before you stop it: that confirms its dead letters have moved\n",
               c->node);
}

int wk_change(const wkim_config *cfg, const struct wk_options *o)
{
    struct change c = {.command = o->command, .node = o->numbers[0]};
    char path[80], body[80];
    json_t *answer;

    if (c.command == WK_COMMAND_LEAD || c.command == WK_COMMAND_MOVE) {
        c.slot = o->numbers[0];
        c.node = o->numbers[1];
        c.to = o->numbers[2];
    }
    change_request(&c, path, sizeof(path), body, sizeof(body));
    const int rc = wk_ask(cfg, path, body, &answer);

    json_decref(answer);
    if (rc != 0)
        return rc < 0 ? 2 : 1;
    if (c.command == WK_COMMAND_LEAVE || c.command == WK_COMMAND_LEAD ||
        c.command == WK_COMMAND_MOVE) {
        const int code = change_follow(&c, cfg);

        if (code)
            return code;
    }
    if (c.command == WK_COMMAND_LEAVE)
        change_mention_letters(&c, cfg);
    printf("done\n");
    return 0;
}
