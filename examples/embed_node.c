/* A node inside your program: start it, publish from inside, receive events through the queue.
 *   cc embed_node.c $(pkg-config --cflags --libs wkim) && ./a.out DATA_DIR */
#include <poll.h>
#include <stdio.h>
#include <wkim/wkim.h>

/* Wait for the answer to one call; events that come meanwhile are printed. */
static int wait_call(wkim_queue *q)
{
    wkim_reply *r;
    struct pollfd fd = {wkim_queue_fd(q), POLLIN, 0};

    for (int calls = 0, events = 0; calls < 1 || events < 1;) {
        if (wkim_queue_next(q, &r, 0) != WKIM_OK) {
            if (poll(&fd, 1, 10000) <= 0) /* your loop would watch the descriptor */
                return WKIM_ETIMEOUT;
            continue;
        }
        int code = wkim_reply_code(r);
        if (wkim_reply_kind(r) == WKIM_REPLY_CALL) {
            const wkim_sent *sent = wkim_reply_sent(r);
            calls++;
            printf("sent: code %d, message_id %lld, message_seq %llu\n", code,
                   (long long)sent->message_id, (unsigned long long)sent->message_seq);
        } else {
            const wkim_message *m = wkim_reply_message(r, 0);
            events++;
            printf("event: stored \"%.*s\" from %.*s\n", (int)m->payload.n,
                   (const char *)m->payload.p, (int)m->from_uid.n, (const char *)m->from_uid.p);
        }
        wkim_reply_free(r);
        if (code != WKIM_OK)
            return code;
    }
    return WKIM_OK;
}

int main(int argc, char **argv)
{
    wkim_config *cfg = NULL;
    wkim_node *node = NULL;
    wkim_queue *queue = NULL;

    if (argc != 2)
        return fprintf(stderr, "usage: %s DATA_DIR\n", argv[0]), 2;
    if (wkim_config_new(&cfg) != WKIM_OK || wkim_queue_new(&queue) != WKIM_OK)
        return 1;
    if (wkim_config_set(cfg, "dataDir", argv[1], WKIM_SOURCE_FLAG, NULL) != WKIM_OK ||
        wkim_node_new(&node, cfg) != WKIM_OK || wkim_node_start(node) != WKIM_OK)
        return fprintf(stderr, "start: %s\n", wkim_last_error()->text), 1;
    wkim_config_free(cfg);
    if (wkim_node_wait_ready(node, 10000) != WKIM_OK)
        return 1;
    wkim_node_events(node, queue, 1u << WKIM_EVENT_MESSAGE, 1000);

    wkim_send send = WKIM_INIT(wkim_send);
    send.from_uid = wkim_str("robot");
    send.channel_id = wkim_str("lobby");
    send.channel_type = WKIM_CHANNEL_GROUP;
    send.payload = wkim_str("{\"type\":1,\"content\":\"hello\"}");
    int rc = wkim_message_send(node, &send, queue, 0);
    if (rc == WKIM_OK)
        rc = wait_call(queue);
    else
        fprintf(stderr, "send: %s\n", wkim_last_error()->text);
    wkim_node_stop(node, 5000);
    wkim_queue_free(queue);
    wkim_node_free(node);
    if (rc != WKIM_OK)
        fprintf(stderr, "%s\n", wkim_strerror(rc));
    return rc != WKIM_OK;
}
