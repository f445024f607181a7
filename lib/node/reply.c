#include "node/reply.h"
#include <stdio.h>
#include <stdlib.h>
#include <wkim/file.h>
#include "im/answer.h"
#include "im/device_rows.h"
#include "im/state_requests.h"
#include "proto/routing.h"

struct wkim_reply *wk_reply_new(int kind, uint64_t tag)
{
    struct wkim_reply *r = wk_calloc(1, sizeof(*r));

    if (!r)
        return NULL;
    r->kind = kind;
    r->tag = tag;
    r->reason = WKIM_REASON_SUCCESS;
    return r;
}

void wkim_reply_free(wkim_reply *r)
{
    if (!r)
        return;
    if (r->give_back) {
        r->give_back(r);
        return;
    }
    if (r->request_ops)
        r->request_ops->release(r->request);
    wk_buf_fini(&r->bytes);
    wk_free(r->rows);
    wk_free(r->items);
    wk_free(r->messages);
    wk_free(r->threads);
    wk_arena_fini(&r->routings);
    wk_free(r->convs);
    wk_free(r->settings);
    wk_free(r->mentions);
    wk_free(r->first);
    wk_free(r->cursor);
    wk_free(r);
}

void wk_reply_result(struct wkim_reply *r, int code, int32_t reason)
{
    const int32_t failure =
        code == WKIM_EDENIED ? WKIM_REASON_NOT_ALLOW_SEND : WKIM_REASON_SYSTEM_ERROR;

    r->code = wk_err_of_verdict(code, reason);
    r->unchecked = r->code != code;
    r->reason = reason ? reason : code == WKIM_OK ? WKIM_REASON_SUCCESS : failure;
    if (code != WKIM_OK)
        snprintf(r->text, sizeof(r->text), "%s", wkim_strerror(r->code));
}

/* ---- lists ----------------------------------------------------------------------------------- */

/* Room for one more element of a plain array that grows by doubling. */
static int reply_room(void **v, size_t n, size_t size)
{
    if (n && (n & (n - 1)))
        return WKIM_OK;
    void *p = wk_realloc(*v, (n ? n * 2 : 1) * size);
    if (!p)
        return WKIM_ENOMEM;
    *v = p;
    return WKIM_OK;
}

static int reply_add_row(struct wkim_reply *r, wkim_slice s, int64_t a, int64_t b, int64_t c)
{
    if (reply_room((void **)&r->rows, r->n_rows, sizeof(*r->rows)) != WKIM_OK)
        return WKIM_ENOMEM;
    r->rows[r->n_rows++] = (struct wk_reply_row){ s, { a, b, c } };
    return WKIM_OK;
}

wkim_message wk_reply_message_of(const struct wk_record *rec)
{
    return (wkim_message){ .size = sizeof(wkim_message),
                           .message_id = rec->message_id,
                           .message_seq = rec->message_seq,
                           .timestamp_ms = rec->timestamp_ms,
                           .expire_s = rec->expire_s,
                           .flags = rec->flags & (uint8_t)~WKIM_FLAG_KEEP_UNREAD,
                           .setting = rec->setting,
                           .channel_type = rec->channel_type,
                           .channel_id = rec->channel_id,
                           .from_uid = rec->from_uid,
                           .client_msg_no = rec->client_msg_no,
                           .topic = rec->topic,
                           .payload = rec->payload,
                           .version = rec->version,
                           .updated_ms = rec->updated_ms,
                           .revoker = rec->revoker };
}

static int reply_add_routing(struct wkim_reply *r, wkim_message *m, wkim_slice routing)
{
    struct wk_buf json = WK_BUF_INIT;

    wk_routing_json(&json, routing, false);
    const void *copy = json.oom ? NULL : wk_arena_dup(&r->routings, json.p, json.n);
    m->routing = wk_slice(copy, copy ? json.n : 0);
    wk_buf_fini(&json);
    return copy ? WKIM_OK : WKIM_ENOMEM;
}

static int reply_add_message(struct wkim_reply *r, wkim_slice bytes)
{
    struct wk_record rec;

    if (bytes.n && bytes.p[0] == IM_EVENTS_ENTRY) {
        if (!r->n_messages)
            return WKIM_ECORRUPT;
        r->messages[r->n_messages - 1].events = wk_slice(bytes.p + 1, bytes.n - 1);
        return WKIM_OK;
    }
    int rc = wk_record_decode(&rec, bytes);

    if (rc == WKIM_OK)
        rc = reply_room((void **)&r->messages, r->n_messages, sizeof(*r->messages));
    if (rc != WKIM_OK)
        return rc;
    r->messages[r->n_messages++] = wk_reply_message_of(&rec);
    if (!rec.routing.n || !wk_routing_is_shown(rec.routing))
        return WKIM_OK;
    return reply_add_routing(r, &r->messages[r->n_messages - 1], rec.routing);
}

static int reply_add_conversation(struct wkim_reply *r, struct wk_cursor *c)
{
    struct im_conv_row row;
    struct im_conv_settings set = { .pinned = false };

    if (im_conv_row_take(&row, c) && row.state & IM_CONV_HAS_SETTINGS)
        (void)im_conv_settings_take(&set, c);
    int rc = c->bad ? WKIM_EPROTO
                    : reply_room((void **)&r->settings, r->n_convs, sizeof(*r->settings));
    if (rc == WKIM_OK)
        rc = reply_room((void **)&r->mentions, r->n_convs, sizeof(*r->mentions));
    if (rc == WKIM_OK)
        rc = reply_room((void **)&r->convs, r->n_convs, sizeof(*r->convs));
    if (rc == WKIM_OK)
        rc = reply_room((void **)&r->first, r->n_convs, sizeof(*r->first));
    if (rc != WKIM_OK)
        return rc;
    const size_t first = r->n_messages, at = r->n_convs++;
    struct wk_cursor m = wk_cursor(row.recents);
    while (rc == WKIM_OK && wk_cursor_left(&m) && !m.bad)
        rc = reply_add_message(r, wk_cursor_str(&m));
    r->first[at] = (uint32_t)first;
    r->mentions[at] = (wkim_mention){ sizeof(wkim_mention), row.mention_seq };
    r->settings[at] = (wkim_conversation_settings){ .size = sizeof(r->settings[at]),
                                                    .mute_until = (int64_t)set.mute_until,
                                                    .extra = set.extra,
                                                    .pinned = set.pinned };
    r->convs[at] = (wkim_conversation){ .size = sizeof(wkim_conversation),
                                        .channel_id = row.channel_id,
                                        .stored_id = row.stored_id,
                                        .channel_type = row.type,
                                        .unread = (int64_t)row.unread,
                                        .timestamp_ms = row.timestamp_ms,
                                        .last_msg_seq = row.last_seq,
                                        .last_client_msg_no = row.last_client_msg_no,
                                        .readed_to_msg_seq = row.read_seq,
                                        .version = row.version,
                                        .updated_ms = row.updated_ms,
                                        .state = row.state & (uint8_t)~IM_CONV_HAS_SETTINGS,
                                        .deleted_to_seq = row.deleted_seq,
                                        .active_ms = row.active_ms,
                                        .n_recents = r->n_messages - first };
    return rc;
}

static int reply_add_next(struct wkim_reply *r, struct wk_cursor *c, enum wk_reply_layout layout)
{
    if (layout == WK_REPLY_RECORDS)
        return reply_add_message(r, wk_cursor_str(c));
    if (layout == WK_REPLY_CONVERSATIONS)
        return reply_add_conversation(r, c);
    wkim_slice s = wk_cursor_str(c);
    int64_t a = (int64_t)wk_cursor_u64(c), b = (int64_t)wk_cursor_u64(c);
    return reply_add_row(r, s, a, b, (int64_t)wk_cursor_u64(c));
}

/* ---- rows that have a struct of their own ---------------------------------------------------- */

static void reply_make_member(void *item, const struct wk_reply_row *row)
{
    *(wkim_member *)item = (wkim_member){ .size = sizeof(wkim_member),
                                          .uid = row->text,
                                          .row = (uint64_t)row->number[0],
                                          .created_ms = (uint64_t)row->number[1],
                                          .updated_ms = (uint64_t)row->number[2] };
}

static void reply_make_device(void *item, const struct wk_reply_row *row)
{
    *(wkim_device *)item = (wkim_device){ .size = sizeof(wkim_device),
                                          .uid = row->text,
                                          .device_flag = (uint8_t)row->number[0],
                                          .session_id = (uint64_t)row->number[2] };
}

static void reply_make_device_item(void *item, const struct wk_reply_row *row)
{
    struct im_device_item d;

    (void)im_device_item_decode(&d, row->text); /* Missing fields are 0. */
    *(wkim_device *)item = (wkim_device){ .size = sizeof(wkim_device),
                                          .uid = d.uid,
                                          .device_flag = d.flag,
                                          .device_id = d.id,
                                          .session_id = im_conn_id(d.conn),
                                          .node_id = im_conn_node(d.conn),
                                          .signed_in_ms = d.signed_in_ms,
                                          .connections = (uint32_t)d.connections,
                                          .own_token = d.own_token };
}

static void reply_make_channel(void *item, const struct wk_reply_row *row)
{
    *(wkim_channel_name *)item = (wkim_channel_name){ .size = sizeof(wkim_channel_name),
                                                      .stored_id = row->text,
                                                      .channel_type = (uint8_t)row->number[0],
                                                      .deleted_to_seq = (uint64_t)row->number[1] };
}

/* Of two rows. */
static void reply_make_plugin(void *item, const struct wk_reply_row *row)
{
    *(wkim_plugin *)item = (wkim_plugin){ .size = sizeof(wkim_plugin),
                                          .uid = row[0].text,
                                          .plugin_no = row[1].text,
                                          .bound_ms = (uint64_t)row[0].number[0] };
}

/* Of three rows. */
static void reply_make_record(void *item, const struct wk_reply_row *row)
{
    *(wkim_record *)item = (wkim_record){ .size = sizeof(wkim_record),
                                          .partition = row[0].text,
                                          .key = row[1].text,
                                          .value = row[2].text,
                                          .version = (uint64_t)row[0].number[0] };
}

/* Of two rows. */
static void reply_make_file(void *item, const struct wk_reply_row *row)
{
    *(wkim_file *)item = (wkim_file){ .size = sizeof(wkim_file),
                                      .file_id = row[0].text,
                                      .url = row[1].text,
                                      .expires_ms = (uint64_t)row[0].number[0] };
}

static const struct reply_item {
    size_t size, rows;
    void (*make)(void *item, const struct wk_reply_row *row);
} reply_items[WK_REPLY_LAYOUTS] = {
    [WK_REPLY_MEMBERS] = { sizeof(wkim_member), 1, reply_make_member },
    [WK_REPLY_DEVICES] = { sizeof(wkim_device), 1, reply_make_device },
    [WK_REPLY_ONLINE] = { sizeof(wkim_device), 1, reply_make_device },
    [WK_REPLY_DEVICE_ITEMS] = { sizeof(wkim_device), 1, reply_make_device_item },
    [WK_REPLY_CHANNELS] = { sizeof(wkim_channel_name), 1, reply_make_channel },
    [WK_REPLY_PLUGINS] = { sizeof(wkim_plugin), 2, reply_make_plugin },
    [WK_REPLY_STORE] = { sizeof(wkim_record), 3, reply_make_record },
    [WK_REPLY_FILES] = { sizeof(wkim_file), 2, reply_make_file },
};

/* By place in the question, then by connection. */
static int reply_by_position(const void *a, const void *b)
{
    const struct wk_reply_row *x = a, *y = b;

    if (x->number[1] != y->number[1])
        return x->number[1] < y->number[1] ? -1 : 1;
    return x->number[2] < y->number[2] ? -1 : x->number[2] > y->number[2];
}

static int reply_make_items(struct wkim_reply *r)
{
    const struct reply_item *how = &reply_items[r->layout];

    if (!how->make || !r->n_rows)
        return WKIM_OK;
    if (r->n_rows % how->rows)
        return WKIM_ECORRUPT;
    if (r->layout == WK_REPLY_ONLINE || r->layout == WK_REPLY_DEVICE_ITEMS)
        qsort(r->rows, r->n_rows, sizeof(*r->rows), reply_by_position);
    const size_t n = r->n_rows / how->rows;
    char *items = wk_calloc(n, how->size);
    if (!items)
        return WKIM_ENOMEM;
    for (size_t i = 0; i < n; i++)
        how->make(items + i * how->size, &r->rows[i * how->rows]);
    r->items = items;
    r->n_items = n;
    return WKIM_OK;
}

void wk_reply_fill(struct wkim_reply *r, struct wk_buf *out_take, enum wk_reply_layout layout)
{
    int rc = WKIM_OK;

    wk_buf_fini(&r->bytes);
    r->bytes = *out_take;
    *out_take = (struct wk_buf)WK_BUF_INIT;
    r->layout = layout;
    if (layout == WK_REPLY_NONE || layout == WK_REPLY_JSON)
        return;
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->bytes));
    if (layout == WK_REPLY_CONVERSATION_PAGE) {
        rc = reply_add_row(r, wk_cursor_str(&c), 0, 0, 0);
        layout = WK_REPLY_CONVERSATIONS;
    }
    while (rc == WKIM_OK && wk_cursor_left(&c) && !c.bad)
        rc = reply_add_next(r, &c, layout);
    if (rc == WKIM_OK && c.bad)
        rc = WKIM_ECORRUPT;
    if (rc == WKIM_OK)
        rc = reply_make_items(r);
    if (rc != WKIM_OK)
        wk_reply_result(r, rc, 0);
}

/* ---- readers --------------------------------------------------------------------------------- */

int wkim_reply_kind(const wkim_reply *r) { return r ? r->kind : 0; }
uint64_t wkim_reply_tag(const wkim_reply *r)
{
    return r ? r->tag : 0;
}
void *wkim_reply_user(const wkim_reply *r)
{
    return (void *)(uintptr_t)wkim_reply_tag(r);
}
int wkim_reply_code(const wkim_reply *r)
{
    return r ? r->code : wk_refuse(WKIM_EINVAL, "%s", wkim_reply_error(r));
}
int wkim_reply_reason(const wkim_reply *r) { return r ? r->reason : WKIM_REASON_UNKNOWN; }
const char *wkim_reply_error(const wkim_reply *r)
{
    if (!r)
        return "the reply is NULL, as after a timeout of wkim_queue_next";
    return r->remote ? r->remote->error : r->text;
}

size_t wkim_reply_count(const wkim_reply *r)
{
    if (!r)
        return 0;
    switch (r->layout) {
    case WK_REPLY_RECORDS: return r->n_messages;
    case WK_REPLY_CONVERSATIONS:
    case WK_REPLY_CONVERSATION_PAGE: return r->n_convs;
    case WK_REPLY_NAMES: return r->n_rows;
    default: return r->n_items;
    }
}

wkim_slice wkim_reply_name(const wkim_reply *r, size_t i)
{
    WK_REMOTE_SLICE(i);
    return r->layout == WK_REPLY_NAMES && i < r->n_rows ? r->rows[i].text : wk_slice(NULL, 0);
}

wkim_slice wkim_reply_json(const wkim_reply *r)
{
    WK_REMOTE_SLICE(0);
    return r->layout == WK_REPLY_JSON ? wk_buf_slice(&r->bytes) : wk_slice(NULL, 0);
}

const wkim_page *wkim_reply_page(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return r->page.size ? &r->page : NULL;
}

const wkim_message *wkim_reply_message(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    return r->layout == WK_REPLY_RECORDS && i < r->n_messages ? &r->messages[i] : NULL;
}

const wkim_thread *wkim_reply_thread(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    return r->threads && i < r->n_messages ? &r->threads[i] : NULL;
}

const wkim_conversation *wkim_reply_conversation(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    return i < r->n_convs ? &r->convs[i] : NULL;
}

const wkim_message *wkim_reply_recent(const wkim_reply *r, size_t conversation, size_t i)
{
    const wkim_conversation *c = wkim_reply_conversation(r, conversation);

    if (!c || i >= c->n_recents)
        return NULL;
    WK_REMOTE_PART(r->first[conversation] + i);
    return &r->messages[r->first[conversation] + i];
}

static const void *reply_item(const wkim_reply *r, size_t i,
                              void (*make)(void *item, const struct wk_reply_row *row))
{
    const struct reply_item *how = &reply_items[r->layout];

    return how->make == make && i < r->n_items ? (const char *)r->items + i * how->size : NULL;
}

const wkim_member *wkim_reply_member(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    return reply_item(r, i, reply_make_member);
}

const wkim_device *wkim_reply_device(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    const wkim_device *d = reply_item(r, i, reply_make_device);

    return d ? d : reply_item(r, i, reply_make_device_item);
}

const wkim_channel_name *wkim_reply_channel(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    return reply_item(r, i, reply_make_channel);
}

const wkim_plugin *wkim_reply_plugin(const wkim_reply *r, size_t i)
{
    return r ? reply_item(r, i, reply_make_plugin) : NULL;
}

const wkim_file *wkim_reply_file(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    return reply_item(r, i, reply_make_file);
}

const wkim_record *wkim_reply_record(const wkim_reply *r, size_t i)
{
    WK_REMOTE_PART(i);
    return reply_item(r, i, reply_make_record);
}

#define REPLY_READ(r, kind_of, member) \
    ((r) && (r)->answer == WK_ANSWER_##kind_of ? &(r)->u.member : NULL)

const wkim_sent *wkim_reply_sent(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return REPLY_READ(r, SENT, sent);
}

const wkim_trace *wkim_reply_trace(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return REPLY_READ(r, TRACE, trace);
}

const wkim_backup *wkim_reply_backup(const wkim_reply *r)
{
    return REPLY_READ(r, BACKUP, backup);
}

const wkim_backup_files *wkim_reply_backup_files(const wkim_reply *r)
{
    return wkim_reply_backup(r) ? &r->u.backup_files.files : NULL;
}

const wkim_log_line *wkim_reply_log(const wkim_reply *r)
{
    return REPLY_READ(r, LOG, log);
}

const wkim_newest *wkim_reply_newest(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return REPLY_READ(r, NEWEST, newest);
}

const wkim_deleted *wkim_reply_deleted(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return REPLY_READ(r, DELETED, deleted);
}

const wkim_history *wkim_reply_history(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return REPLY_READ(r, HISTORY, history);
}

const wkim_channel_info *wkim_reply_channel_info(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return REPLY_READ(r, CHANNEL_INFO, channel_info);
}

const wkim_coverage *wkim_reply_coverage(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return REPLY_READ(r, COVERAGE, coverage);
}

const wkim_presence *wkim_reply_presence(const wkim_reply *r)
{
    return REPLY_READ(r, PRESENCE, presence);
}

const wkim_connections *wkim_reply_connections(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return REPLY_READ(r, CONNECTIONS, connections);
}

const wkim_unread *wkim_reply_unread(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return REPLY_READ(r, UNREAD, unread);
}
