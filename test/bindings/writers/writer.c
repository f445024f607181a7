/* Writes streams as wkim/event.h says to.  The commands are described in ../streams.py. */
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wkim/wkim.h>

enum { STREAMS = 1024, LANES = 3, TEXT_MAX = 2048 };
static const char *const lane_names[LANES] = { "thinking", "tool", "main" };

struct stream {
    char number[32], channel[128], text[LANES][TEXT_MAX];
    uint8_t type;
    bool enforce, moderated;
};

static struct stream streams[STREAMS];
static wkim_node *node;
static wkim_queue *queue;
static wkim_reply *reply;

static int finished(int rc)
{
    wkim_reply_free(reply);
    reply = NULL;
    if (rc == WKIM_OK)
        rc = wkim_queue_next(queue, &reply, -1);
    return rc == WKIM_OK ? wkim_reply_code(reply) : rc;
}

static int post(const struct stream *s, int lane, const char *type, const char *text, size_t offset)
{
    static unsigned events;
    char id[32];
    int rc;

    (void)snprintf(id, sizeof(id), "c%u", ++events);
    const bool checked = !strcmp(type, "stream.delta") || (*text && !s->moderated);
    const wkim_event e = { .size = sizeof(e),
                           .channel_id = wkim_str(s->channel),
                           .channel_type = s->type,
                           .from_uid = wkim_str("bot"),
                           .client_msg_no = wkim_str(s->number),
                           .event_id = wkim_str(id),
                           .event_type = wkim_str(type),
                           .event_key = wkim_str(lane_names[lane]),
                           .text = wkim_str(text),
                           .text_offset = checked ? offset : 0,
                           .append_only = checked,
                           .login_uid = wkim_str(s->enforce ? "bot" : ""),
                           .enforce = s->enforce };
    do
        rc = finished(wkim_event_put(node, &e, queue, 0));
    while (rc == WKIM_EUNKNOWN || rc == WKIM_EBUSY);
    return rc;
}

static int append(struct stream *s, int lane, const char *piece)
{
    char whole[TEXT_MAX];
    const wkim_slice open = wkim_str("\"stream_status\":\"open\"");
    int rc = WKIM_ECONFLICT;

    if (snprintf(whole, sizeof(whole), "%s%s", s->text[lane], piece) >= TEXT_MAX)
        abort();
    if (!s->moderated || !*piece)
        rc = post(s, lane, "stream.delta", piece, strlen(s->text[lane]));
    if (rc == WKIM_ECONFLICT) {
        s->moderated |= wkim_reply_refusal(reply) != NULL;
        rc = post(s, lane, "stream.snapshot", whole, 0);
    }
    const wkim_slice state = wkim_reply_json(reply);
    if (rc == WKIM_OK && !memmem(state.p, state.n, open.p, open.n) &&
        !memmem(state.p, state.n, "\"stream_status\":\"\"", 18))
        return WKIM_EDENIED;
    if (rc == WKIM_OK)
        memcpy(s->text[lane], whole, sizeof(whole));
    return rc;
}

static int begin(struct stream *s, const char *number, const char *channel, const char *how)
{
    (void)snprintf(s->number, sizeof(s->number), "c%s", number);
    (void)snprintf(s->channel, sizeof(s->channel), "%s", channel + 2);
    s->type = (uint8_t)(channel[0] - '0');
    s->enforce = !strcmp(how, "user");
    const wkim_send send = { .size = sizeof(send),
                             .from_uid = wkim_str("bot"),
                             .channel_id = wkim_str(s->channel),
                             .channel_type = s->type,
                             .client_msg_no = wkim_str(s->number),
                             .payload = wkim_str("{\"type\":1,\"content\":\"\"}"),
                             .setting = WKIM_SETTING_STREAM,
                             .enforce = s->enforce };
    return finished(wkim_message_send(node, &send, queue, 0));
}

static int print_text(const struct stream *s, uint64_t seq)
{
    char text[TEXT_MAX];
    const wkim_message_range range = { .size = sizeof(range),
                                       .login_uid = wkim_str("bot"),
                                       .channel_id = wkim_str(s->channel),
                                       .channel_type = s->type,
                                       .start_seq = seq,
                                       .limit = 1 };
    const int rc = finished(wkim_message_sync(node, &range, queue, 0));

    if (rc != WKIM_OK)
        return rc;
    const wkim_slice events = wkim_reply_message(reply, 0)->events;
    const wkim_ssize length = wkim_stream_text(events, text, sizeof(text));
    if (length != wkim_stream_text(events, NULL, 0))
        abort();
    for (wkim_ssize i = 0; i < length; i++)
        printf("%02x", (uint8_t)text[i]);
    return WKIM_OK;
}

static int run(const char *command, const char *number, const char *a, const char *b)
{
    struct stream *s = &streams[strtoul(number, NULL, 10) % STREAMS];
    char piece[128] = "";
    int lane = 0, rc = WKIM_OK;

    if (!strcmp(command, "open"))
        return begin(s, number, a, b);
    if (!strcmp(command, "read"))
        return print_text(s, strtoull(a, NULL, 10));
    if (!strcmp(command, "end")) {
        for (; lane < LANES && rc == WKIM_OK; lane++)
            rc = post(s, lane, strcmp(a, "close") ? "stream.error" : "stream.close", s->text[lane],
                      0);
        return rc;
    }
    for (size_t i = 0; b[2 * i + 1]; i++)
        piece[i] = (char)strtoul((char[]){ b[2 * i + 1], b[2 * i + 2], 0 }, NULL, 16);
    while (lane < LANES - 1 && strcmp(lane_names[lane], a) != 0)
        lane++;
    return append(s, lane, piece);
}

int main(int argc, char **argv)
{
    char command[16], number[16], a[128], b[128];

    if (argc != 2 || wkim_queue_new(&queue) != WKIM_OK ||
        wkim_remote_new(&node, &(wkim_remote_options){ .size = sizeof(wkim_remote_options),
                                                       .urls = argv[1],
                                                       .token = "manager" }) != WKIM_OK)
        return 1;
    while (scanf("%15s %15s %127s %127s", command, number, a, b) == 4) {
        const int rc = run(command, number, a, b);
        printf(" %s\n", rc == WKIM_OK ? "ok" : wkim_err_name(rc));
        (void)fflush(stdout);
    }
    return 0;
}
