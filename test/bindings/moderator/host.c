/* The C host of ../admission.py.  usage: host TAKER OWN_CALLS[:DEFAULTS] WAY... */
#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <wkim/wkim.h>

static wkim_node *node;
static wkim_queue *offers;
static wkim_slice team;
static const char *taker;

static bool is(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static void must(int rc)
{
    if (rc != WKIM_OK) {
        fprintf(stderr, "%s: %s\n", wkim_strerror(rc), wkim_last_error()->text);
        exit(1);
    }
}

static void print_log(void *user, int level, const char *room, const char *event, const char *rest)
{
    (void)user;
    fprintf(stderr, "%d %s %s %s\n", level, room, event, rest);
}

static void judge(wkim_reply *r)
{
    const wkim_offer *o = wkim_reply_offer(r);
    const wkim_slice text = o->kind == WKIM_ADMIT_LOGIN ? o->token : o->payload;

    must(memmem(text.p, text.n, "casino", 6) ? wkim_admit_refuse(r, 200) : wkim_admit_accept(r));
}

static void take_offers(void)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

    pthread_mutex_lock(&lock);
    for (wkim_reply *r; wkim_queue_next(offers, &r, 0) == WKIM_OK;)
        judge(r);
    pthread_mutex_unlock(&lock);
}

static void *serve(void *started)
{
    take_offers();
    if (started)
        pthread_barrier_wait(started);
    while (poll(&(struct pollfd){ wkim_queue_fd(offers), POLLIN, 0 }, 1, -1) >= 0) {
        usleep(10000); /* a busy worker, which the waiting thread must not get ahead of */
        take_offers();
    }
    return NULL;
}

static wkim_reply *answer(int rc, wkim_queue *q, bool polls)
{
    must(rc);
    for (wkim_reply *r;;) {
        if (polls) {
            poll(&(struct pollfd){ wkim_queue_fd(q), POLLIN, 0 }, 1, 5);
            if (is(taker, "caller"))
                take_offers();
        }
        if (wkim_queue_next(q, &r, polls ? 0 : -1) != WKIM_OK)
            continue;
        if (wkim_reply_kind(r) != WKIM_EVENT_ADMIT)
            return r;
        judge(r);
    }
}

static int create_group(wkim_slice name, wkim_queue *q)
{
    const wkim_group_request g = {
        .size = sizeof(g), .action = WKIM_GROUP_CREATE, .login_uid = wkim_str("ann"), .name = name
    };

    return wkim_group_change(node, &g, q, 0);
}

static int begin(const char *kind, wkim_slice text, wkim_queue *q)
{
    const wkim_slice ann = wkim_str("ann"), bob = wkim_str("bob");
    const wkim_profile user = { .size = sizeof(user), .uid = ann, .name = text };
    const wkim_profile group = {
        .size = sizeof(group), .channel_id = team, .channel_type = 2, .name = text
    };
    wkim_send s = { .size = sizeof(s), .from_uid = ann, .channel_id = bob, .payload = text };
    wkim_edit e = { .size = sizeof(e), .login_uid = ann, .channel_id = bob, .payload = text };

    if (is(kind, "create"))
        return create_group(text, q);
    if (is(kind, "profile") || is(kind, "rename"))
        return wkim_profile_set(node, ann, is(kind, "profile") ? &user : &group, WKIM_PROFILE_NAME,
                                q, 0);
    s.enforce = is(kind, "send");
    const int rc = wkim_message_send(node, &s, q, 0);
    if (s.enforce)
        return rc;
    wkim_reply *sent = answer(rc, q, false);
    e.message_id = wkim_reply_sent(sent)->message_id;
    e.channel_type = WKIM_CHANNEL_PERSON;
    e.enforce = 1;
    wkim_reply_free(sent);
    return wkim_message_edit(node, &e, q, 0);
}

static void run(const char *way, wkim_queue *q)
{
    static const char *const kinds[] = { "send", "edit", "profile", "create", "rename" };

    for (int i = 0; i < 10; i++) {
        const char *kind = kinds[i / 2], *text = i % 2 ? "casino" : "fine";
        if (is(taker, "both"))
            take_offers();
        wkim_reply *r = answer(begin(kind, wkim_str(text), q), q, is(way, "poll"));
        printf("%s %s %s %d\n", way, kind, text,
               wkim_reply_code(r) == WKIM_OK ? 0 : wkim_reply_reason(r));
        wkim_reply_free(r);
    }
}

int main(int argc, char **argv)
{
    wkim_admit_options options = { .size = sizeof(options), .timeout_ms = 30000 };
    wkim_config *config = NULL;
    wkim_queue *q = NULL;
    pthread_barrier_t started;
    pthread_t other;

    taker = argv[1];
    options.own_calls = strtoul(argv[2], NULL, 10);
    options.on_offer = is(taker, "callback") ? judge : NULL;
    must(wkim_config_new(&config));
    must(wkim_config_set(config, "dataDir", "data", WKIM_SOURCE_FLAG, NULL));
    must(wkim_config_set(config, "cluster.slotCount", "2", WKIM_SOURCE_FLAG, NULL));
    must(wkim_config_set(config, "tokenAuthOn", "false", WKIM_SOURCE_FLAG, NULL));
    must(wkim_queue_new(&q));
    must(wkim_queue_new(&offers));
    must(wkim_node_new(&node, config));
    wkim_node_set_log(node, WKIM_LOG_WARN, print_log, NULL);
    must(wkim_node_admit(node, options.on_offer ? NULL : offers, &options));
    must(wkim_node_start(node));
    must(wkim_node_wait_ready(node, 60000));
    must(wkim_node_listen(node, "127.0.0.1:7100", NULL, NULL));
    if (is(taker, "thread") || is(taker, "both")) {
        pthread_barrier_init(&started, NULL, 2);
        must(pthread_create(&other, NULL, serve, &started));
        pthread_barrier_wait(&started);
    }
    team = wkim_reply_group_result(answer(create_group(wkim_str("team"), q), q, true))->channel_id;
    for (int i = 3; i < argc; i++)
        run(argv[i], is(argv[i], "one-queue") ? offers : q);
    puts("serving");
    fflush(stdout);
    serve(NULL);
    return 1;
}
