/* A client connection over a transport of your own: bytes in with feed, frames out with drain. Here
 * the "transport" is this program, which plays a client that logs in and sends one message. */
#include <pthread.h>
#include <stdio.h>
#include <wkim/wkim.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t ready = PTHREAD_COND_INITIALIZER;
static int signals;

/* On a thread of the node: only wake our own. */
static void on_ready(void *user)
{
    (void)user;
    pthread_mutex_lock(&lock);
    signals++;
    pthread_cond_signal(&ready);
    pthread_mutex_unlock(&lock);
}

static int put(wkim_session *s, const wkim_packet *p)
{
    uint8_t frame[1024];
    wkim_ssize n = wkim_packet_encode(p, 5, frame, sizeof(frame));

    return n < 0 || (size_t)n > sizeof(frame) ? -1 : wkim_session_feed(s, frame, (size_t)n);
}

/* The next frame from the node. */
static int get(wkim_session *s, wkim_packet *p)
{
    wkim_slice frame;
    int rc;

    while ((rc = wkim_session_drain(s, &frame, NULL)) == 0) {
        pthread_mutex_lock(&lock);
        while (!signals)
            pthread_cond_wait(&ready, &lock);
        signals = 0;
        pthread_mutex_unlock(&lock);
    }
    return rc == 1 && wkim_packet_decode(p, frame.p, frame.n, 5) > 0 ? 0 : -1;
}

/* What a back-end does once it has signed the user in.  A real token is random. */
static int give_token(wkim_node *node)
{
    wkim_queue *queue = NULL;
    wkim_reply *reply = NULL;
    int rc = wkim_queue_new(&queue);

    if (rc == WKIM_OK)
        rc = wkim_user_token_set(node, wkim_str("alice"), wkim_str("her-token"), WKIM_DEVICE_APP,
                                 WKIM_DEVICE_SLAVE, queue, 0);
    if (rc == WKIM_OK && (rc = wkim_queue_next(queue, &reply, -1)) == WKIM_OK)
        rc = wkim_reply_code(reply);
    wkim_reply_free(reply);
    wkim_queue_free(queue);
    return rc;
}

static int chat(wkim_node *node)
{
    wkim_session_options opt = WKIM_INIT(wkim_session_options);
    wkim_session *s;
    wkim_packet p = WKIM_INIT(wkim_packet);
    int rc;

    opt.on_ready = on_ready;
    if (wkim_session_open(&s, node, &opt) != WKIM_OK)
        return 1;
    p.type = WKIM_PACKET_CONNECT;
    p.version = 5;
    p.uid = wkim_str("alice");
    p.token = wkim_str("her-token");
    p.device_id = wkim_str("example");
    rc = put(s, &p) || get(s, &p);
    if (rc == 0)
        printf("CONNACK reason %u\n", p.reason);
    p = WKIM_INIT(wkim_packet);
    p.type = WKIM_PACKET_SEND;
    p.client_seq = 1;
    p.client_msg_no = wkim_str("example-1");
    p.channel_id = wkim_str("bob");
    p.channel_type = WKIM_CHANNEL_PERSON;
    p.payload = wkim_str("{\"type\":1,\"content\":\"hi\"}");
    rc = rc || put(s, &p) || get(s, &p);
    if (rc == 0)
        printf("SENDACK reason %u message_seq %llu\n", p.reason, (unsigned long long)p.message_seq);
    wkim_session_close(s);
    return rc || p.type != WKIM_PACKET_SENDACK || p.reason != WKIM_REASON_SUCCESS;
}

int main(int argc, char **argv)
{
    wkim_config *cfg = NULL;
    wkim_node *node = NULL;

    if (argc != 2)
        return fprintf(stderr, "usage: %s DATA_DIR\n", argv[0]), 2;
    if (wkim_config_new(&cfg) != WKIM_OK ||
        wkim_config_set(cfg, "dataDir", argv[1], WKIM_SOURCE_FLAG, NULL) != WKIM_OK ||
        wkim_config_set(cfg, "disableEncryption", "true", WKIM_SOURCE_FLAG, NULL) != WKIM_OK ||
        wkim_node_new(&node, cfg) != WKIM_OK || wkim_node_start(node) != WKIM_OK)
        return fprintf(stderr, "%s\n", wkim_last_error()->text), 1;
    wkim_config_free(cfg);
    int rc = wkim_node_wait_ready(node, 10000) != WKIM_OK || give_token(node) || chat(node);
    wkim_node_stop(node, 5000);
    wkim_node_free(node);
    return rc;
}
