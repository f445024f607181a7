/* What cgo cannot do in one step: strings as slices, and the error of the thread that made a call. */
#ifndef NATIVE_H
#define NATIVE_H

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <wkim/wkim.h>

static inline wkim_slice native_text(_GoString_ s)
{
    return (wkim_slice){ (const uint8_t *)_GoStringPtr(s), _GoStringLen(s) };
}

/* A goroutine may go on in another thread, so an error is read right behind its call. */
static inline wkim_error native_result(int code)
{
    wkim_error e = { 0 };

    if (code < 0)
        e = *wkim_last_error();
    e.code = code;
    return e;
}

/* An answer or event.  That of a stored message is copied and freed here, which saves two calls
 * from Go: its `reply` is NULL. */
typedef struct native_reply {
    wkim_reply *reply;
    uint64_t tag;
    int64_t message_id;
    uint64_t message_seq;
    int kind;
    uint8_t no_n, no[43]; /* client_msg_no */
} native_reply;

static inline void native_read(native_reply *out, wkim_reply *r)
{
    const wkim_sent *sent = wkim_reply_sent(r);

    out->reply = r;
    out->tag = wkim_reply_tag(r);
    out->kind = wkim_reply_kind(r);
    if (!sent || wkim_reply_code(r) != WKIM_OK || sent->client_msg_no.n > sizeof(out->no))
        return;
    out->message_id = sent->message_id;
    out->message_seq = sent->message_seq;
    out->no_n = (uint8_t)sent->client_msg_no.n;
    memcpy(out->no, sent->client_msg_no.p, out->no_n);
    out->reply = NULL;
    wkim_reply_free(r);
}

/* Takes what is there, at most max; does not wait. */
static inline int native_take(wkim_queue *q, native_reply *out, int max)
{
    wkim_reply *taken[256];
    const int n = (int)wkim_queue_take(q, taken, max < 256 ? (size_t)max : 256, 0);

    for (int i = 0; i < n; i++)
        native_read(&out[i], taken[i]);
    return n < 0 ? 0 : n;
}

static inline int native_dup(int fd)
{
    return fcntl(fd, F_DUPFD_CLOEXEC, 0);
}

static inline wkim_error native_node_new(wkim_node **out, const wkim_config *c)
{
    return native_result(wkim_node_new(out, c));
}

static inline wkim_error native_node_start(wkim_node *n)
{
    return native_result(wkim_node_start(n));
}

static inline wkim_error native_config_set(wkim_config *c, const char *key, const char *value)
{
    return native_result(wkim_config_set(c, key, value, WKIM_SOURCE_FLAG, NULL));
}

static inline wkim_error native_queue_new(wkim_queue **out)
{
    return native_result(wkim_queue_new(out));
}

static inline wkim_error native_attach(wkim_node *n, int fd, const char *remote)
{
    return native_result(wkim_node_attach(n, fd, 0, *remote ? remote : NULL, 0));
}

/* The numbers of a message.  In a chunk its five texts lie one behind the other from `at` on.
 * The payload is followed by `files` ids of attachments, each with a NUL. */
typedef struct native_row {
    size_t at, from_n, to_n, no_n, topic_n, payload_n, files;
    uint32_t expire_s;
    uint8_t channel_type, flags, setting, enforce;
} native_row;

static inline int native_send_row(wkim_node *n, const native_row *r, const void *from,
                                  const void *to, const void *no, const void *topic,
                                  const void *payload, wkim_queue *q, uint64_t tag)
{
    wkim_slice ids[WKIM_FILE_LINKS_MAX];

    for (size_t i = 0, at = r->payload_n; i < r->files; at += ids[i++].n + 1)
        ids[i] = (wkim_slice){ (const uint8_t *)payload + at, strlen((const char *)payload + at) };
    const wkim_send s = { .size = sizeof(s),
                          .file_ids = r->files ? ids : NULL,
                          .n_file_ids = r->files,
                          .from_uid = { from, r->from_n },
                          .channel_id = { to, r->to_n },
                          .client_msg_no = { no, r->no_n },
                          .topic = { topic, r->topic_n },
                          .payload = { payload, r->payload_n },
                          .expire_s = r->expire_s,
                          .channel_type = r->channel_type,
                          .flags = r->flags,
                          .enforce = r->enforce,
                          .setting = r->setting | (r->topic_n ? WKIM_SETTING_TOPIC : 0) };

    return wkim_message_send(n, &s, q, tag);
}

static inline wkim_error native_send(wkim_node *n, native_row r, _GoString_ from, _GoString_ to,
                                     _GoString_ no, _GoString_ topic, const uint8_t *payload,
                                     wkim_queue *q, uint64_t tag)
{
    return native_result(native_send_row(n, &r, _GoStringPtr(from), _GoStringPtr(to),
                                         _GoStringPtr(no), _GoStringPtr(topic), payload, q, tag));
}

/* Sends rows from *next on, row i with tag + i.  After an error *next is the row that failed. */
static inline wkim_error native_send_rows(wkim_node *n, const native_row *rows, size_t *next,
                                          size_t end, const uint8_t *bytes, wkim_queue *q,
                                          uint64_t tag)
{
    int rc = WKIM_OK;

    wkim_calls_hold();
    for (; rc == WKIM_OK && *next < end; *next += rc == WKIM_OK) {
        const native_row *r = &rows[*next];
        const uint8_t *from = bytes + r->at, *to = from + r->from_n, *no = to + r->to_n;
        const uint8_t *topic = no + r->no_n;
        rc = native_send_row(n, r, from, to, no, topic, topic + r->topic_n, q, tag + *next);
    }
    const wkim_error e = native_result(rc);
    wkim_calls_release();
    return e;
}

/* The channel of a message as its sender names it. */
static inline wkim_slice native_to(const wkim_message *m)
{
    wkim_channel_id id;

    wkim_channel_id_read(&id, m->channel_type, m->channel_id);
    return m->channel_type == WKIM_CHANNEL_PERSON ? wkim_channel_id_peer(&id, m->from_uid) : id.base;
}

/* r holds the numbers. */
static inline wkim_error native_history(wkim_node *n, wkim_message_range r, _GoString_ login_uid,
                                        _GoString_ channel, wkim_queue *q, uint64_t tag)
{
    r.size = sizeof(r);
    r.login_uid = native_text(login_uid);
    r.channel_id = native_text(channel);
    return native_result(wkim_message_sync(n, &r, q, tag));
}

static inline wkim_error native_delete(wkim_node *n, _GoString_ channel, uint8_t type, int64_t id,
                                       wkim_queue *q, uint64_t tag)
{
    wkim_message_find f = WKIM_INIT(wkim_message_find);

    f.channel_id = native_text(channel);
    f.channel_type = type;
    f.ids = &id;
    f.n_ids = 1;
    return native_result(wkim_message_delete(n, &f, q, tag));
}

static inline wkim_error native_channel_set(wkim_node *n, _GoString_ channel, uint8_t type,
                                            uint32_t flags, wkim_queue *q, uint64_t tag)
{
    return native_result(wkim_channel_set(n, native_text(channel), type, flags, q, tag));
}

/* The uids lie one behind the other in `uids`. */
static inline wkim_error native_members_change(wkim_node *n, int list, int op, _GoString_ channel,
                                               uint8_t type, _GoString_ uids, const size_t *lengths,
                                               size_t count, wkim_queue *q, uint64_t tag)
{
    const uint8_t *at = native_text(uids).p;
    wkim_slice *rows = calloc(count + 1, sizeof(*rows));

    if (!rows)
        return (wkim_error){ WKIM_ENOMEM, "no memory for the list of uids" };
    for (size_t i = 0; i < count; at += lengths[i], i++)
        rows[i] = (wkim_slice){ at, lengths[i] };
    wkim_error e = native_result(
        wkim_channel_list_change(n, list, op, native_text(channel), type, rows, count, q, tag));
    free(rows);
    return e;
}

static inline wkim_error native_members(wkim_node *n, int list, _GoString_ channel, uint8_t type,
                                        _GoString_ after, uint32_t limit, wkim_queue *q,
                                        uint64_t tag)
{
    return native_result(wkim_channel_list_get(n, list, native_text(channel), type,
                                               native_text(after), limit, q, tag));
}

static inline wkim_error native_token_set(wkim_node *n, _GoString_ uid, _GoString_ token,
                                          uint8_t device, uint8_t level, wkim_queue *q, uint64_t tag)
{
    return native_result(
        wkim_user_token_set(n, native_text(uid), native_text(token), device, level, q, tag));
}

static inline wkim_error native_kick(wkim_node *n, _GoString_ uid, wkim_queue *q, uint64_t tag)
{
    return native_result(wkim_user_kick(n, native_text(uid), -1, q, tag));
}

static inline wkim_error native_listen(wkim_node *n, const char *address, const char *cert,
                                       const char *key, uint16_t *port)
{
    const wkim_listen_options o = { .size = sizeof(o), .cert_file = cert, .key_file = key };

    return native_result(wkim_node_listen(n, address, &o, port));
}

static inline wkim_error native_listen_reload(wkim_node *n)
{
    return native_result(wkim_node_listen_reload(n));
}

static inline wkim_error native_configure(wkim_node *n, const char *key, const char *value)
{
    return native_result(wkim_node_configure(n, key, value));
}

static inline wkim_error native_admit(wkim_node *n, wkim_queue *q, wkim_admit_options o)
{
    return native_result(wkim_node_admit_v2(n, q, &o));
}

static inline wkim_error native_admit_accept(wkim_reply *r)
{
    return native_result(wkim_admit_accept(r));
}

static inline wkim_error native_admit_refuse(wkim_reply *r, int reason)
{
    return native_result(wkim_admit_refuse(r, reason));
}

static inline wkim_error native_admit_replace(wkim_reply *r, const uint8_t *payload, size_t n)
{
    return native_result(wkim_admit_replace(r, (wkim_slice){ payload, n }));
}

static inline wkim_error native_channels(wkim_node *n, _GoString_ cursor, uint32_t limit,
                                         wkim_queue *q, uint64_t tag)
{
    return native_result(wkim_channels(n, native_text(cursor), limit, q, tag));
}

static inline wkim_error native_users(wkim_node *n, _GoString_ cursor, uint32_t limit,
                                      wkim_queue *q, uint64_t tag)
{
    return native_result(wkim_users(n, native_text(cursor), limit, q, tag));
}

static inline wkim_error native_is_member(wkim_node *n, int list, _GoString_ channel, uint8_t type,
                                          _GoString_ uid, wkim_queue *q, uint64_t tag)
{
    return native_result(wkim_channel_list_has(n, list, native_text(channel), type,
                                               native_text(uid), q, tag));
}

static inline wkim_error native_conversations(wkim_node *n, _GoString_ uid, wkim_queue *q,
                                              uint64_t tag)
{
    const wkim_conversation_query c = { .size = sizeof(c), .uid = native_text(uid) };

    return native_result(wkim_conversation_sync(n, &c, q, tag));
}

static inline wkim_error native_unread(wkim_node *n, _GoString_ uid, wkim_queue *q, uint64_t tag)
{
    return native_result(wkim_conversation_unread(n, native_text(uid), q, tag));
}

#endif
