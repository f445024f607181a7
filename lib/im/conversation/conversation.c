/* Conversation rows of a user, in the slot of the uid.  A row holds positions and settings;
 * unread counts are computed when they are asked for. */
#include "im/conversation/conversation.h"
#include "im/actor.h"
#include "im/conversation/account.h"
#include "im/conversation/cleared.h"
#include "im/conversation/state.h"
#include "im/history_requests.h"
#include "im/outbox.h"

/* ---- rows; in the round under way, an empty value is a deleted row --------------------------- */

static int conversation_round_key(struct wk_buf *out, wkim_slice uid,
                                  const struct wk_channel_key *ch)
{
    wk_buf_str(out, uid);
    im_channel_key_encode(out, ch->type, ch->id);
    return out->oom ? WKIM_ENOMEM : WKIM_OK;
}

int im_conv_get(struct im_slot *is, wkim_slice uid, const struct wk_channel_key *ch,
                struct wk_row_conversation *out)
{
    struct wk_buf key = WK_BUF_INIT;
    wkim_slice row;
    int rc = is->round.count ? conversation_round_key(&key, uid, ch) : WKIM_ENOTFOUND;

    if (rc == WKIM_OK)
        rc = im_round_get(is, IM_ROUND_CONVERSATION, wk_buf_slice(&key), &row);
    wk_buf_fini(&key);
    if (rc == WKIM_ENOTFOUND)
        return wk_conversation_get(wk_slot_store(is->slot), wk_slot_id(is->slot), uid, ch, out);
    if (rc != WKIM_OK || !row.n)
        return rc != WKIM_OK ? rc : WKIM_ENOTFOUND;
    memcpy(out, row.p, sizeof(*out));
    return WKIM_OK;
}

bool im_conv_has_cleared(struct im_slot *is, struct im_user *u, const struct wk_channel_key *key,
                         uint64_t digest, uint64_t seq)
{
    uint64_t deleted_seq;

    if (im_cleared_get(u, digest, &deleted_seq))
        return seq <= deleted_seq;
    struct wk_row_conversation row = { 0 };
    const int rc = im_conv_get(is, wk_slice(u->uid, u->uid_len), key, &row);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return true;
    im_cleared_put(u, digest, row.deleted_seq);
    return seq <= row.deleted_seq;
}

static int conversation_store(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                              const struct wk_channel_key *ch,
                              const struct wk_row_conversation *row)
{
    struct wk_buf key = WK_BUF_INIT;
    int rc = conversation_round_key(&key, uid, ch);

    if (rc == WKIM_OK)
        rc = im_round_put(is, IM_ROUND_CONVERSATION, wk_buf_slice(&key),
                          row ? wk_slice(row, sizeof(*row)) : WK_LIT(""));
    wk_buf_fini(&key);
    if (rc != WKIM_OK)
        return rc;
    if (row)
        wk_conversation_put(txn, wk_slot_id(is->slot), uid, ch, row);
    else
        wk_conversation_delete(txn, wk_slot_id(is->slot), uid, ch);
    if (!row && !im_key_id(ch).command)
        im_conv_extra_put(is, txn, uid, ch, WK_LIT(""));
    im_account_changed(is, uid, ch, row);
    im_cleared_note(is, uid, ch, row ? row->deleted_seq : 0);
    return WKIM_OK;
}

int im_conv_put_dormant(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                        const struct wk_channel_key *ch, const struct wk_row_conversation *row,
                        struct wk_dormancy dormancy)
{
    struct wk_row_conversation before = { 0 }, after = row ? *row : before;
    struct wk_buf bytes = WK_BUF_INIT;
    struct im_index_head head;
    int rc = im_index_get(is, uid, &head, &bytes);

    wk_buf_fini(&bytes);
    if (rc == WKIM_OK && head.generation)
        rc = im_conv_get(is, uid, ch, &before);
    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    dormancy.generation = head.generation;
    after.dormancy = row && head.generation ? dormancy : (struct wk_dormancy){ 0 };
    if (head.generation)
        im_index_move(is, txn, uid, ch, &before.dormancy, &after.dormancy);
    return conversation_store(is, txn, uid, ch, row ? &after : NULL);
}

int im_conv_put(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                const struct wk_channel_key *ch, const struct wk_row_conversation *row)
{
    return im_conv_put_dormant(is, txn, uid, ch, row, (struct wk_dormancy){ .state = IM_AWAKE });
}

/* ---- commands -------------------------------------------------------------------------------- */

static bool conversation_was_erased(const struct wk_channel_key *key, uint8_t bits, wkim_slice uid)
{
    if (!(bits & (IM_ENSURE_FIRST_ERASED | IM_ENSURE_SECOND_ERASED)))
        return false;
    const bool first = wk_slice_eq(im_key_id(key).uids[0], uid);
    return bits & (first ? IM_ENSURE_FIRST_ERASED : IM_ENSURE_SECOND_ERASED);
}

int im_conv_ensure_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    struct wk_channel_key key;
    int rc = WKIM_OK;

    im_channel_key_decode(&c, &key);
    uint64_t read_seq = wk_cursor_u64(&c);
    const uint8_t bits = wk_cursor_u8(&c);
    const bool shown = bits & IM_ENSURE_SHOWN;
    uint64_t now = wk_cursor_u64(&c);
    bool command = !c.bad && im_key_id(&key).command;
    /* Rows of commands to a list remember the newest number, so that the last ack removes them. */
    bool listed = command && key.type == WKIM_CHANNEL_TEMP;
    while (rc == WKIM_OK && wk_cursor_left(&c) && !c.bad) {
        wkim_slice uid = wk_cursor_str(&c);
        struct wk_row_conversation row;
        if (c.bad)
            break;
        if (!wk_uid_fits(uid))
            continue;
        if (shown && is->announces) {
            wk_buf_str(&is->departures, uid);
            im_channel_key_encode(&is->departures, key.type, key.id);
        }
        rc = im_conv_get(is, uid, &key, &row);
        if (rc == WKIM_OK && listed && row.join_seq <= read_seq) {
            row.join_seq = read_seq + 1;
            rc = im_conv_put(is, txn, uid, &key, row.read_seq > read_seq ? NULL : &row);
            continue;
        }
        if (rc == WKIM_OK && row.kind == WK_CONVERSATION_SUSPENDED) {
            row.kind = 0;
            row.read_seq = read_seq > row.read_seq ? read_seq : row.read_seq;
            row.unread_shift = 0;
            row.updated_ms = now;
            rc = im_conv_put(is, txn, uid, &key, &row);
            continue;
        }
        if (rc != WKIM_ENOTFOUND)
            continue; /* an existing row keeps its positions */
        row = (struct wk_row_conversation){ .kind = command, .read_seq = read_seq,
                                            .join_seq = listed ? read_seq + 1 : read_seq,
                                            .created_ms = now, .updated_ms = now,
                                            .activated = shown, .state_ms = shown ? now : 0 };
        if (conversation_was_erased(&key, bits, uid))
            row.deleted_seq = read_seq;
        rc = im_conv_put(is, txn, uid, &key, &row);
    }
    return rc;
}

int im_conv_remove_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    const bool leave = cmd->op != IM_CONV_REMOVE;
    struct wk_cursor c = wk_cursor(cmd->in);
    struct wk_channel_key key;
    int rc = WKIM_OK;

    struct wk_buf commands = WK_BUF_INIT;
    im_channel_key_decode(&c, &key);
    uint64_t now_ms = leave ? wk_cursor_u64(&c) : 0;
    const wkim_channel_id id = im_key_id(&key);
    wk_channel_id_put_command(&commands, &id);
    if (commands.oom)
        rc = WKIM_ENOMEM;
    const struct wk_channel_key command = { key.type, wk_buf_slice(&commands) };
    while (rc == WKIM_OK && wk_cursor_left(&c) && !c.bad) {
        wkim_slice uid = wk_cursor_str(&c);
        struct wk_row_conversation row;
        if (c.bad)
            break;
        if (!wk_uid_fits(uid))
            continue;
        rc = leave ? im_conv_get(is, uid, &key, &row) : WKIM_ENOTFOUND;
        if (rc == WKIM_OK)
            rc = im_left_note(is, txn, uid, &key, now_ms);
        if (rc == WKIM_OK && is->announces && !id.command) {
            wk_buf_str(&is->departures, uid);
            im_channel_key_encode(&is->departures, key.type, key.id);
        }
        const bool keep = rc == WKIM_OK && cmd->op == IM_CONV_SUSPEND && !id.command;
        row.kind = WK_CONVERSATION_SUSPENDED;
        if (rc == WKIM_OK || rc == WKIM_ENOTFOUND)
            rc = im_conv_put(is, txn, uid, &key, keep ? &row : NULL);
        /* who left has no right to later commands */
        if (rc == WKIM_OK && key.type != WKIM_CHANNEL_PERSON && !id.command)
            rc = im_conv_put(is, txn, uid, &command, NULL);
    }
    wk_buf_fini(&commands);
    return rc;
}

struct position {
    wkim_slice uid;
    struct wk_channel_key key;
    uint8_t kind;
    uint64_t n, now_ms, last;
    bool open;    /* of a command */
    bool forward; /* of a request: im_conv_forward_put */
};

static int conversation_decode(struct position *p, wkim_slice in, bool with_last)
{
    struct wk_cursor c = wk_cursor(in);

    p->uid = wk_cursor_str(&c);
    im_channel_key_decode(&c, &p->key);
    p->kind = wk_cursor_u8(&c);
    p->n = wk_cursor_u64(&c);
    p->now_ms = wk_cursor_u64(&c);
    p->last = with_last ? wk_cursor_u64(&c) : 0;
    p->open = with_last && wk_cursor_left(&c);
    p->forward = !with_last && wk_cursor_left(&c);
    return c.bad || !wk_uid_fits(p->uid) ? WKIM_EPROTO : WKIM_OK;
}

/* Who comes to a channel starts with nothing unread and with the commands sent from now on. */
static void conversation_show(struct wk_row_conversation *row, const struct position *p, bool fresh)
{
    if (fresh) {
        row->kind = im_key_id(&p->key).command;
        row->read_seq = row->join_seq = p->last;
    }
    row->activated = row->kind == 0 || p->kind == IM_CONV_BIND;
    row->deleted = false;
}

/* A device that repeats its request after each hint must not cause another one. */
bool im_conv_differs(const struct wk_row_conversation *a, const struct wk_row_conversation *b)
{
    return a->read_seq != b->read_seq || a->unread_shift != b->unread_shift ||
           a->deleted_seq != b->deleted_seq || a->deleted != b->deleted ||
           a->activated != b->activated || a->kind != b->kind;
}

int im_conv_position_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct position p;
    struct wk_row_conversation row;

    if (conversation_decode(&p, cmd->in, true) != WKIM_OK)
        return WKIM_EPROTO;
    const bool shows = p.kind == IM_CONV_SHOW || p.kind == IM_CONV_BIND;
    int rc = im_conv_get(is, p.uid, &p.key, &row);
    bool fresh = rc == WKIM_ENOTFOUND;
    if (fresh) {
        if (p.kind == IM_CONV_HIDE || p.kind == IM_CONV_DROP || ((p.last == 0 || p.open) && !shows))
            return WKIM_OK;
        row = (struct wk_row_conversation){ .created_ms = p.now_ms };
    } else if (rc != WKIM_OK) {
        return rc;
    }
    if (p.kind == IM_CONV_DROP)
        return im_conv_put(is, txn, p.uid, &p.key, NULL);
    const struct wk_row_conversation before = row;
    if (p.kind != IM_CONV_HIDE)
        im_conv_resume(&row);
    if (p.kind == IM_CONV_HIDE) {
        row.deleted_seq = p.last;
        row.deleted = true;
        row.activated = false;
    } else if (shows) {
        conversation_show(&row, &p, fresh);
    } else if (p.kind == IM_CONV_SET && p.n > 0) {
        /* Exactly n unread, also when own messages are among them: they count as read only from the
         * number that was the last when this was set. */
        row.read_seq = p.n < p.last ? p.last - p.n : 0;
        row.unread_shift = (int64_t)p.last;
    } else {
        if (p.last > row.read_seq)
            row.read_seq = p.last;
        row.unread_shift = 0;
    }
    row.updated_ms = p.now_ms;
    if (cmd->call && row.kind == 0)
        cmd->call->stage = fresh || im_conv_differs(&before, &row);
    return im_conv_put(is, txn, p.uid, &p.key, &row);
}

/* ---- clear, set unread, delete: ask the channel's slot for its last number, then write ------- */

struct ask {
    struct wk_call call;
    struct im_slot *is;
    struct wk_call *waiting;
};

static void conversation_encode(struct wk_buf *out, const struct position *p)
{
    wk_buf_str(out, p->uid);
    im_channel_key_encode(out, p->key.type, p->key.id);
    wk_buf_u8(out, p->kind);
    wk_buf_u64(out, p->n);
    wk_buf_u64(out, p->now_ms);
    wk_buf_u64(out, p->last);
    if (p->open)
        wk_buf_u8(out, true);
}

/* As in WuKongIM 3, the conversation is activated if the user has it.  An unread count becomes a
 * clearing up to an earlier message, which never moves the position back. */
static void conversation_move_forward(struct im_slot *is, struct position *p)
{
    struct wk_row_conversation row;
    struct position show = *p;
    struct wk_buf in = WK_BUF_INIT;

    show.kind = IM_CONV_SHOW;
    conversation_encode(&in, &show);
    if (!in.oom && im_conv_get(is, p->uid, &p->key, &row) == WKIM_OK)
        im_propose_ahead(is, IM_CONV_POSITION, wk_buf_slice(&in));
    wk_buf_fini(&in);
    p->last = p->n < p->last ? p->last - p->n : 0;
    p->kind = IM_CONV_CLEAR;
    p->n = 0;
}

static void conversation_asked(struct wk_call *c)
{
    struct ask *a = WK_CONTAINER(c, struct ask, call);
    struct wk_call *w = a->waiting;
    struct im_slot *is = a->is;
    uint64_t last = c->number[0], gaps = c->number[1];
    const bool open = c->out.n;
    int rc = c->code;

    wk_call_fini(c);
    wk_free(a);
    if (rc != WKIM_OK) {
        w->code = rc;
        wk_call_finish(w);
        return;
    }
    struct wk_buf in = WK_BUF_INIT;
    struct position p;
    (void)conversation_decode(&p, wk_blob_slice(w->in), false); /* checked by the handler */
    p.n = p.n < last ? p.n + gaps : p.n; /* the log counts sequence numbers */
    p.last = last;
    p.open = open;
    if (p.forward)
        conversation_move_forward(is, &p);
    conversation_encode(&in, &p);
    im_propose_next(is, w, IM_CONV_POSITION, &in);
}

enum wk_call_result im_conv_move_handle(struct im_slot *is, struct wk_call *c)
{
    struct position p;
    struct wk_buf b = WK_BUF_INIT;

    c->code = conversation_decode(&p, wk_blob_slice(c->in), false);
    if (c->code != WKIM_OK || (is->im->opt.conversations_off && !im_key_id(&p.key).command))
        return WK_CALL_DONE; /* without conversations there is nothing to move */
    struct ask *a = wk_malloc(sizeof(*a));
    c->code = a ? WKIM_OK : WKIM_ENOMEM;
    if (!a)
        return WK_CALL_DONE;
    im_last_encode(&b, &(struct im_last){ .key = p.key, .count = p.kind == IM_CONV_SET ? p.n : 0,
                                          .asks_open = p.key.type == WKIM_CHANNEL_LIVE });
    *a = (struct ask){ .is = is, .waiting = c };
    im_ask(is->im, wk_slot_shard(is->slot), &a->call, IM_MESSAGE_LAST,
           im_channel_slot(is->im->opt.cluster, p.key.type, p.key.id), &b, conversation_asked);
    return WK_CALL_PENDING;
}
