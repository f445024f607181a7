/* Built against frozen headers, run with today's library.  Its structs end where memory ends, so
 * that a library which reads or writes members of later versions crashes.  It uses nothing newer
 * than the oldest frozen version.  usage: old_program DATA_DIR */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include <wkim/wkim.h>

#define CHECK(x)                                                                                   \
    ((x) ? (void)0                                                                                 \
         : (fprintf(stderr, "line %d: %s (%s)\n", __LINE__, #x, wkim_last_error()->text), exit(1)))

static wkim_node *node;
static wkim_queue *queue;

static void *at_the_edge(size_t size, size_t count)
{
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    char *p = mmap(NULL, 2 * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    CHECK(p != MAP_FAILED && mprotect(p + page, page, PROT_NONE) == 0);
    for (size_t i = 1; i <= count; i++)
        memcpy(p + page - i * size, &size, sizeof(size));
    return p + page - count * size;
}

/* Good until the next one. */
static const wkim_reply *answer(void)
{
    static wkim_reply *r;

    wkim_reply_free(r);
    CHECK(wkim_queue_next(queue, &r, 60000) == WKIM_OK && wkim_reply_code(r) == WKIM_OK);
    return r;
}

static void send_and_read(size_t send_size, const char *to)
{
    char *sends = at_the_edge(send_size, 2);
    wkim_message_range *range = at_the_edge(sizeof(*range), 1);

    for (size_t i = 0; i < 2; i++) {
        wkim_send *s = (wkim_send *)(sends + i * send_size);
        s->from_uid = range->login_uid = wkim_str("ann");
        s->channel_id = range->channel_id = wkim_str(to);
        s->payload = wkim_str(i ? "two" : "one");
    }
    CHECK(wkim_message_send_many(node, (wkim_send *)sends, 2, queue, 0) == 2);
    CHECK(wkim_reply_sent(answer())->message_seq > 0);
    CHECK(wkim_reply_sent(answer())->message_seq > 0);
    range->channel_type = WKIM_CHANNEL_PERSON;
    CHECK(wkim_message_sync(node, range, queue, 0) == WKIM_OK);
    const wkim_message *m = wkim_reply_message(answer(), 1);
    CHECK(m && m->message_seq == 2 && m->payload.n == 3 && !memcmp(m->payload.p, "two", 3));
}

static void log_in(void)
{
    wkim_session_options *options = at_the_edge(sizeof(*options), 1);
    wkim_packet *p = at_the_edge(sizeof(*p), 1);
    wkim_session *session;
    wkim_slice frame;
    char bytes[200];

    options->queue = queue;
    p->type = WKIM_PACKET_CONNECT;
    p->version = 5;
    p->uid = wkim_str("ann");
    const wkim_ssize n = wkim_packet_encode(p, 5, bytes, sizeof(bytes));
    CHECK(n > 0 && wkim_session_open(&session, node, options) == WKIM_OK);
    CHECK(wkim_session_feed(session, bytes, (size_t)n) == WKIM_OK);
    CHECK(wkim_reply_kind(answer()) == WKIM_EVENT_SESSION);
    CHECK(wkim_session_drain(session, &frame, NULL) == 1);
    CHECK(wkim_packet_decode(p, frame.p, frame.n, 5) > 0);
    CHECK(p->type == WKIM_PACKET_CONNACK && p->reason == WKIM_REASON_SUCCESS);
    wkim_session_close(session);
}

static void ask(size_t stats_size)
{
    wkim_node_stats *stats = at_the_edge(stats_size, 1);
    wkim_slot_info *slot = at_the_edge(sizeof(*slot), 1);

    CHECK(wkim_node_stats_get(node, stats) == WKIM_OK && stats->node_id == 7);
    CHECK(wkim_node_slot(node, 0, slot) == WKIM_OK && slot->state == WKIM_SLOT_SERVING);
}

int main(int argc, char **argv)
{
    wkim_config *config;

    CHECK(argc == 2 && wkim_config_new(&config) == WKIM_OK);
    CHECK(wkim_config_set(config, "dataDir", argv[1], WKIM_SOURCE_FLAG, NULL) == WKIM_OK);
    CHECK(wkim_config_set(config, "cluster.nodeId", "7", WKIM_SOURCE_FLAG, NULL) == WKIM_OK);
    CHECK(wkim_config_set(config, "disableEncryption", "true", WKIM_SOURCE_FLAG, NULL) == WKIM_OK);
    CHECK(wkim_config_set(config, "tokenAuthOn", "false", WKIM_SOURCE_FLAG, NULL) == WKIM_OK);
    CHECK(wkim_node_new(&node, config) == WKIM_OK && wkim_node_start(node) == WKIM_OK);
    CHECK(wkim_node_wait_ready(node, 60000) == WKIM_OK && wkim_queue_new(&queue) == WKIM_OK);
    send_and_read(sizeof(wkim_send), "ben");
    ask(sizeof(wkim_node_stats));
    /* As an even older program would, so that the rule is tried before any struct has grown. */
    send_and_read(offsetof(wkim_send, subscribers), "cay");
    ask(offsetof(wkim_node_stats, connections));
    log_in();
    wkim_queue_free(queue);
    wkim_node_free(node);
    wkim_config_free(config);
    return 0;
}
