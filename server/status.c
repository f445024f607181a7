/* What the cluster waits for: `wkim-server status` asks the server with this configuration. */
#include "server.h"
#include "replicas.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define WAIT_MAX_S 300 /* of one request */
#define ANSWER_S 15    /* beyond its wait */
#define LATE_S 3       /* for an answer, beyond the time limit */
#define PAUSE_US 250000

/* The server's two answers, and what the library makes of them.  All are owned. */
struct status {
    json_t *all, *health, *answer;
};

static const char *status_text(const json_t *o, const char *name)
{
    const char *text = json_string_value(json_object_get(o, name));

    return text ? text : "";
}

/* What the library makes of the server's answers; owned.  NULL after saying why not. */
static json_t *status_judge(const wkim_config *cfg, const json_t *all, const json_t *health)
{
    char *all_text = json_dumps(all, JSON_COMPACT), *health_text = json_dumps(health, JSON_COMPACT);
    char *text = NULL;
    const int dumped = all_text && (health_text || !health);
    const int rc = dumped ? wkim_status_judge(cfg, all_text, health_text, &text) : WKIM_OK;
    json_t *answer = text ? json_loads(text, 0, NULL) : NULL;

    if (!answer)
        fprintf(stderr, "wkim-server: %s\n",
                rc == WKIM_OK ? wkim_strerror(WKIM_ENOMEM) : wkim_last_error()->text);
    wkim_text_free(text);
    free(health_text);
    free(all_text);
    return answer;
}

/* Returns the exit code. */
static int status_print(const struct status *s, const struct wk_options *o)
{
    const bool settled = json_is_true(json_object_get(s->answer, "settled"));
    const bool may_stop = json_is_true(json_object_get(s->answer, "may_stop"));
    const json_t *waits = json_object_get(s->all, "waits");

    printf("%s", status_text(s->answer, "overview"));
    wk_replicas_print(s->all);
    printf("%s", status_text(s->answer, "findings"));
    if (json_is_false(json_object_get(s->all, "at_rest"))) {
        printf("the cluster is not at rest after %d s, and waits for this:\n", o->wait_timeout_s);
        for (size_t i = 0; i < json_array_size(waits); i++)
            printf("- %s\n", status_text(json_array_get(waits, i), "text"));
        return 1;
    }
    if (o->ok_to_stop && may_stop)
        printf("this node may be stopped\n");
    else if (o->ok_to_stop)
        printf("do not stop this node: %s\n", status_text(s->answer, "reason"));
    else if (settled && json_array_size(json_object_get(s->all, "nodes")) > 1 &&
             json_integer_value(json_object_get(s->health, "groups_needing_node")))
        printf("note: slots stop while this node is down, until they have three replicas\n");
    return o->ok_to_stop ? !may_stop : !settled;
}

static void status_clear(struct status *s)
{
    json_decref(s->answer);
    json_decref(s->health);
    json_decref(s->all);
    *s = (struct status){ 0 };
}

/* Sets *out if the server answers with 200.  Returns the HTTP status, or 0. */
static long status_ask(const wkim_config *cfg, const char *path, struct wk_asked asked,
                       json_t **out)
{
    if (wk_ask_bytes(cfg, path, NULL, &asked) == 0)
        *out = json_loadb(asked.text, asked.n, 0, NULL);
    free(asked.text);
    return asked.status;
}

/* Adds the verdict to s->all.  False after saying why not. */
static bool status_complete(const wkim_config *cfg, long seconds, struct status *s)
{
    (void)status_ask(cfg, "/cluster/health", (struct wk_asked){ .seconds = seconds }, &s->health);
    if (s->health)
        s->answer = status_judge(cfg, s->all, s->health);
    return s->answer != NULL;
}

static long long status_now_ms(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

/* The whole seconds from now until then, but at most `most`. */
static long status_seconds_left(long long until_ms, long most)
{
    const long long left_ms = until_ms - status_now_ms();
    const long long left_s = left_ms > 0 ? (left_ms + 999) / 1000 : 0;

    return left_s < most ? (long)left_s : most;
}

/* How long a request may take that lets the server wait for wait_s. */
static long status_patience_s(long long until_ms, long wait_s)
{
    return LATE_S + status_seconds_left(until_ms, wait_s + ANSWER_S - LATE_S);
}

/* Asks until the answer is yes or the time is over.  A server that is starting or restarting is
 * waited for too.  False after saying why there is no answer. */
static bool status_await(const wkim_config *cfg, const struct wk_options *o, struct status *s)
{
    long long until_ms = status_now_ms() + o->wait_timeout_s * 1000LL;

    for (;; (void)usleep(PAUSE_US)) {
        const long wait_s = status_seconds_left(until_ms, WAIT_MAX_S);
        const struct wk_asked asked = { .seconds = status_patience_s(until_ms, wait_s),
                                        .quiet = wait_s > 0 };
        char path[48];

        status_clear(s);
        (void)snprintf(path, sizeof(path), "/cluster/status?wait=%ld", wait_s);
        const long code = status_ask(cfg, path, asked, &s->all);

        if (!s->all && !wait_s)
            return false;
        if (!code && status_now_ms() >= until_ms + LATE_S * 1000) {
            fprintf(stderr, "wkim-server: no server has answered within %d s\n", o->wait_timeout_s);
            return false;
        }
        if (code >= 400 && code < 500) /* The next request prints the refusal. */
            until_ms = 0;
        if (!s->all)
            continue;
        const bool is_judged = status_complete(cfg, status_patience_s(until_ms, 0), s);
        const bool is_yes =
            json_is_true(json_object_get(s->all, "at_rest")) &&
            json_is_true(json_object_get(s->answer, o->ok_to_stop ? "may_stop" : "settled"));

        if (is_yes || status_now_ms() >= until_ms)
            return is_judged;
    }
}

int wk_status_command(const wkim_config *cfg, const struct wk_options *o)
{
    struct status s = { 0 };
    const bool has_answer = o->wait ? status_await(cfg, o, &s)
                                    : wk_ask(cfg, "/cluster/status", NULL, &s.all) == 0 &&
                                          status_complete(cfg, ANSWER_S, &s);
    const int code = has_answer ? status_print(&s, o) : 2;

    status_clear(&s);
    return code;
}
