/* `wkim-server proceed` and `recover`: each says what it gives up, asks, and then acts. */
#include "server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int proceed_is_confirmed(const char *gives_up, int confirmed)
{
    char line[16];

    printf("%s\n%s", gives_up, confirmed ? "" : "Type yes to proceed: ");
    (void)fflush(stdout);
    if (confirmed || (scanf("%15[^\r\n]", line) == 1 && strcmp(line, "yes") == 0))
        return 1;
    (void)fputs("\nwkim-server: nothing was changed; answer yes, or pass --yes\n", stderr);
    return 0;
}

int wk_proceed(const wkim_config *cfg, int confirmed)
{
    const char *action = "", *gives_up = "";
    char body[80];
    json_t *answer = NULL;
    int rc = wk_ask(cfg, "/cluster/proceed", "{}", &answer);

    if (rc != 0)
        return rc < 0 ? 2 : 1;
    (void)json_unpack(answer, "{s:s, s:s}", "action", &action, "gives_up", &gives_up);
    (void)snprintf(body, sizeof(body), "{\"confirm\":\"%.40s\"}", action);
    confirmed = proceed_is_confirmed(gives_up, confirmed);
    json_decref(answer);
    if (!confirmed)
        return 1;
    rc = wk_ask(cfg, "/cluster/proceed", body, &answer);
    json_decref(answer);
    if (rc != 0)
        return rc < 0 ? 2 : 1;
    puts("the node proceeds: `status` shows when the cluster serves");
    return 0;
}

/* Returns the exit code. */
static int proceed_ask_to_recover(const wkim_config *cfg, const char *nodes, int lossy, int confirm,
                                  json_t **plan)
{
    char body[WK_OPTION_FOLDERS_MAX * 8 + 64];

    (void)snprintf(body, sizeof(body), "{\"nodes\":[%s],\"lossy\":%s,\"confirm\":%s}", nodes,
                   lossy ? "true" : "false", confirm ? "true" : "false");
    const int rc = wk_ask_and_wait(cfg, "/cluster/recover", body, plan);

    return rc < 0 ? 2 : rc;
}

int wk_recover(const wkim_config *cfg, const struct wk_options *o)
{
    char nodes[WK_OPTION_FOLDERS_MAX * 8] = "";
    json_t *plan = NULL;
    size_t i = 0;

    for (size_t n = 0; i < o->n_nodes; i++) {
        const size_t digits = strspn(o->nodes[i], "0123456789");

        if (!digits || digits > 6 || o->nodes[i][digits])
            break;
        n += (size_t)snprintf(nodes + n, sizeof(nodes) - n, "%s%lu", n ? "," : "",
                              strtoul(o->nodes[i], NULL, 10));
    }
    if (!i || i < o->n_nodes) {
        (void)fputs("wkim-server: recover needs the ids of all lost nodes, as in `recover 2 3`\n",
                    stderr);
        return EXIT_USAGE_BAD;
    }
    int code = proceed_ask_to_recover(cfg, nodes, o->lossy, 0, &plan);
    const char *text = json_string_value(json_object_get(plan, "text"));

    if (code == 0 && !proceed_is_confirmed(text ? text : "", o->yes || o->dry_run))
        code = 1;
    json_decref(plan);
    if (code != 0 || o->dry_run)
        return code;
    code = proceed_ask_to_recover(cfg, nodes, o->lossy, 1, &plan);
    json_decref(plan);
    if (code == 0)
        puts("the cluster is recovered: start the lost nodes empty, and watch `status`");
    return code;
}
