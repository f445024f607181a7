/* Sends through the C API, which the bindings are compared with.  Usage and rules: README. */
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <wkim/wkim.h>

enum { WINDOW = 4096, TURN = 512, PEOPLE = 100 };

static double seconds(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static int fail(const char *what)
{
    fprintf(stderr, "%s: %s\n", what, wkim_last_error()->text);
    return 1;
}

static int send_all(wkim_node *node, wkim_queue *queue, bool batch, long total)
{
    static char names[PEOPLE][16];
    static wkim_send sends[TURN + PEOPLE];
    wkim_reply *replies[TURN];

    for (int i = 0; i < TURN + PEOPLE; i++) {
        snprintf(names[i % PEOPLE], sizeof(names[0]), "bob%d", i % PEOPLE);
        sends[i] = WKIM_INIT(wkim_send);
        sends[i].from_uid = wkim_str("alice");
        sends[i].channel_id = wkim_str(names[i % PEOPLE]);
        sends[i].payload = wkim_str("{\"type\":1,\"content\":\"hello\"}");
    }
    for (long sent = 0, answered = 0; answered < total;) {
        const wkim_send *next = &sends[sent % PEOPLE];
        const long room = (total < answered + WINDOW ? total : answered + WINDOW) - sent;
        const long count = room < TURN ? room : TURN;
        if (batch && wkim_message_send_many(node, next, (size_t)count, queue, 0) != count)
            return fail("batch");
        for (long i = 0; !batch && i < count; i++)
            if (wkim_message_send(node, &next[i], queue, 0) != WKIM_OK)
                return fail("send");
        sent += count;
        const wkim_ssize taken = wkim_queue_take(queue, replies, TURN, count ? 0 : -1);
        for (long i = 0; i < taken; i++, answered++) {
            wkim_reply *reply = replies[i];
            if (wkim_reply_code(reply) != WKIM_OK || wkim_reply_sent(reply)->message_seq == 0)
                return fprintf(stderr, "not stored: %s\n", wkim_reply_error(reply)), 1;
            wkim_reply_free(reply);
        }
    }
    return 0;
}

int main(int argc, char **argv)
{
    wkim_config *config;
    wkim_node *node;
    wkim_queue *queue;

    if (argc != 4)
        return fprintf(stderr, "usage: %s DATA_DIR single|batch CALLS\n", argv[0]), 2;
    if (wkim_config_new(&config) ||
        wkim_config_set(config, "dataDir", argv[1], WKIM_SOURCE_FLAG, NULL) ||
        wkim_node_new(&node, config) || wkim_node_start(node) ||
        wkim_node_wait_ready(node, 60000) || wkim_queue_new(&queue))
        return fail("start");
    const double begin = seconds();
    const int rc = send_all(node, queue, !strcmp(argv[2], "batch"), strtol(argv[3], NULL, 10));
    printf("%f\n", seconds() - begin);
    wkim_node_stop(node, 10000);
    wkim_queue_free(queue);
    wkim_node_free(node);
    wkim_config_free(config);
    return rc;
}
