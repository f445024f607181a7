/* The kit's streams, as a message followed by stream.delta, stream.close and stream.finish. */
#include "plugin/internal.h"

#include <inttypes.h>
#include <stdio.h>

#define STREAMS_MAX 10000 /* open for one plugin */
#define EMPTY_TEXT "{\"type\":1,\"content\":\"\"}"

struct stream {
    struct wk_map_entry entry;
    char no[24];      /* the id of the message */
    wkim_event event; /* names the message; its slices point into text */
    uint8_t text[];
};

static wkim_slice stream_keep(uint8_t **at, wkim_slice text)
{
    const wkim_slice copy = wk_slice(memcpy(*at, text.p, text.n), text.n);

    *at += text.n;
    return copy;
}

/* Without `wait` the result is dropped. */
static int stream_put(struct wk_plugins *h, const struct stream *s, const char *type,
                      wkim_slice payload, struct plugin_wait *wait)
{
    wkim_event event = s->event;
    char id[24];

    (void)snprintf(id, sizeof(id), "%" PRId64, wkim_message_id_make(h->node));
    event.event_id = wk_str(id);
    event.event_type = wk_str(type);
    event.payload = payload;
    return wkim_event_put(h->node, &event, wait ? h->queue : NULL, WKIM_TAG(wait));
}

static void stream_abort(struct wk_plugins *h, struct stream *s)
{
    (void)stream_put(h, s, "stream.error", WK_LIT("{\"error\":\"the plugin disconnected\"}"), NULL);
    wk_free(s);
}

static void stream_on_opened(struct plugin_request *r, const wkim_reply *reply)
{
    const Pdk__SendReq *in = r->in;
    const wkim_sent *sent = wkim_reply_sent(reply);
    const wkim_slice from = in->from_uid.len ? plugin_slice(in->from_uid) : WK_LIT(WKIM_SYSTEM_UID);
    struct stream *s =
        wk_calloc(1, sizeof(*s) + from.n + in->channel_id.len + sent->client_msg_no.n);
    Pdk__StreamId answer = PDK__STREAM_ID__INIT;

    if (!s) {
        plugin_request_fail(r, "out of memory");
        return;
    }
    uint8_t *at = s->text;
    s->event.size = sizeof(s->event);
    s->event.message_id = sent->message_id;
    s->event.channel_type = in->channel_type ? (uint8_t)in->channel_type : WKIM_CHANNEL_PERSON;
    s->event.from_uid = stream_keep(&at, from);
    s->event.channel_id = stream_keep(&at, plugin_slice(in->channel_id));
    s->event.client_msg_no = stream_keep(&at, sent->client_msg_no);
    (void)snprintf(s->no, sizeof(s->no), "%" PRId64, sent->message_id);
    answer.stream_no = plugin_bytes(wk_str(s->no));
    plugin_pack(&r->out, &answer.base);
    if (r->conn && wk_map_get(&r->conn->streams, wk_str(s->no))) {
        wk_free(s); /* a repeated clientMsgNo */
    } else if (!r->conn || wk_map_put(&r->conn->streams, &s->entry, wk_str(s->no)) != WKIM_OK) {
        stream_abort(r->host, s);
        r->out.oom = true;
    }
    plugin_request_finish(r, NULL);
}

void plugin_call_stream_open(struct plugin_request *r)
{
    Pdk__SendReq *in = r->in;

    if (!in->payload.len)
        in->payload = plugin_bytes(WK_LIT(EMPTY_TEXT));
    if (in->header && (in->header->no_persist || in->header->sync_once))
        plugin_request_fail(r, "a stream cannot be noPersist or syncOnce");
    else if (r->conn->streams.count >= STREAMS_MAX)
        plugin_request_fail(r, "too many open streams");
    else
        plugin_send_message(r, WKIM_SETTING_STREAM, stream_on_opened);
}

/* NULL: the request has failed. */
static struct stream *stream_find(struct plugin_request *r, ProtobufCBinaryData no)
{
    struct wk_map_entry *entry = r->conn ? wk_map_get(&r->conn->streams, plugin_slice(no)) : NULL;

    if (!entry)
        plugin_request_fail(r, "stream not found");
    return entry ? WK_CONTAINER(entry, struct stream, entry) : NULL;
}

static void stream_on_stored(struct plugin_request *r, const wkim_reply *reply)
{
    (void)reply;
    plugin_request_finish(r, NULL);
}

/* Plugins write either plain text or text messages, {"type":1,"content":"..."}. */
static void stream_make_delta(struct wk_buf *out, wkim_slice chunk)
{
    json_t *message = wk_json_load(chunk, 0, NULL);
    const char *content = json_string_value(json_object_get(message, "content"));
    const wkim_slice text = content ? wk_str(content) : chunk;
    json_t *delta = json_pack("{s:s,s:s%}", "kind", "text", "delta", text.p, text.n);

    plugin_json_dump(out, delta);
    json_decref(delta);
    json_decref(message);
}

void plugin_call_stream_write(struct plugin_request *r)
{
    const Pdk__StreamWriteReq *in = r->in;
    const struct stream *s = stream_find(r, in->stream_no);
    Pdk__SendResp answer = PDK__SEND_RESP__INIT;
    struct wk_buf delta = WK_BUF_INIT;

    if (!s)
        return;
    if (in->payload.len > WKIM_EVENT_PAYLOAD_MAX || !wk_slice_is_utf8(plugin_slice(in->payload))) {
        plugin_request_fail(r, "payload must be UTF-8 text of at most 1008 KiB");
        return;
    }
    answer.message_id = s->event.message_id;
    answer.client_msg_no = plugin_text(s->event.client_msg_no);
    plugin_pack(&r->out, &answer.base);
    stream_make_delta(&delta, plugin_slice(in->payload));
    const int rc = delta.oom
                       ? WKIM_ENOMEM
                       : stream_put(r->host, s, "stream.delta", wk_buf_slice(&delta), &r->wait);
    wk_buf_fini(&delta);
    plugin_request_await(r, rc, stream_on_stored);
}

/* Forgets the stream also if closing failed, since plugins do not try again. */
static void stream_on_closed(struct plugin_wait *wait, const wkim_reply *reply)
{
    struct plugin_request *r = WK_CONTAINER(wait, struct plugin_request, wait);
    struct stream *s = stream_find(r, ((const Pdk__StreamId *)r->in)->stream_no);

    if (!s)
        return;
    wk_map_remove(&r->conn->streams, &s->entry);
    if (wkim_reply_code(reply) == WKIM_OK)
        plugin_request_await(r, stream_put(r->host, s, "stream.finish", WK_LIT(""), wait),
                             stream_on_stored);
    else
        plugin_request_fail(r, wkim_reply_error(reply));
    wk_free(s);
}

void plugin_call_stream_close(struct plugin_request *r)
{
    const struct stream *s = stream_find(r, ((const Pdk__StreamId *)r->in)->stream_no);

    if (!s)
        return;
    r->wait.then = stream_on_closed;
    const int rc = stream_put(r->host, s, "stream.close", WK_LIT(""), &r->wait);
    if (rc != WKIM_OK)
        plugin_request_fail(r, wkim_strerror(rc));
}

void plugin_streams_abort(struct plugin_conn *c)
{
    for (struct wk_map_entry *it = wk_map_next(&c->streams, NULL), *next; it; it = next) {
        next = wk_map_next(&c->streams, it);
        stream_abort(c->host, WK_CONTAINER(it, struct stream, entry));
    }
    wk_map_fini(&c->streams);
}
