/* The NATS protocol in the place of ours, so that one client loads and checks both servers.
 *
 * A connection subscribes to to.UID, or to to.GROUP for each of its groups.  A message that is not
 * stored is published there, and the server's +OK acknowledges it.  A stored one goes to in.UID,
 * where a JetStream stream must acknowledge it and republish it to to.UID (programs.py). */
#include "wkload.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#define LINE_BYTES_MAX 256u

static void put_line(struct conn *c, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void put_line(struct conn *c, const char *format, ...)
{
    va_list values;

    bytes_reserve(&c->out, LINE_BYTES_MAX);
    va_start(values, format);
    c->out.n += (size_t)vsnprintf((char *)c->out.p + c->out.n, LINE_BYTES_MAX, format, values);
    va_end(values);
}

/* The PONG says that the subscriptions are in place. */
static void put_login(const struct load *l, struct conn *c)
{
    put_line(c, "CONNECT {\"verbose\":%s,\"echo\":false,\"protocol\":1}\r\n",
             l->options.persist ? "false" : "true");
    put_line(c, "SUB ack.%s.* ack\r\n", c->uid);
    for (uint32_t i = 0; i < c->n_views; i++)
        put_line(c, "SUB to.%s %u\r\n",
                 l->scenario == &scenario_pairs ? c->uid : c->views[i].channel->id, i);
    put_line(c, "PING\r\n");
}

static void put_message(const struct load *l, struct conn *c, const wkim_packet *p)
{
    const char *target = (const char *)p->channel_id.p;

    if (l->options.persist)
        put_line(c, "PUB in.%.*s ack.%s.%u %zu\r\n", (int)p->channel_id.n, target, c->uid,
                 p->client_seq, p->payload.n);
    else
        put_line(c, "PUB to.%.*s %zu\r\n", (int)p->channel_id.n, target, p->payload.n);
    bytes_reserve(&c->out, p->payload.n + 2);
    memcpy(mempcpy(c->out.p + c->out.n, p->payload.p, p->payload.n), "\r\n", 2);
    c->out.n += p->payload.n + 2;
}

void nats_put(struct worker *w, struct conn *c, const wkim_packet *p)
{
    if (p->type == WKIM_PACKET_RECVACK) /* a plain subscription has none */
        return;
    if (p->type == WKIM_PACKET_CONNECT)
        put_login(w->load, c);
    else if (p->type == WKIM_PACKET_SEND)
        put_message(w->load, c, p);
    else
        put_line(c, p->type == WKIM_PACKET_PONG ? "PONG\r\n" : "PING\r\n");
    worker_wants_flush(w, c);
}

static bool begins(wkim_slice text, const char *word)
{
    return text.n >= strlen(word) && memcmp(text.p, word, strlen(word)) == 0;
}

/* The number after the last `mark`, which the line must have. */
static uint32_t number_after(wkim_slice line, char mark)
{
    return (uint32_t)strtoul((const char *)memrchr(line.p, mark, line.n) + 1, NULL, 10);
}

/* NATS does not number a subject's messages, so the sender's counter stands for message_seq. */
static void read_delivery(const struct load *l, wkim_packet *out, wkim_slice payload)
{
    struct stamp stamp;

    out->type = WKIM_PACKET_RECV;
    out->payload = payload;
    out->client_msg_no = (wkim_slice){ payload.p, payload.n < STAMP_CHARS ? 0 : STAMP_CHARS };
    if (stamp_read(&stamp, out->client_msg_no) || stamp.sender >= l->n_senders)
        return;
    const struct sender *s = &l->senders[stamp.sender];
    const char *name = s->channel_type == WKIM_CHANNEL_PERSON ? s->conn->uid : s->target;

    out->channel_id = (wkim_slice){ (const uint8_t *)name, strlen(name) };
    out->message_seq = l->options.persist ? stamp.counter : 0;
}

static void read_stream_answer(wkim_packet *out, wkim_slice line, wkim_slice payload)
{
    out->type = WKIM_PACKET_SENDACK;
    out->client_seq = number_after(line, '.');
    out->message_seq = out->client_seq;
    if (!begins(payload, "{\"stream\":"))
        out->reason = WKIM_REASON_SYSTEM_ERROR;
}

size_t nats_take(struct worker *w, struct conn *c, const uint8_t *p, size_t n)
{
    const uint8_t *end = memchr(p, '\n', n);
    wkim_packet packet = { .size = sizeof(packet), .reason = WKIM_REASON_SUCCESS, .message_id = 1 };

    if (!end)
        return 0;
    const wkim_slice line = { p, (size_t)(end - p) + 1 };
    const wkim_slice payload = { end + 1, begins(line, "MSG ") ? number_after(line, ' ') : 0 };
    const size_t size = line.n + (begins(line, "MSG ") ? payload.n + 2 : 0);

    if (size > n)
        return 0;
    if (begins(line, "MSG to.")) {
        read_delivery(w->load, &packet, payload);
    } else if (begins(line, "MSG ack.")) {
        read_stream_answer(&packet, line, payload);
    } else if (begins(line, "+OK") && c->state == CONN_READY) {
        packet.type = WKIM_PACKET_SENDACK;
        packet.client_seq = c->next_seq - c->in_flight + 1;
    } else if (begins(line, "PONG")) {
        packet.type = c->state == CONN_LOGIN ? WKIM_PACKET_CONNACK : WKIM_PACKET_PONG;
    } else if (begins(line, "PING")) {
        nats_put(w, c, &(wkim_packet){ .type = WKIM_PACKET_PONG });
    } else if (!begins(line, "+OK") && !begins(line, "INFO ")) {
        packet.type = WKIM_PACKET_DISCONNECT;
        packet.reason = WKIM_REASON_SYSTEM_ERROR;
        packet.name = line;
    }
    if (packet.type)
        conn_packet(w, c, &packet);
    return size;
}
