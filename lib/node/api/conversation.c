#include "node/reply.h"
#include "base/hash.h"
#include "base/limits.h"
#include "im/conversation/version3.h"
#include "im/answer.h"
#include "im/state_requests.h"
#include "im/sync_requests.h"
#include "node/api/target.h"
#include "node/service/catch_up.h"
#include "node/service/client.h"
#include "node/node.h"

/* Writes the number of keys, then each key, with `seq` behind it where wanted.  On failure *in is
 * freed. */
static int conversation_put_channels(struct wkim_node *n, struct wk_buf *in,
                                     const wkim_channel_pos *channels, size_t n_channels,
                                     wkim_slice uid, bool numbers)
{
    uint32_t slot;
    int rc = wk_api_check_given("channels", channels, n_channels);

    wk_buf_varint(in, n_channels);
    for (size_t i = 0; rc == WKIM_OK && i < n_channels; i++) {
        const wkim_channel_pos *p = &channels[i];
        rc = wk_api_put_channel(n, in, p->channel_type, p->channel_id, uid, &slot);
        if (numbers)
            wk_buf_u64(in, p->message_seq);
    }
    if (rc != WKIM_OK)
        wk_buf_fini(in);
    return rc;
}

/* Messages with each conversation. */
static uint32_t conversation_recents(uint32_t v)
{
    return v == 0 ? 1 : v > 10000 ? 10000 : v;
}

static int conversation_sync_named(wkim_node *n, uint16_t op, wkim_slice uid,
                                   const wkim_channel_pos *channels, size_t n_channels,
                                   uint32_t recents, wkim_queue *q, uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_ready_uid(n, uid);

    if (rc == WKIM_OK)
        rc = wk_api_check_count("channels", n_channels, 10000);
    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&in, uid);
    wk_buf_u32(&in, conversation_recents(recents));
    rc = conversation_put_channels(n, &in, channels, n_channels, uid, false);
    if (rc != WKIM_OK)
        return rc;
    return wk_api_send(n, op, wk_api_slot(n, uid), &in, WK_REPLY_CONVERSATIONS,
                       NULL, wk_slice(NULL, 0), q, tag);
}

static void conversation_fill_partial(struct wk_api_call *a, struct wkim_reply *r)
{
    if (r->code == WKIM_OK)
        WK_REPLY_PAGE(r, .more = a->call.number[1] != 0);
}

static int conversation_sync_all(wkim_node *n, uint16_t op, const wkim_conversation_query *c,
                                 bool partial, wkim_queue *q, uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_ready_uid(n, c->uid);

    if (rc == WKIM_OK)
        rc = wk_api_check_count("last_msg_seqs", c->n_last_msg_seqs, WK_LIST_UIDS_MAX);
    if (rc == WKIM_OK)
        rc = wk_api_check_count("exclude_types", c->n_exclude_types, 255);
    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&in, c->uid);
    wk_buf_u64(&in, c->version > 0 ? (uint64_t)c->version : 0);
    wk_buf_u32(&in, conversation_recents(c->recents));
    wk_buf_u8(&in, (c->only_unread == 1) | (partial ? IM_SYNC_PARTIAL : 0));
    wk_buf_u32(&in, c->page > 0 ? (uint32_t)c->page : 0);
    wk_buf_u32(&in, c->page_size > 0 ? (uint32_t)c->page_size : 0);
    wk_buf_varint(&in, c->n_exclude_types);
    wk_buf_bytes(&in, c->exclude_types, c->n_exclude_types);
    rc = conversation_put_channels(n, &in, c->last_msg_seqs, c->n_last_msg_seqs, c->uid, true);
    if (rc != WKIM_OK)
        return rc;
    return wk_api_send(n, op, wk_api_slot(n, c->uid), &in, WK_REPLY_CONVERSATIONS,
                       partial ? conversation_fill_partial : NULL, wk_slice(NULL, 0), q, tag);
}

int wkim_conversation_sync(wkim_node *n, const wkim_conversation_query *given, wkim_queue *q,
                           uint64_t tag)
{
    WK_REMOTE_READ(&given);
    wkim_conversation_query query;
    const wkim_conversation_query *c = &query;
    const int rc = WK_SIZED_IN(&query, given, "wkim_conversation_query");

    if (rc != WKIM_OK)
        return rc;
    const bool enforce = c->enforce != WKIM_ENFORCE_OFF;
    if (c->n_channels)
        return conversation_sync_named(
            n, enforce ? IM_CONV_SYNC_CHANNELS_AS : IM_CONV_SYNC_CHANNELS, c->uid, c->channels,
            c->n_channels, c->recents, q, tag);
    return conversation_sync_all(n, enforce ? IM_CONV_SYNC_AS : IM_CONV_SYNC, c, false, q, tag);
}

int wk_node_sync(wkim_node *n, const wkim_conversation_query *c, struct wk_sync_options how,
                 wkim_queue *q, uint64_t tag)
{
    const bool all = how.catch_up && !c->only_unread;
    const bool enforce = c->enforce != WKIM_ENFORCE_OFF;
    const uint16_t plain = enforce || how.catch_up ? IM_CONV_SYNC_AS : IM_CONV_SYNC;

    return conversation_sync_all(n, all ? IM_CONV_CATCH_UP : plain, c, how.partial, q, tag);
}

bool wk_reply_sync_is_partial(const wkim_reply *r)
{
    return r->page.more;
}

static void conversation_fill_unread(struct wk_api_call *a, struct wkim_reply *r)
{
    uint64_t messages = 0, conversations = 0;

    (void)a;
    for (size_t i = 0; i < r->n_convs; i++) {
        messages += r->convs[i].unread > 0 ? (uint64_t)r->convs[i].unread : 0;
        conversations += r->convs[i].unread > 0;
    }
    if (r->code == WKIM_OK)
        WK_REPLY_ANSWER(r, UNREAD, unread, .messages = messages, .conversations = conversations);
}

int wkim_conversation_unread(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&uid);
    struct wk_buf in = WK_BUF_INIT;
    const int rc = wk_api_ready_uid(n, uid);

    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&in, uid);
    wk_buf_u64(&in, 0);
    wk_buf_u32(&in, 1);
    wk_buf_u8(&in, 1); /* only those with unread messages */
    wk_buf_u32(&in, 0);
    wk_buf_u32(&in, 0);
    wk_buf_varint(&in, 0);
    wk_buf_varint(&in, 0);
    return wk_api_send(n, IM_CONV_SYNC_AS, wk_api_slot(n, uid), &in, WK_REPLY_CONVERSATIONS,
                       conversation_fill_unread, wk_slice(NULL, 0), q, tag);
}

int wkim_conversation_sync_channels(wkim_node *n, wkim_slice uid, const wkim_channel_pos *channels,
                                    size_t n_channels, uint32_t recents, wkim_queue *q,
                                    uint64_t tag)
{
    WK_REMOTE_READ(&uid, &channels, &n_channels, &recents);
    return conversation_sync_named(n, IM_CONV_SYNC_CHANNELS_AS, uid, channels, n_channels, recents,
                                   q, tag);
}

int wkim_conversation_channels(wkim_node *n, wkim_slice uid, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&uid);
    struct wk_buf in = WK_BUF_INIT;
    int rc = wk_api_ready_uid(n, uid);

    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&in, uid);
    return wk_api_send(n, IM_CONV_CHANNELS, wk_api_slot(n, uid), &in, WK_REPLY_CHANNELS, NULL,
                       wk_slice(NULL, 0), q, tag);
}

/* The channel must be one of uid's own: nobody has a conversation between two others. */
static int conversation_check_pair(wkim_slice uid, wkim_slice channel_id, uint8_t type)
{
    wkim_channel_id id;

    wkim_channel_id_read(&id, type, channel_id);
    return type == WKIM_CHANNEL_PERSON && id.n_uids && !wkim_channel_id_peer(&id, uid).n
               ? wk_refuse(WKIM_EINVAL, "channel_id is a pair that uid is not in")
               : WKIM_OK;
}

static int conversation_move(wkim_node *n, const struct wk_conversation_move *m, uint8_t kind,
                             wkim_queue *q, uint64_t tag)
{
    struct wk_api_target t;
    int rc = wk_api_ready_uid(n, m->uid);

    if (rc == WKIM_OK)
        rc = wk_api_check_id("channel_id", m->channel_id);
    if (rc == WKIM_OK && !m->enforce) /* the access rule has its own refusal */
        rc = conversation_check_pair(m->uid, m->channel_id, m->channel_type);
    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, m->channel_type, m->channel_id, m->uid);
    if (rc != WKIM_OK)
        return rc;
    wk_buf_str(&t.request, m->uid);
    im_channel_key_encode(&t.request, t.key.type, t.key.id);
    wk_buf_u8(&t.request, kind);
    wk_buf_u64(&t.request, m->unread > 0 ? (uint64_t)m->unread : 0);
    wk_buf_u64(&t.request, wk_clock_wall_ms(n->clock));
    if (m->forward)
        im_conv_forward_put(&t.request);
    return wk_api_target_send_for(&t, m->enforce ? m->uid : WK_LIT(""), IM_CONV_MOVE,
                                  wk_api_slot(n, m->uid), WK_REPLY_NONE, NULL, q, tag);
}

int wk_conversation_clear_unread(wkim_node *n, const struct wk_conversation_move *m, wkim_queue *q,
                                 uint64_t tag)
{
    return conversation_move(n, m, IM_CONV_CLEAR, q, tag);
}

int wk_conversation_set_unread(wkim_node *n, const struct wk_conversation_move *m, wkim_queue *q,
                               uint64_t tag)
{
    return conversation_move(n, m, IM_CONV_SET, q, tag);
}

int wk_conversation_activate(wkim_node *n, const struct wk_conversation_move *m, wkim_queue *q,
                             uint64_t tag)
{
    return conversation_move(n, m, IM_CONV_SHOW, q, tag);
}

int wkim_conversation_clear_unread(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                   uint8_t channel_type, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&uid, &channel_id, &channel_type);
    const struct wk_conversation_move m = { uid, channel_id, channel_type, true, 0, false };

    return conversation_move(n, &m, IM_CONV_CLEAR, q, tag);
}

int wkim_conversation_set_unread(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                                 uint8_t channel_type, int64_t unread, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&uid, &channel_id, &channel_type, &unread);
    const struct wk_conversation_move m = { uid, channel_id, channel_type, true, unread, false };

    return conversation_move(n, &m, IM_CONV_SET, q, tag);
}

int wkim_conversation_delete(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                             uint8_t channel_type, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&uid, &channel_id, &channel_type);
    /* Anybody may take a channel off their own list. */
    const struct wk_conversation_move m = { uid, channel_id, channel_type, false, 0, false };

    return conversation_move(n, &m, IM_CONV_HIDE, q, tag);
}

int wkim_conversation_activate(wkim_node *n, wkim_slice uid, wkim_slice channel_id,
                               uint8_t channel_type, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&uid, &channel_id, &channel_type);
    const struct wk_conversation_move m = { uid, channel_id, channel_type, true, 0, false };

    return conversation_move(n, &m, IM_CONV_SHOW, q, tag);
}

int wkim_command_bind(wkim_node *n, wkim_slice uid, wkim_slice channel_id, uint8_t channel_type,
                      int bind, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&uid, &channel_id, &channel_type, &bind);
    struct wk_buf in = WK_BUF_INIT, sid = WK_BUF_INIT;
    uint32_t slot;
    int rc = wk_api_ready_uid(n, uid);

    if (rc == WKIM_OK)
        rc = wk_api_check_id("channel_id", channel_id);
    if (rc == WKIM_OK)
        rc = conversation_check_pair(uid, channel_id, channel_type);
    if (rc != WKIM_OK)
        return rc;
    wk_channel_id_put(&sid, channel_type, channel_id, uid, true);
    rc = wk_api_channel_slot(n, channel_type, &sid, &slot);
    if (rc != WKIM_OK) {
        wk_buf_fini(&sid);
        return rc;
    }
    wk_buf_str(&in, uid);
    im_channel_key_encode(&in, channel_type, wk_buf_slice(&sid));
    wk_buf_u8(&in, bind ? IM_CONV_BIND : IM_CONV_DROP);
    wk_buf_u64(&in, 0);
    wk_buf_u64(&in, wk_clock_wall_ms(n->clock));
    wk_buf_fini(&sid);
    return wk_api_send(n, IM_CONV_MOVE, wk_api_slot(n, uid), &in, WK_REPLY_NONE, NULL,
                       wk_slice(NULL, 0), q, tag);
}

/* ---- list in pages --------------------------------------------------------------------------- */

#define CURSOR_FORMAT 1

/* Base64 of: u8 format, u32 crc of the uid, u64 since_ms, u64 start_ms, key.  In the order of
 * activation, its time follows. */
struct cursor {
    uint64_t since_ms, start_ms;
    struct wk_channel_key after;
    bool by_activation;
    uint64_t activation_ms;
};

static void conversation_put_cursor(struct wk_buf *b, const struct cursor *t, uint32_t uid_crc)
{
    wk_buf_u8(b, CURSOR_FORMAT);
    wk_buf_u32(b, uid_crc);
    wk_buf_u64(b, t->since_ms);
    wk_buf_u64(b, t->start_ms);
    im_channel_key_encode(b, t->after.type, t->after.id);
    if (t->by_activation)
        im_conv_activation_put(b, t->activation_ms);
}

/* Decoded into memory that t borrows. */
static int conversation_read_cursor(struct cursor *t, wkim_slice text, wkim_slice uid,
                                    struct wk_buf *memory)
{
    *t = (struct cursor){ 0 };
    if (text.n == 0)
        return WKIM_OK;
    if (text.n > 4 * WK_ID_BYTES_MAX)
        return wk_refuse(WKIM_EINVAL, "cursor is not of a page of this uid");
    if (wk_buf_reserve(memory, text.n) != WKIM_OK)
        return wk_refuse(WKIM_ENOMEM, "%s", wkim_strerror(WKIM_ENOMEM));
    wkim_ssize n = wk_base64_decode(memory->p, text.p, text.n);
    struct wk_cursor c = wk_cursor(wk_slice(memory->p, n > 0 ? (size_t)n : 0));
    const uint8_t format = wk_cursor_u8(&c);
    uint32_t crc = wk_cursor_u32(&c);
    t->since_ms = wk_cursor_u64(&c);
    t->start_ms = wk_cursor_u64(&c);
    im_channel_key_decode(&c, &t->after);
    t->by_activation = im_conv_activation_take(&c, &t->activation_ms);
    const bool ours = format == CURSOR_FORMAT && crc == wk_crc32c(0, uid.p, uid.n);
    return c.bad || wk_cursor_left(&c) || !ours
               ? wk_refuse(WKIM_EINVAL, "cursor is not of a page of this uid")
               : WKIM_OK;
}

static int conversation_add_cursor(struct wkim_reply *r, const struct cursor *t, uint32_t uid_crc)
{
    struct wk_buf b = WK_BUF_INIT;

    conversation_put_cursor(&b, t, uid_crc);
    r->cursor = b.oom ? NULL : wk_malloc(WK_BASE64_LEN(b.n) + 1);
    if (r->cursor) {
        wk_base64_encode(r->cursor, b.p, b.n);
        WK_REPLY_PAGE(r, .more = 1, .cursor = wk_slice(r->cursor, WK_BASE64_LEN(b.n)));
    }
    wk_buf_fini(&b);
    return r->cursor ? WKIM_OK : WKIM_ENOMEM;
}

/* Row 0 of the answer is the last key of the page.  It becomes the cursor for the next one. */
static void conversation_fill_list(struct wk_api_call *a, struct wkim_reply *r)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&a->text));
    uint32_t uid_crc = wk_cursor_u32(&c);
    struct cursor next = { 0 };
    uint64_t kept_ms = a->call.number[1];

    if (r->code != WKIM_OK || r->n_rows != 1)
        return;
    next.since_ms = wk_cursor_u64(&c);
    next.start_ms = wk_cursor_u64(&c);
    if (!next.start_ms)
        next.start_ms = a->call.number[0];
    const uint64_t covered_ms =
        next.start_ms > IM_CONV_OVERLAP_MS ? next.start_ms - IM_CONV_OVERLAP_MS : 1;
    bool reset = next.since_ms && kept_ms >= next.since_ms;
    struct wk_cursor key = wk_cursor(r->rows[0].text);
    bool more = wk_cursor_left(&key) != 0;
    int rc = WKIM_OK;
    WK_REPLY_PAGE(r, .more = 0);
    if (more) {
        im_channel_key_decode(&key, &next.after);
        next.by_activation = im_conv_activation_take(&key, &next.activation_ms);
        rc = conversation_add_cursor(r, &next, uid_crc);
    }
    if (rc != WKIM_OK) {
        wk_reply_result(r, rc, 0);
        return;
    }
    WK_REPLY_ANSWER(r, COVERAGE, coverage, .deleted_since_ms = kept_ms, .reset = reset,
                    .coverage_ms = more || reset ? 0 : covered_ms);
}

static int conversation_send_list(wkim_node *n, const wkim_conversation_page *p,
                                  const struct cursor *t, wkim_queue *q, uint64_t tag)
{
    const uint16_t op = p->enforce == WKIM_ENFORCE_OFF ? IM_CONV_LIST : IM_CONV_LIST_AS;
    const wkim_slice uid = p->uid;
    struct wk_buf in = WK_BUF_INIT, text = WK_BUF_INIT;

    wk_buf_str(&in, uid);
    wk_buf_u32(&in, p->limit);
    wk_buf_u64(&in, t->since_ms);
    im_channel_key_encode(&in, t->after.type, t->after.id);
    int rc = conversation_put_channels(n, &in, p->channels, p->n_channels, uid, false);
    if (rc != WKIM_OK)
        return rc;
    if (t->by_activation)
        im_conv_activation_put(&in, t->activation_ms);
    wk_buf_u32(&text, wk_crc32c(0, uid.p, uid.n));
    wk_buf_u64(&text, t->since_ms);
    wk_buf_u64(&text, t->start_ms);
    in.oom |= text.oom;
    rc = wk_api_send(n, op, wk_api_slot(n, uid), &in, WK_REPLY_CONVERSATION_PAGE,
                     conversation_fill_list, wk_buf_slice(&text), q, tag);
    wk_buf_fini(&text);
    return rc;
}

int wkim_conversation_list(wkim_node *n, const wkim_conversation_page *given, wkim_queue *q,
                           uint64_t tag)
{
    WK_REMOTE_READ(&given);
    struct wk_buf memory = WK_BUF_INIT;
    wkim_conversation_page page;
    const wkim_conversation_page *p = &page;
    struct cursor cursor;
    int rc = WK_SIZED_IN(&page, given, "wkim_conversation_page");

    if (rc == WKIM_OK)
        rc = wk_api_ready_uid(n, p->uid);
    if (rc == WKIM_OK)
        rc = wk_api_check_count("channels", p->n_channels, WKIM_CONVERSATION_PAGE_MAX);
    for (size_t i = 0; rc == WKIM_OK && p->channels && i < p->n_channels; i++)
        rc = wk_api_check_id("channel_id", p->channels[i].channel_id);
    if (rc == WKIM_OK)
        rc = conversation_read_cursor(&cursor, p->cursor, p->uid, &memory);
    if (rc == WKIM_OK && p->cursor.n == 0) { /* later pages have it in their cursor */
        const bool ours = p->coverage_ms <= wk_clock_wall_ms(n->clock);
        cursor.since_ms = ours ? p->coverage_ms : 1; /* a cursor of another server */
    }
    if (rc == WKIM_OK)
        rc = conversation_send_list(n, p, &cursor, q, tag);
    wk_buf_fini(&memory);
    return rc;
}

/* A listing that a node of 0.10.0 has begun goes on in that node's order. */
int wk_conversation_list_by_activation(wkim_node *n, const wkim_conversation_page *p, wkim_queue *q,
                                       uint64_t tag)
{
    const struct cursor first = { .by_activation = true };

    if (p->cursor.n)
        return wkim_conversation_list(n, p, q, tag);
    const int rc = wk_api_ready_uid(n, p->uid);
    return rc == WKIM_OK ? conversation_send_list(n, p, &first, q, tag) : rc;
}

int wkim_conversation_retry(wkim_node *n, wkim_slice uid, const wkim_channel_pos *channels,
                            size_t n_channels, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&uid, &channels, &n_channels);
    const wkim_conversation_page page = { .size = sizeof(page), .uid = uid, .channels = channels,
                                          .n_channels = n_channels };
    int rc = wk_api_ready_uid(n, uid);

    if (rc == WKIM_OK && n_channels == 0)
        rc = wk_refuse(WKIM_EINVAL, "channels is empty");
    return rc == WKIM_OK ? wkim_conversation_list(n, &page, q, tag) : rc;
}
