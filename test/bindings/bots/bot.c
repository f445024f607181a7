/* The bot of ../restarts.py.  One thread answers, and the main thread stops the node. */
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <wkim/wkim.h>

static wkim_node *node;
static wkim_queue *events, *answers;

static void must(int rc)
{
    if (rc == WKIM_OK)
        return;
    (void)fprintf(stderr, "%s: %s\n", wkim_strerror(rc), wkim_last_error()->text);
    _exit(1);
}

static void answer(const wkim_message *m)
{
    wkim_send send = WKIM_INIT(wkim_send);
    char number[24];

    (void)snprintf(number, sizeof(number), "%lld", (long long)m->message_id);
    send.from_uid = wkim_str("robot");
    send.channel_id = m->from_uid;
    send.channel_type = WKIM_CHANNEL_PERSON;
    send.payload = m->payload;
    send.client_msg_no = wkim_str(number);
    usleep(20000);
    for (int stored = 0; stored < 2;) {
        wkim_reply *r = NULL;

        must(wkim_message_send(node, &send, answers, 0));
        must(wkim_queue_next(answers, &r, -1));
        stored += wkim_reply_code(r) == WKIM_OK;
        wkim_reply_free(r);
    }
}

static void *serve(void *unused)
{
    for (wkim_reply *r = NULL; wkim_queue_next(events, &r, -1) == WKIM_OK; wkim_reply_free(r)) {
        const wkim_message *m = wkim_reply_message(r, 0);

        if (m->from_uid.n != 5 || memcmp(m->from_uid.p, "robot", 5) != 0)
            answer(m);
    }
    return unused;
}

int main(int argc, char **argv)
{
    wkim_config *config = NULL;
    pthread_t thread;
    sigset_t term;
    int signal = 0;

    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    must(pthread_sigmask(SIG_BLOCK, &term, NULL));
    must(wkim_config_new(&config));
    must(wkim_config_set(config, "dataDir", argv[1], WKIM_SOURCE_FLAG, NULL));
    for (int i = 3; i < argc; i++) {
        const char *key = strsep(&argv[i], "=");
        must(wkim_config_set(config, key, argv[i], WKIM_SOURCE_FLAG, NULL));
    }
    must(wkim_queue_new(&events));
    must(wkim_queue_new(&answers));
    must(wkim_node_new(&node, config));
    must(wkim_node_events(node, events, 1U << WKIM_EVENT_MESSAGE, 0));
    must(wkim_node_start(node));
    must(wkim_node_wait_ready(node, 60000));
    must(pthread_create(&thread, NULL, serve, NULL));
    must(wkim_node_listen(node, argv[2], NULL, NULL));
    (void)puts("ready");
    (void)fflush(stdout);
    must(sigwait(&term, &signal));
    must(wkim_node_stop(node, 10000));
    wkim_queue_wake(events);
    must(pthread_join(thread, NULL));
    wkim_queue_free(events);
    wkim_queue_free(answers);
    wkim_node_free(node);
    wkim_config_free(config);
    return 0;
}
