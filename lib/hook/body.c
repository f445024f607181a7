/* The JSON of each event (field order as recorded from version 2). */
#include "hook/hook.h"
#include "base/cursor.h"
#include "hook/internal.h"
#include "proto/id.h"
#include "proto/jsonrpc.h"
#include <wkim/types.h>

/* A body is made per message and event: formatting it with printf costs most of it. */
static void body_put_number(struct wk_buf *b, const char *before, uint64_t v)
{
    wk_buf_lit(b, before);
    wk_buf_decimal(b, v);
}

static void body_put_field(struct wk_buf *b, const char *before, wkim_slice v)
{
    wk_buf_lit(b, before);
    wk_json_escape(b, v);
    wk_buf_u8(b, '"');
}

/* The receiver of a message to a person. */
static wkim_slice body_receiver(const wkim_channel_id *id, wkim_slice from_uid)
{
    const wkim_slice peer = wkim_channel_id_peer(id, from_uid);

    return peer.n ? peer : id->n_uids ? id->uids[0] : id->base;
}

static void body_put_message(struct wk_buf *b, const struct wk_record *r, wkim_slice from,
                             wkim_slice channel, wkim_slice suffix)
{
    size_t text = channel.n + from.n + r->client_msg_no.n + r->topic.n;

    (void)wk_buf_reserve(b, 384 + text + r->payload.n / 3 * 4); /* or in steps */
    body_put_number(b, "{\"header\":{\"no_persist\":", (r->flags & WKIM_FLAG_NO_PERSIST) != 0);
    body_put_number(b, ",\"red_dot\":", (r->flags & WKIM_FLAG_RED_DOT) != 0);
    body_put_number(b, ",\"sync_once\":", (r->flags & WKIM_FLAG_SYNC_ONCE) != 0);
    body_put_number(b, "},\"setting\":", r->setting);
    body_put_number(b, ",\"message_id\":", (uint64_t)r->message_id);
    body_put_number(b, ",\"message_idstr\":\"", (uint64_t)r->message_id);
    body_put_field(b, "\",\"client_msg_no\":\"", r->client_msg_no);
    body_put_number(b, ",\"message_seq\":", r->message_seq);
    body_put_field(b, ",\"from_uid\":\"", from);
    body_put_field(b, ",\"channel_id\":\"", channel);
    if (suffix.n && b->n && !b->oom) {
        b->n--; /* the suffix belongs inside the quotes */
        wk_buf_bytes(b, suffix.p, suffix.n);
        wk_buf_u8(b, '"');
    }
    body_put_number(b, ",\"channel_type\":", r->channel_type);
    if (r->topic.n)
        body_put_field(b, ",\"topic\":\"", r->topic);
    body_put_number(b, ",\"expire\":", r->expire_s);
    body_put_number(b, ",\"timestamp\":", r->timestamp_ms / 1000);
    wk_buf_lit(b, ",\"payload\":\"");
    wk_json_base64(b, r->payload);
    wk_buf_u8(b, '"');
}

static void body_notify_message(struct wk_buf *b, const struct wk_record *r, bool pair_ids)
{
    bool person = r->channel_type == WKIM_CHANNEL_PERSON && !pair_ids;
    wkim_channel_id id;
    wkim_slice from = r->from_uid;

    if (!pair_ids && wk_slice_eq(from, WK_LIT(WKIM_SYSTEM_UID)))
        from = wk_slice(NULL, 0);
    wkim_channel_id_read(&id, r->channel_type, r->channel_id);
    /* Commands keep their suffix here. */
    body_put_message(b, r, from, person ? body_receiver(&id, r->from_uid) : r->channel_id,
                     person ? wk_slice(id.base.p + id.base.n, id.stored.n - id.base.n)
                            : wk_slice(NULL, 0));
}

/* For msg.stream, a record's payload is the message's own as a str, and then JSON members. */
static wkim_slice body_take_stream(struct wk_record *r)
{
    struct wk_cursor c = wk_cursor(r->payload);

    r->payload = wk_cursor_str(&c);
    return wk_cursor_rest(&c);
}

static int body_notify(struct wk_webhook_request *q)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&q->items));
    struct wk_record r;
    bool first = true;

    wk_buf_u8(&q->body, '[');
    while (wk_cursor_left(&c) && !c.bad) {
        if (wk_record_decode(&r, wk_cursor_str(&c)) != WKIM_OK)
            continue;
        if (!first)
            wk_buf_u8(&q->body, ',');
        first = false;
        const wkim_slice stream = q->event == WK_WEBHOOK_STREAM ? body_take_stream(&r) : WK_LIT("");
        body_notify_message(&q->body, &r, q->pair_ids);
        if (stream.n)
            wk_buf_u8(&q->body, ',');
        wk_buf_bytes(&q->body, stream.p, stream.n);
        wk_buf_u8(&q->body, '}');
    }
    wk_buf_u8(&q->body, ']');
    return q->body.oom ? WKIM_ENOMEM : WKIM_OK;
}

/* The payload of each record is a report as JSON. */
static int body_reports(struct wk_webhook_request *q)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&q->items));
    struct wk_record r;

    wk_buf_u8(&q->body, '[');
    while (wk_record_decode(&r, wk_cursor_str(&c)) == WKIM_OK) {
        if (q->body.n > 1)
            wk_buf_u8(&q->body, ',');
        wk_buf_bytes(&q->body, r.payload.p, r.payload.n);
    }
    wk_buf_u8(&q->body, ']');
    return q->body.oom ? WKIM_ENOMEM : WKIM_OK;
}

struct wk_webhook_reminder wk_webhook_reminder_of(wkim_slice item)
{
    struct wk_webhook_reminder m = { .records = wk_cursor(item) };

    m.id = wk_cursor_str(&m.records);
    m.uid = wk_cursor_str(&m.records);
    m.unread = wk_cursor_varint(&m.records);
    return m;
}

/* A direct chat is named as the reminded user knows it, by the other one. */
static void body_put_reminder(struct wk_buf *b, struct wk_webhook_reminder m, bool pair_ids)
{
    struct wk_cursor newest = m.records;
    struct wk_record r = { 0 };
    wkim_channel_id id;

    (void)wk_record_decode(&r, wk_cursor_str(&newest));
    wkim_channel_id_read(&id, r.channel_type, r.channel_id);
    body_put_field(b, "{\"id\":\"", m.id);
    body_put_field(b, ",\"uid\":\"", m.uid);
    body_put_field(b, ",\"channel_id\":\"",
                   r.channel_type == WKIM_CHANNEL_PERSON ? body_receiver(&id, m.uid) : id.base);
    body_put_number(b, ",\"channel_type\":", r.channel_type);
    body_put_number(b, ",\"unread\":", m.unread);
    wk_buf_lit(b, ",\"messages\":[");
    while (wk_record_decode(&r, wk_cursor_str(&m.records)) == WKIM_OK) {
        body_notify_message(b, &r, pair_ids);
        wk_buf_lit(b, wk_cursor_left(&m.records) ? "}," : "}");
    }
    wk_buf_lit(b, "]}");
}

static int body_reminders(struct wk_webhook_request *q)
{
    wk_buf_u8(&q->body, '[');
    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&q->items)); wk_cursor_left(&c) && !c.bad;) {
        body_put_reminder(&q->body, wk_webhook_reminder_of(wk_cursor_str(&c)), q->pair_ids);
        if (wk_cursor_left(&c))
            wk_buf_u8(&q->body, ',');
    }
    wk_buf_u8(&q->body, ']');
    return q->body.oom ? WKIM_ENOMEM : WKIM_OK;
}

/* As the sender named the channel; nothing when it named receivers. */
static wkim_slice body_sent_channel(const struct wk_webhook_request *q)
{
    const struct wk_record *r = &q->record;
    wkim_channel_id id;

    wkim_channel_id_read(&id, r->channel_type, r->channel_id);
    if (q->list)
        return id.command ? wk_slice(NULL, 0) : id.stored;
    if (q->pair_ids && q->event == WK_WEBHOOK_OFFLINE)
        return id.stored;
    return r->channel_type == WKIM_CHANNEL_PERSON ? body_receiver(&id, r->from_uid) : id.base;
}

static void body_put_texts(struct wk_buf *b, wkim_slice texts)
{
    struct wk_cursor c = wk_cursor(texts);
    bool first = true;

    wk_buf_u8(b, '[');
    while (wk_cursor_left(&c) && !c.bad) {
        wk_buf_lit(b, first ? "\"" : ",\"");
        wk_json_escape(b, wk_cursor_str(&c));
        wk_buf_u8(b, '"');
        first = false;
    }
    wk_buf_u8(b, ']');
}

static int body_put_compressed(struct wk_buf *b, wkim_slice uids)
{
    struct wk_buf text = WK_BUF_INIT, packed = WK_BUF_INIT;

    body_put_texts(&text, uids);
    int rc = text.oom ? WKIM_ENOMEM : wk_gzip(&packed, wk_buf_slice(&text));
    if (rc == WKIM_OK) {
        wk_buf_lit(b, ",\"to_uids\":[],\"compress\":\"gzip\",\"compress_to_uids\":\"");
        wk_json_base64(b, wk_buf_slice(&packed));
        wk_buf_u8(b, '"');
    }
    wk_buf_fini(&text);
    wk_buf_fini(&packed);
    return rc;
}

static int body_offline(struct wk_webhook_request *q)
{
    struct wk_buf *b = &q->body;
    int rc = WKIM_OK;

    body_put_message(b, &q->record, q->record.from_uid, body_sent_channel(q), wk_slice(NULL, 0));
    /* The list of a dead letter stays plain, because it is checked again when it is replayed. */
    if (q->compress_above && q->n_items > q->compress_above && !q->dead) {
        rc = body_put_compressed(b, wk_buf_slice(&q->items));
    } else {
        wk_buf_lit(b, ",\"to_uids\":");
        body_put_texts(b, wk_buf_slice(&q->items));
    }
    if (q->dead && q->list && q->record.message_seq) { /* for outbound/dead_body.c */
        wk_buf_lit(b, ",\"stored_channel_id\":\"");
        wk_json_escape(b, q->record.channel_id);
        wk_buf_u8(b, '"');
    }
    if (q->node_id)
        body_put_number(b, ",\"source_id\":", q->node_id);
    wk_buf_u8(b, '}');
    return b->oom ? WKIM_ENOMEM : rc;
}

/* An item is a device: str uid, str device_id, and its JSON. */
static int body_push(struct wk_webhook_request *q)
{
    struct wk_cursor items = wk_cursor(wk_buf_slice(&q->items));
    struct wk_buf *b = &q->body;

    body_put_message(b, &q->record, q->record.from_uid, body_sent_channel(q), wk_slice(NULL, 0));
    wk_buf_lit(b, ",\"devices\":[");
    while (wk_cursor_left(&items) && !items.bad) {
        struct wk_cursor device = wk_cursor(wk_cursor_str(&items));
        (void)wk_cursor_str(&device);
        (void)wk_cursor_str(&device);
        wk_buf_bytes(b, device.p, wk_cursor_left(&device));
        if (wk_cursor_left(&items))
            wk_buf_u8(b, ',');
    }
    wk_buf_lit(b, "]}");
    return b->oom ? WKIM_ENOMEM : WKIM_OK;
}

static int body_texts(struct wk_webhook_request *q)
{
    body_put_texts(&q->body, wk_buf_slice(&q->items));
    return q->body.oom ? WKIM_ENOMEM : WKIM_OK;
}

/* An item is a JSON object. */
static int body_objects(struct wk_webhook_request *q)
{
    wk_buf_u8(&q->body, '[');
    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&q->items)); wk_cursor_left(&c) && !c.bad;) {
        const wkim_slice object = wk_cursor_str(&c);
        wk_buf_bytes(&q->body, object.p, object.n);
        if (wk_cursor_left(&c))
            wk_buf_u8(&q->body, ',');
    }
    wk_buf_u8(&q->body, ']');
    return q->body.oom ? WKIM_ENOMEM : WKIM_OK;
}

/* The request has one item, which is a JSON object. */
static int body_object(struct wk_webhook_request *q)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&q->items));
    const wkim_slice object = wk_cursor_str(&c);

    WK_ASSERT(!wk_cursor_left(&c));
    wk_buf_bytes(&q->body, object.p, object.n);
    return q->body.oom ? WKIM_ENOMEM : WKIM_OK;
}

int wk_webhook_body(struct wk_webhook_request *r)
{
    static int (*const writers[WK_WEBHOOK_EVENTS])(struct wk_webhook_request *) = {
#define WK_WEBHOOK_EVENT(event, wait, batch, body, ...) [WK_WEBHOOK_##event] = body,
#include "hook/webhook.def"
#undef WK_WEBHOOK_EVENT
    };

    if (r->body.n)
        return WKIM_OK;
    int rc = writers[r->event](r);
    if (rc != WKIM_OK)
        wk_buf_fini(&r->body);
    return rc;
}
