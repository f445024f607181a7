/* The calls of wkim/update.h. */
#include "node/files/file_ids.h"
#include "node/api/target.h"
#include <stdio.h>
#include <wkim/access.h>
#include "im/client.h"
#include "im/update/update.h"
#include "node/admit.h"
#include "node/api/notify_cmd.h"
#include "node/api/view.h"
#include "node/service/checks.h"
#include "node/service/client.h"

#define PAGE_DEFAULT 100
#define PLACEHOLDER "{\"type\":1006,\"content\":\"This message was recalled\"}"

const char *wkim_reply_refusal(const wkim_reply *r)
{
    return r ? r->refusal : NULL;
}

const wkim_edited *wkim_reply_edited(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return r->answer == WK_ANSWER_EDITED ? &r->u.edited : NULL;
}

const wkim_updates *wkim_reply_updates(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return r->answer == WK_ANSWER_UPDATES ? &r->u.updates : NULL;
}

const wkim_deletions *wkim_reply_deletions(const wkim_reply *r)
{
    WK_REMOTE_PART(0);
    return r->answer == WK_ANSWER_UPDATES ? r->items : NULL;
}

const wkim_change *wkim_reply_change(const wkim_reply *r)
{
    return r && r->answer == WK_ANSWER_CHANGE ? &r->u.change : NULL;
}

static int update_fill_edited(struct wkim_reply *r, uint64_t version)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&r->bytes));

    WK_REPLY_ANSWER(r, EDITED, edited, .version = version,
                    .message_id = (int64_t)wk_cursor_u64(&c));
    r->u.edited.message_seq = wk_cursor_u64(&c);
    r->u.edited.updated_ms = wk_cursor_u64(&c);
    r->u.edited.epoch = wk_cursor_u64(&c);
    return c.bad ? WKIM_EUNKNOWN : WKIM_OK;
}

int wk_api_fill_updates(struct wkim_reply *r, struct wk_cursor rows)
{
    const size_t most = wk_cursor_left(&rows) / (3 * sizeof(uint64_t)) + 1;
    wkim_updates *u = &r->u.updates;

    const size_t each =
        2 * sizeof(uint64_t) + sizeof(wkim_reaction) + sizeof(wkim_receipt) + sizeof(wkim_slice);
    wkim_deletions *deletions = r->items = wk_calloc(1, sizeof(*deletions) + most * each);
    if (!r->items)
        return WKIM_ENOMEM;
    uint64_t *deleted = (uint64_t *)(deletions + 1);
    *deletions = (wkim_deletions){ .size = sizeof(*deletions), .seqs = deleted };
    uint64_t *first_seqs = deleted + most;
    wkim_reaction *reactions = (wkim_reaction *)(first_seqs + most);
    wkim_receipt *receipts = (wkim_receipt *)(reactions + most);
    wkim_slice *uids = (wkim_slice *)(receipts + most);
    WK_REPLY_ANSWER(r, UPDATES, updates, .reactions = reactions, .receipts = receipts, .uids = uids,
                    .first_seqs = first_seqs);
    while (wk_cursor_left(&rows) && !rows.bad) {
        const wkim_slice text = wk_cursor_str(&rows);
        const uint64_t kind = wk_cursor_u64(&rows), b = wk_cursor_u64(&rows),
                       c = wk_cursor_u64(&rows);
        if (kind == IM_ITEM_REACTION) {
            reactions[u->n_reactions++] =
                (wkim_reaction){ sizeof(wkim_reaction), b, text, (uint32_t)(c >> 1), (c & 1) != 0 };
        } else if (kind == IM_ITEM_RECEIPT) {
            receipts[u->n_receipts++] = (wkim_receipt){ sizeof(wkim_receipt), text, b };
            first_seqs[u->n_first_seqs++] = c + 1;
        } else if (kind == IM_ITEM_USER) {
            uids[u->n_uids++] = text;
        } else if (kind == IM_ITEM_DELETED) {
            deleted[deletions->n_seqs++] = b;
        } else if (kind == IM_ITEM_TRIMMED) {
            deletions->through_seq = b;
        } else if (kind == IM_ITEM_PAGE) {
            u->cursor = text;
            u->epoch = b;
            u->more = (c & 1) != 0;
            u->reset_required = (c & 2) != 0;
            u->pins_changed = (c & 4) != 0;
        }
    }
    return rows.bad ? WKIM_ECORRUPT : WKIM_OK;
}

static int update_fill_page(struct wkim_reply *r, size_t record_bytes)
{
    struct wk_buf records = r->bytes;
    struct wk_cursor rows = wk_cursor(wk_buf_slice(&records));

    records.n = wk_cursor_bytes(&rows, record_bytes).n; /* the rows stay in the same allocation */
    r->bytes = (struct wk_buf)WK_BUF_INIT;
    wk_reply_fill(r, &records, WK_REPLY_RECORDS);
    return r->code == WKIM_OK ? wk_api_fill_updates(r, rows) : r->code;
}

static void update_explain(struct wkim_reply *r, uint64_t refusal)
{
    if (refusal == IM_UPDATE_FORBIDDEN)
        snprintf(r->text, sizeof(r->text), "only admins and the owner can pin or unpin here");
    else if (refusal == IM_UPDATE_MANY_PINS)
        snprintf(r->text, sizeof(r->text), "the channel has %d pins; unpin one first",
                 WKIM_PINS_MAX);
    else
        snprintf(r->text, sizeof(r->text), "%s", r->refusal);
}

static void update_fill(struct wk_api_call *a, struct wkim_reply *r)
{
    const struct wk_call *c = &a->call;

    if (wk_api_fill_gate_refusal(a, r))
        return;
    if (a->refusal) {
        r->refusal = r->code != WKIM_EDENIED                 ? NULL
                     : c->cause == IM_REFUSED_CHANNEL_TYPE   ? "channel_not_accessible"
                     : c->cause == IM_REFUSED_CLIENT_CONTENT ? "content_not_allowed"
                     : c->cause == IM_REFUSED_CLIENT_BUTTONS ? "content_not_allowed"
                     : c->cause == IM_REFUSED_MENTIONS       ? "content_not_allowed"
                                                             : "moderation_refused";
        snprintf(r->text, sizeof(r->text), "%s (reason %d)", a->refusal, c->reason);
    } else if (r->code != WKIM_OK) {
        r->refusal = wkim_err_retryable(r->code) ? NULL : im_update_refusal_name(c->number[1]);
        if (r->refusal)
            update_explain(r, c->number[1]);
    } else if (c->op == IM_EDIT || c->op == IM_REVOKE) {
        wk_reply_result(r, update_fill_edited(r, c->number[0]), 0);
    } else if (!im_op_in_log(c->op)) {
        wk_reply_result(r, update_fill_page(r, c->number[0]), 0);
    }
}

static int update_check(const char *name, wkim_slice bytes, bool required, size_t max)
{
    if (required && !bytes.n)
        return wk_refuse(WKIM_EINVAL, "%s is empty", name);
    const int rc = wk_api_check_given(name, bytes.p, bytes.n);
    return rc == WKIM_OK ? wk_api_check_bytes(name, bytes.n, max) : rc;
}

static int update_page_size(int32_t limit, uint64_t *out)
{
    if (limit < 0 || limit > WKIM_UPDATES_LIMIT_MAX)
        return wk_refuse(WKIM_EINVAL, "limit is %d; it must be 0 to %d", limit,
                         WKIM_UPDATES_LIMIT_MAX);
    *out = limit ? (uint64_t)limit : PAGE_DEFAULT;
    return WKIM_OK;
}

/* Takes t and the text of wk_notify_cmd_target, which is empty without a command. */
static int update_submit(struct wk_api_target *t, uint16_t op, bool staged, struct wk_buf *command,
                         wkim_queue *q, uint64_t tag)
{
    struct wk_api_call *a = NULL;

    t->request.oom |= command->oom;
    const int rc =
        wk_api_prepare(&a, t->node, op, t->slot, &t->request, wk_buf_slice(command), q, tag);
    wk_buf_fini(&t->id);
    wk_buf_fini(command);
    if (!a)
        return rc;
    a->fill = update_fill;
    if (a->text.n)
        a->call.done = wk_notify_cmd_done;
    if (wk_checks_take(a, staged))
        return WKIM_OK;
    if (staged)
        wk_api_send_staged(a);
    else
        wk_call_send(t->node->cluster, &a->call);
    return WKIM_OK;
}

/* Whether it is a user's content, which has to pass the rules and stages of a message. */
static bool update_is_staged(uint16_t op, const struct im_update *u)
{
    if (op == IM_REACT)
        return u->flags & IM_UPDATE_AS_USER && u->flags & IM_UPDATE_ON;
    return op == IM_EDIT && u->flags & IM_UPDATE_ENFORCE;
}

/* Whether a back-end acts for itself, and need not name a user. */
static bool update_is_anonymous(uint16_t op, const struct im_update *u, bool notify_cmd)
{
    if (op == IM_PIN)
        return !(u->flags & IM_UPDATE_AS_USER);
    return (op == IM_REACTION_COUNTS || op == IM_EDIT || op == IM_REVOKE) &&
           !(u->flags & IM_UPDATE_ENFORCE) && !(notify_cmd && u->key.type == WKIM_CHANNEL_PERSON);
}

/* Appends the file_ids of the request, if the edit changes them. */
static int update_put_files(struct wk_buf *out, const struct wk_api_target *t, const wkim_edit *e)
{
    if (!e->n_file_ids && !e->clear_file_ids)
        return WKIM_OK;
    if (!e->n_file_ids)
        wk_buf_u8(out, ' ');
    return wk_file_ids_put(out, &t->key, e->file_ids, e->n_file_ids);
}

/* u.key has the channel's name as the user gives it.  e is NULL unless it edits or recalls. */
static int update_start(wkim_node *n, uint16_t op, struct im_update u, const wkim_edit *e,
                        wkim_queue *q, uint64_t tag)
{
    const bool notify_cmd = e && e->notify_cmd;
    const bool anonymous = update_is_anonymous(op, &u, notify_cmd);
    struct wk_buf command = WK_BUF_INIT, files = WK_BUF_INIT;
    struct wk_api_target t;
    int rc = wk_api_started(n);

    if (rc == WKIM_OK)
        rc = update_check("login_uid", u.uid, !anonymous, WK_UID_BYTES_MAX);
    if (rc == WKIM_OK)
        rc = wk_api_target(&t, n, u.key.type, u.key.id, u.uid);
    if (rc != WKIM_OK)
        return rc;
    if (op == IM_EDIT && (rc = update_put_files(&files, &t, e)) != WKIM_OK) {
        wk_buf_fini(&files);
        wk_buf_fini(&t.id);
        wk_buf_fini(&t.request);
        return rc;
    }
    u.file_ids = wk_buf_slice(&files);
    if (notify_cmd)
        wk_notify_cmd_target(&command, u.key.type, u.key.id, u.uid);
    u.key = t.key;
    u.uid = u.uid.n ? u.uid : WK_LIT(WKIM_SYSTEM_UID);
    u.now_ms = wk_clock_wall_ms(n->clock);
    const bool staged = update_is_staged(op, &u);
    im_update_encode(&t.request, &u);
    wk_buf_fini(&files);
    return update_submit(&t, op, staged, &command, q, tag);
}

static int update_send(wkim_node *n, uint16_t op, struct im_update u, wkim_queue *q, uint64_t tag)
{
    return update_start(n, op, u, NULL, q, tag);
}

static int update_replace(wkim_node *n, uint16_t op, const wkim_edit *given, wkim_queue *q,
                          uint64_t tag)
{
    wkim_edit e;
    int rc = WK_SIZED_IN(&e, given, "wkim_edit");

    if (rc == WKIM_OK)
        rc = update_check("payload", e.payload, op == IM_EDIT, WKIM_EDIT_BYTES_MAX);
    if (rc == WKIM_OK)
        rc = update_check("request_id", e.request_id, false, WKIM_REQUEST_ID_BYTES_MAX);
    if (rc != WKIM_OK)
        return rc;
    const bool enforce = wk_api_enforces(e.enforce, e.login_uid);
    const struct im_update u = { .key = { e.channel_type, e.channel_id },
                                 .uid = e.login_uid,
                                 .message_id = (uint64_t)e.message_id,
                                 .version = e.expected_version,
                                 .epoch = e.expected_epoch,
                                 .window_ms = e.window_ms,
                                 .flags = (uint8_t)((enforce ? IM_UPDATE_ENFORCE : 0) |
                                                    (e.check_epoch ? IM_UPDATE_CHECK_EPOCH : 0)),
                                 .request_id = e.request_id,
                                 .payload = e.payload.n ? e.payload : WK_LIT(PLACEHOLDER) };
    return update_start(n, op, u, &e, q, tag);
}

int wkim_message_edit(wkim_node *n, const wkim_edit *e, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&e);
    return update_replace(n, IM_EDIT, e, q, tag);
}

int wkim_message_revoke(wkim_node *n, const wkim_edit *e, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&e);
    return update_replace(n, IM_REVOKE, e, q, tag);
}

static int update_reaction(wkim_node *n, uint16_t op, const wkim_react *given, wkim_queue *q,
                           uint64_t tag)
{
    uint64_t limit = 0;
    wkim_react r;
    int rc = WK_SIZED_IN(&r, given, "wkim_react");

    if (rc == WKIM_OK)
        rc = update_check("emoji", r.emoji, true, WKIM_EMOJI_BYTES_MAX);
    if (rc == WKIM_OK)
        rc = update_check("after", r.after, false, WK_UID_BYTES_MAX);
    if (rc == WKIM_OK)
        rc = update_page_size(r.limit, &limit);
    if (rc != WKIM_OK)
        return rc;
    const bool enforce = wk_api_enforces(r.enforce, r.login_uid);
    const struct im_update u = { .key = { r.channel_type, r.channel_id },
                                 .uid = r.login_uid,
                                 .message_id = (uint64_t)r.message_id,
                                 .page_size = limit,
                                 .flags = (uint8_t)((r.on ? IM_UPDATE_ON : 0) |
                                                    (enforce ? IM_UPDATE_AS_USER : 0)),
                                 .emoji = r.emoji,
                                 .after_uid = r.after };
    return update_send(n, op, u, q, tag);
}

int wkim_reaction_set(wkim_node *n, const wkim_react *r, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&r);
    return update_reaction(n, IM_REACT, r, q, tag);
}

int wkim_reaction_users(wkim_node *n, const wkim_react *r, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&r);
    return update_reaction(n, IM_REACTION_USERS, r, q, tag);
}

int wkim_reaction_counts(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                         uint8_t channel_type, uint64_t first_seq, uint64_t last_seq, wkim_queue *q,
                         uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &channel_type, &first_seq, &last_seq);
    const struct im_update u = { .key = { channel_type, channel_id },
                                 .uid = login_uid,
                                 .flags = login_uid.n ? IM_UPDATE_AS_USER : 0,
                                 .seq = first_seq,
                                 .last_seq = last_seq };

    return update_send(n, IM_REACTION_COUNTS, u, q, tag);
}

int wk_reaction_counts_of_page(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                               uint8_t channel_type, uint64_t first_seq, uint64_t last_seq,
                               wkim_queue *q, uint64_t tag)
{
    const struct im_update u = { .key = { channel_type, channel_id },
                                 .uid = login_uid,
                                 .seq = first_seq,
                                 .last_seq = last_seq };

    return update_send(n, IM_REACTION_COUNTS, u, q, tag);
}

static int update_check_pinner(const wkim_pin *pin)
{
    const struct wk_channel_key key = { pin->channel_type, pin->channel_id };
    int rc = update_check("login_uid", pin->login_uid, false, WK_UID_BYTES_MAX);

    if (rc == WKIM_OK)
        rc = wk_api_check_id("channel_id", key.id);
    if (rc != WKIM_OK)
        return rc;
    if (pin->login_uid.n && wkim_as_user(pin->login_uid).p != pin->login_uid.p)
        return wk_refuse(WKIM_EINVAL, "login_uid has a uid that no user can have");
    if (!pin->login_uid.n && key.type == WKIM_CHANNEL_PERSON && !im_key_id(&key).n_uids)
        return wk_refuse(WKIM_EINVAL, "without login_uid, name a direct chat as \"a@b\"");
    return WKIM_OK;
}

int wkim_message_pin(wkim_node *n, const wkim_pin *p, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&p);
    wkim_pin pin;
    int rc = WK_SIZED_IN(&pin, p, "wkim_pin");

    if (rc == WKIM_OK)
        rc = update_check_pinner(&pin);
    if (rc != WKIM_OK)
        return rc;
    const struct im_update u = { .key = { pin.channel_type, pin.channel_id },
                                 .uid = pin.login_uid,
                                 .message_id = (uint64_t)pin.message_id,
                                 .flags = (uint8_t)((pin.on ? IM_UPDATE_ON : 0) |
                                                    (pin.login_uid.n ? IM_UPDATE_AS_USER : 0)) };
    return update_send(n, IM_PIN, u, q, tag);
}

int wkim_receipt_set(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                     uint8_t channel_type, uint64_t message_seq, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_WRITE(&login_uid, &channel_id, &channel_type, &message_seq);
    const struct im_update u = { .key = { channel_type, channel_id },
                                 .uid = login_uid,
                                 .seq = message_seq };

    return update_send(n, IM_READ_MARK, u, q, tag);
}

int wkim_receipts_get(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                      uint8_t channel_type, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&login_uid, &channel_id, &channel_type);
    const struct im_update u = { .key = { channel_type, channel_id }, .uid = login_uid };

    return update_send(n, IM_RECEIPTS, u, q, tag);
}

int wkim_updates_sync(wkim_node *n, const wkim_updates_query *u, wkim_queue *q, uint64_t tag)
{
    WK_REMOTE_READ(&u);
    wkim_updates_query query;
    uint64_t limit = 0;
    int rc = WK_SIZED_IN(&query, u, "wkim_updates_query");

    if (rc == WKIM_OK)
        rc = update_check("cursor", query.cursor, false, WK_ID_BYTES_MAX);
    if (rc == WKIM_OK)
        rc = update_page_size(query.limit, &limit);
    if (rc != WKIM_OK)
        return rc;
    const bool enforce = wk_api_enforces(query.enforce, query.login_uid);
    const struct im_update request = {
        .key = { query.channel_type, query.channel_id },
        .uid = query.login_uid,
        .page_size = limit,
        .flags = (uint8_t)((query.include & WKIM_INCLUDE_REACTIONS ? IM_UPDATE_WITH_REACTIONS : 0) |
                           (enforce ? IM_UPDATE_AS_USER : 0) |
                           (query.include & WKIM_INCLUDE_RECEIPTS ? IM_UPDATE_WITH_RECEIPTS : 0)),
        .include =
            query.include & (WKIM_INCLUDE_DELETIONS | WKIM_INCLUDE_STREAMS | WKIM_INCLUDE_PINS),
        .cursor = query.cursor
    };
    return update_send(n, IM_UPDATES, request, q, tag);
}
