/* Rows that say what the webhooks have not been told of yet: stored messages (msg.notify), stored
 * messages whose receivers are to be looked up (msg.offline, msg.push), connections that came or
 * went (user.onlinestatus, see status.c).  A row of a message is written with it and names it; the
 * message itself is read back when the request is built, unless the leader still has a copy. */
#include "im/internal.h"
#include "base/be64.h"
#include "im/queue_rows.h"

/* Of a queue.  The first three events are older than the list of them. */
static uint8_t pending_table(enum im_pending what)
{
    static const uint8_t first[] = { [IM_PENDING_NOTIFY] = IM_TABLE_NOTIFY,
                                     [IM_PENDING_OFFLINE] = IM_TABLE_OFFLINE,
                                     [IM_PENDING_ONLINESTATUS] = IM_TABLE_STATUS };

    if (what == IM_PENDING_REPORT) /* an erasure scans it */
        return IM_TABLE_REPORT_QUEUE;
    return what < sizeof(first) ? first[what] : (uint8_t)(IM_TABLE_PENDING + (int)what);
}

/* Its rows name a message, which is read with them. */
static bool pending_is_message(enum im_pending what)
{
    return what == IM_PENDING_NOTIFY || what == IM_PENDING_OFFLINE || what == IM_PENDING_STREAM;
}

static uint64_t pending_row_id(wkim_slice key)
{
    struct wk_cursor c = wk_cursor(key);
    return wk_cursor_u64(&c);
}

void im_pending_put(struct im_slot *is, struct wk_txn *txn, enum im_pending what, uint64_t id,
                    wkim_slice value)
{
    uint8_t k[8];

    wk_row_put(txn, wk_slot_id(is->slot), pending_table(what), wk_put_be64(k, id), value);
}

void im_pending_tell(struct im_slot *is, enum im_pending what, enum wk_class cls)
{
    if (is->im->opt.on_pending)
        is->im->opt.on_pending(is->im->opt.user, wk_slot_id(is->slot), what, cls);
}

int im_pending_message(struct im_slot *is, struct wk_txn *txn, uint64_t id,
                       const struct im_send_head *h, const struct wk_channel_key *key, uint64_t seq)
{
    const struct im_queued_message message = { .type = key->type, .id = key->id, .seq = seq };
    struct wk_buf b = WK_BUF_INIT;

    im_queued_message_encode(&b, &message);
    if (h->bits & IM_SEND_NOTIFY && !b.oom)
        im_pending_put(is, txn, IM_PENDING_NOTIFY, id, wk_buf_slice(&b));
    if (h->push && !b.oom)
        im_pending_put(is, txn, IM_PENDING_PUSH, id, wk_buf_slice(&b));
    if (h->bits & IM_SEND_OFFLINE) {
        const struct im_queued_receivers to = { .bits = h->bits & IM_SEND_LIST, .uids = h->uids };

        im_queued_receivers_encode(&b, &to); /* nobody else remembers them */
        if (!b.oom)
            im_pending_put(is, txn, IM_PENDING_OFFLINE, id, wk_buf_slice(&b));
    }
    const int rc = b.oom ? WKIM_ENOMEM : WKIM_OK;
    wk_buf_fini(&b);
    return rc;
}

static void pending_delete(struct im_slot *is, struct wk_txn *txn, enum im_pending what,
                           struct wk_cursor ids)
{
    uint8_t k[8];

    while (wk_cursor_left(&ids) >= 8)
        wk_row_delete(txn, wk_slot_id(is->slot), pending_table(what),
                      wk_put_be64(k, wk_cursor_u64(&ids)));
}

int im_pending_done_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    const uint8_t what = wk_cursor_u8(&c);

    if (what < IM_PENDINGS)
        pending_delete(is, txn, what, c);
    return WKIM_OK;
}

int im_pending_old_done_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    pending_delete(is, txn,
                   cmd->op == IM_NOTIFY_DONE    ? IM_PENDING_NOTIFY
                   : cmd->op == IM_OFFLINE_DONE ? IM_PENDING_OFFLINE
                                                : IM_PENDING_ONLINESTATUS,
                   wk_cursor(cmd->in));
    return WKIM_OK;
}

/* ---- classes --------------------------------------------------------------------------------- */

/* The text of user.onlinestatus is the uid and five numbers, a dash before each. */
static wkim_slice pending_status_uid(wkim_slice text)
{
    for (int dashes = 0; text.n && dashes < 5; text.n--)
        dashes += text.p[text.n - 1] == '-';
    return text;
}

/* An item of user.session.status begins with the uid, as a JSON string.  That decides the class as
 * well as the uid itself, because only its end counts. */
static wkim_slice pending_session_uid(wkim_slice json)
{
    static const char next[] = "\",\"device_flag\":";
    const uint8_t *end = json.n ? memmem(json.p, json.n, next, sizeof(next) - 1) : NULL;

    return wk_slice(json.p, end ? (size_t)(end - json.p) : 0);
}

static enum wk_class pending_class(const struct im *im, enum im_pending what, wkim_slice value)
{
    struct wk_cursor c = wk_cursor(value);
    struct wk_channel_key key;
    wkim_channel_id id;

    if (im_uid_classes(im) == 1)
        return WK_CLASS_USER;
    if (what == IM_PENDING_ONLINESTATUS) {
        struct im_queued_text status;

        (void)im_queued_text_take(&status, &c);
        return im_quota_of(im, pending_status_uid(status.text))->cls;
    }
    if (what == IM_PENDING_SESSION) {
        struct im_queued_text session;

        (void)im_queued_text_take(&session, &c);
        return im_is_visitor(im, pending_session_uid(session.text)) ? WK_CLASS_VISITOR
                                                                    : WK_CLASS_USER;
    }
    if (!pending_is_message(what) && what != IM_PENDING_PUSH && what != IM_PENDING_UNREAD)
        return WK_CLASS_USER;
    im_channel_key_decode(&c, &key);
    wkim_channel_id_read(&id, key.type, key.id);
    return im_class_of_channel(im, key.type, &id);
}

/* ---- reader threads -------------------------------------------------------------------------- */

struct rows {
    const struct im *im;
    enum im_pending what;
    enum wk_class cls;
    struct wk_buf out; /* repeated (u64 id, str value) */
    uint64_t n, max;
    size_t bytes_max;
};

static int pending_take_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct rows *r = arg;

    if (pending_class(r->im, r->what, value) != r->cls)
        return 0;
    if (r->n == r->max || r->out.n >= r->bytes_max)
        return 1; /* one more is there */
    r->n++;
    wk_buf_u64(&r->out, pending_row_id(key));
    wk_buf_str(&r->out, value);
    return r->out.oom ? WKIM_ENOMEM : 0;
}

/* What a message's row stands for; nothing when the message is gone. */
static int pending_add_message(struct wk_store *st, uint32_t slot, enum im_pending what,
                               uint64_t id, wkim_slice value, struct wk_buf *out)
{
    struct wk_cursor c = wk_cursor(value);
    struct im_queued_message m;
    struct im_queued_receivers to;
    struct wk_buf row = WK_BUF_INIT, send = WK_BUF_INIT;
    struct im_send_head h = {.bits = 0};
    struct im_queued_woken woken = { 0 };
    struct wk_record r;
    int rc = WKIM_ENOTFOUND;

    (void)im_queued_message_take(&m, &c);
    const struct wk_channel_key key = { m.type, m.id };
    if (what == IM_PENDING_OFFLINE && im_queued_receivers_take(&to, &c)) {
        h.bits = to.bits & IM_SEND_LIST;
        h.uids = to.uids;
        if (to.bits & IM_QUEUED_UNACKED) { /* as im_offline_again reads it */
            wk_buf_u8(&send, IM_QUEUED_UNACKED);
            wk_buf_str(&send, to.uids);
            h.uids = WK_LIT("");
        } else if (to.bits & IM_QUEUED_WOKEN) {
            c.bad |= im_queued_woken_decode(&woken, to.uids) != WKIM_OK;
            h = (struct im_send_head){ .bits = IM_SEND_LIST, .uids = woken.uids };
        }
    }
    if (!c.bad && im_channel_key_fits(&key))
        rc = wk_message_get(st, slot, &key, m.seq, &row);
    if (rc == WKIM_OK && key.type == WKIM_CHANNEL_THREAD) {
        struct wk_row_channel thread = { 0 };

        rc = wk_channel_get(st, slot, &key, &thread);
        rc = rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
        h.root_seq = thread.root_seq;
        h.in_thread = thread.root_seq != 0;
    }
    if (rc == WKIM_OK && what == IM_PENDING_OFFLINE &&
        wk_record_decode(&r, wk_buf_slice(&row)) == WKIM_OK) {
        if (woken.uids.n && !r.revoker.n)
            r.payload = woken.payload;
        im_send_encode(&send, &h, &r);
    } else {
        send.n = 0;
    }
    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND) {
        wk_buf_u64(out, id);
        wk_buf_str(out, wk_buf_slice(what == IM_PENDING_OFFLINE ? &send : &row));
        rc = out->oom || send.oom ? WKIM_ENOMEM : WKIM_OK;
    }
    wk_buf_fini(&row);
    wk_buf_fini(&send);
    return rc;
}

int im_pending_read(struct im *im, enum im_pending what, enum wk_class cls, uint32_t slot,
                    uint64_t from_id, uint32_t max, size_t bytes_max, struct wk_buf *out,
                    bool *more)
{
    struct wk_store *st = wk_cluster_store(im->opt.cluster);
    struct rows r = { .im = im, .what = what, .cls = cls, .max = max, .bytes_max = bytes_max };
    uint8_t k[8];
    int rc = wk_row_scan(st, slot, pending_table(what), wk_slice(NULL, 0),
                         wk_put_be64(k, from_id), pending_take_row, &r);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r.out));

    *more = rc == 1;
    rc = rc < 0 ? rc : WKIM_OK;
    while (rc == WKIM_OK && wk_cursor_left(&c)) {
        if (out->n >= bytes_max) {
            *more = true;
            break;
        }
        uint64_t id = wk_cursor_u64(&c);
        wkim_slice value = wk_cursor_str(&c);
        if (pending_is_message(what)) {
            rc = pending_add_message(st, slot, what, id, value, out);
            continue;
        }
        wk_buf_u64(out, id);
        wk_buf_str(out, value);
        rc = out->oom ? WKIM_ENOMEM : WKIM_OK;
    }
    wk_buf_fini(&r.out);
    return rc;
}

struct look {
    const struct wk_channel_key *key;
    uint64_t seq;
    uint32_t left;
};

static int pending_is_row_of(void *arg, wkim_slice row, wkim_slice value)
{
    struct look *l = arg;
    struct im_queued_message m;
    (void)row;

    if (l->left-- == 0)
        return 2;
    return im_queued_message_decode(&m, value) == WKIM_OK && m.type == l->key->type &&
           wk_slice_eq(m.id, l->key->id) && m.seq == l->seq;
}

int im_pending_find(struct im *im, enum im_pending what, uint32_t slot, uint64_t id, uint32_t looks,
                    const struct wk_channel_key *key, uint64_t seq)
{
    struct wk_store *st = wk_cluster_store(im->opt.cluster);
    struct look l = {key, seq, looks};
    struct wk_buf row = WK_BUF_INIT;
    uint8_t k[8];

    if (!id) {
        const int rc = wk_row_scan(st, slot, pending_table(what), wk_slice(NULL, 0),
                                   wk_slice(NULL, 0), pending_is_row_of, &l);
        return rc == 2 ? WKIM_EBUSY : rc;
    }
    const int rc = wk_row_get(st, slot, pending_table(what), wk_put_be64(k, id), &row);
    wk_buf_fini(&row);
    return rc == WKIM_OK ? 1 : rc == WKIM_ENOTFOUND ? 0 : rc;
}

static int pending_count_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct rows *r = arg;
    (void)key;

    r->n += pending_class(r->im, r->what, value) == r->cls;
    return 0;
}

uint64_t im_pending_count(struct im *im, enum im_pending what, enum wk_class cls, uint32_t slot)
{
    struct rows r = { .im = im, .what = what, .cls = cls };
    int rc = wk_row_scan(wk_cluster_store(im->opt.cluster), slot, pending_table(what),
                         wk_slice(NULL, 0), wk_slice(NULL, 0), pending_count_row, &r);
    /* After a failed count one row is assumed: reading finds what is really there. */
    return rc < 0 && r.n == 0 ? 1 : r.n;
}

bool im_message_may_have_changed(const struct im *im, const struct wk_record *copy)
{
    const uint64_t skew_ms = 1000; /* an earlier leader may have stamped the message */
    const struct wk_channel_key key = { copy->channel_type, copy->channel_id };
    struct wk_cluster *cl = im->opt.cluster;
    struct wk_slot *slot = wk_cluster_slot(cl, im_channel_slot(cl, key.type, key.id));

    return !wk_slot_term(slot) || im_slot_of(slot)->altered_ms + skew_ms >= copy->timestamp_ms;
}

bool im_messages_are_unchanged(const struct im *im, uint32_t slot, uint64_t id)
{
    struct wk_slot *s = wk_cluster_slot(im->opt.cluster, slot);

    return wk_slot_term(s) && im_slot_of(s)->altered_id < id;
}

void im_pending_given_up(struct im *im, uint32_t shard, enum im_pending what, int64_t message_id,
                         uint64_t wall_ms)
{
    im_recent_note(&im->shards[shard].recent, IM_RECENT_GIVEN_UP, message_id, what, wall_ms);
}
