/* A program for 0.4.0 whose handlers run one at a time on a pool of two threads.  Each turn accepts
 * the waiting offers, and then blocks on an enforced edit.  It prints the result of each edit.
 * usage: pool_edits DATA_DIR COMPAT TIMEOUT_MS */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <wkim/wkim.h>

#define THREADS 2
#define TURNS 3

static wkim_node *node;
static wkim_queue *offers, *answers;
static pthread_barrier_t turn_end;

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
    printf("log %d %s %s %s\n", level, room, event, rest);
}

static wkim_reply *answer(int rc)
{
    wkim_reply *r = NULL;

    must(rc);
    must(wkim_queue_next(answers, &r, 60000));
    return r;
}

static void take_turn(void)
{
    const wkim_send send = { .size = sizeof(send),
                             .from_uid = wkim_str("ann"),
                             .channel_id = wkim_str("bob"),
                             .channel_type = WKIM_CHANNEL_PERSON,
                             .payload = wkim_str("helo") };

    for (wkim_reply *r; wkim_queue_next(offers, &r, 0) == WKIM_OK;)
        (void)wkim_admit_accept(r);
    wkim_reply *sent = answer(wkim_message_send(node, &send, answers, 0));

    must(wkim_reply_code(sent));
    const wkim_edit edit = { .size = sizeof(edit),
                             .login_uid = send.from_uid,
                             .channel_id = send.channel_id,
                             .channel_type = send.channel_type,
                             .message_id = wkim_reply_sent(sent)->message_id,
                             .payload = wkim_str("hello"),
                             .enforce = 1 };
    wkim_reply *edited = answer(wkim_message_edit(node, &edit, answers, 0));

    printf("edit %s\n", wkim_reply_code(edited) == WKIM_OK ? "stored" : "failed");
    wkim_reply_free(edited);
    wkim_reply_free(sent);
}

static void *work(void *first_turn)
{
    for (int turn = 0; turn < TURNS; turn++) {
        if (turn % THREADS == *(const int *)first_turn)
            take_turn();
        pthread_barrier_wait(&turn_end);
    }
    return NULL;
}

int main(int argc, char **argv)
{
    wkim_admit_options options = { .size = sizeof(options) };
    int first_turns[THREADS] = { 0, 1 };
    wkim_config *config = NULL;
    pthread_t pool[THREADS];

    if (argc != 4)
        return 2;
    options.timeout_ms = (uint32_t)strtoul(argv[3], NULL, 10);
    must(wkim_config_new(&config));
    must(wkim_config_set(config, "dataDir", argv[1], WKIM_SOURCE_FLAG, NULL));
    must(wkim_config_set(config, "cluster.slotCount", "1", WKIM_SOURCE_FLAG, NULL));
    if (*argv[2])
        must(wkim_config_set(config, "compat", argv[2], WKIM_SOURCE_FLAG, NULL));
    must(wkim_queue_new(&offers));
    must(wkim_queue_new(&answers));
    must(wkim_node_new(&node, config));
    wkim_node_set_log(node, WKIM_LOG_WARN, print_log, NULL);
    must(wkim_node_admit(node, offers, &options));
    must(wkim_node_start(node));
    must(wkim_node_wait_ready(node, 60000));
    must(pthread_barrier_init(&turn_end, NULL, THREADS));
    for (int i = 0; i < THREADS; i++)
        must(pthread_create(&pool[i], NULL, work, &first_turns[i]));
    for (int i = 0; i < THREADS; i++)
        pthread_join(pool[i], NULL);
    wkim_node_free(node);
    wkim_queue_free(answers);
    wkim_queue_free(offers);
    wkim_config_free(config);
    return 0;
}
