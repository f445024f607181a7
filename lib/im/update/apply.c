/* The commands.  Static functions return WKIM_OK, an error, or an im_update_refusal. */
#include "im/update/update.h"
#include "crypto/crypto.h"
#include "im/channel/channel.h"
#include "im/channel/due.h"
#include "im/channel/gaps.h"
#include "im/channel/mention.h"
#include "im/channel/pins.h"
#include "im/channel/revision.h"
#include "im/channel/roles.h"
#include "im/channel/summary.h"
#include "im/event/event.h"
#include "im/message/message.h"
#include "im/parent.h"
#include "im/update/spelling.h"
#include "store/uncommitted.h"

/* A recent edit: digest of the request id, digest of the request, u64 version, u64 time. */
enum { DIGEST_BYTES = 16, EDIT_BYTES = 2 * DIGEST_BYTES + 16, EDITS_KEPT = 8 };

struct change {
    struct im_slot *is;
    struct wk_txn *txn;
    const struct im_command *cmd;
    uint32_t slot;
    struct im_update u;
    struct im_channel *ch;
    struct wk_record message; /* borrows from record */
    struct im_update_row row; /* borrows from stored and list */
    struct wk_buf record, stored, list, scratch;
    uint8_t original[IM_PAYLOAD_DIGEST_BYTES];
    uint64_t epoch;
    bool effective;
};

/* 1: found, 0: not, or an error. */
static int apply_get(struct change *x, uint8_t table, wkim_slice key, struct wk_buf *out)
{
    const int rc = wk_uncommitted_row_get(x->txn, x->slot, table, key, out);

    return rc == WKIM_OK ? 1 : rc == WKIM_ENOTFOUND ? 0 : rc;
}

/* Empties the buffer but keeps its oom flag, which im_update_apply checks at the end. */
static struct wk_buf *apply_scratch(struct change *x)
{
    x->scratch.n = 0;
    return &x->scratch;
}

static int apply_load(struct change *x)
{
    struct wk_key k;

    if (x->u.seq < x->ch->row.retained_from && x->cmd->op != IM_UPDATE_FORGET)
        return IM_UPDATE_NOT_FOUND;
    int rc = wk_uncommitted_message_get(x->txn, x->slot, &x->u.key, x->u.seq, &x->record);
    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? IM_UPDATE_NOT_FOUND : rc;
    if (wk_record_decode(&x->message, wk_buf_slice(&x->record)) != WKIM_OK ||
        (x->u.message_id && x->u.message_id != (uint64_t)x->message.message_id))
        return IM_UPDATE_NOT_FOUND;
    rc = apply_get(x, IM_TABLE_UPDATE, im_key_with_number(&k, &x->u.key, x->u.seq), &x->stored);
    (void)im_update_row_decode(&x->row, wk_buf_slice(&x->stored)); /* no row gives zeros */
    return rc < 0 ? rc : WKIM_OK;
}

static int apply_save_row(struct change *x)
{
    struct wk_buf *b = apply_scratch(x);
    struct wk_key k;
    const int rc = im_revision_advance(x->is, x->txn, &x->u.key, x->u.seq, WK_LIT(""), x->u.now_ms,
                                       &x->row.revision);

    im_update_row_encode(b, &x->row);
    wk_row_put(x->txn, x->slot, IM_TABLE_UPDATE, im_key_with_number(&k, &x->u.key, x->u.seq),
               wk_buf_slice(b));
    x->effective = true;
    return rc;
}

static void apply_announce(const struct change *x, struct im_announcement a)
{
    a.key = x->u.key;
    im_revision_announce(x->is, a);
}

static int apply_save_message(struct change *x)
{
    const enum wkim_change_kind kind =
        x->message.revoker.n ? WKIM_CHANGE_RECALLED : WKIM_CHANGE_EDITED;
    struct wk_row_channel *channel = &x->ch->row;
    struct wk_buf *b = apply_scratch(x);

    im_messages_altered(x->is);
    wk_record_encode(b, &x->message);
    wk_message_put(x->txn, x->slot, &x->u.key, x->u.seq, wk_buf_slice(b));
    if (b->n > x->record.n)
        im_due_mark(x->is, x->txn, x->ch);
    if (x->u.seq == x->ch->newest.seq)
        x->ch->newest = im_newest_of(&x->message);
    if (x->u.seq > channel->erased_to && x->u.seq <= channel->sized_to) {
        const uint64_t sum = channel->sized_bytes + b->n;
        channel->sized_bytes = sum > x->record.n ? sum - x->record.n : 0;
        im_channel_save(x->is, x->txn, x->ch);
    }
    IM_CHANGED(x->is, x->txn, .kind = IM_CHANGE_MESSAGE, .channel = x->u.key, .seq = x->u.seq);
    apply_announce(x, (struct im_announcement){
                          .seq = x->u.seq,
                          .kind = (uint8_t)kind,
                          .message_id = (uint64_t)x->message.message_id,
                          .version = x->cmd->op == IM_UPDATE_FORGET ? 0 : x->message.version,
                      });
    const int rc = apply_save_row(x);
    return rc == WKIM_OK ? im_pins_note(x->is, x->txn, &x->u.key, x->u.seq, kind, x->row.revision)
                         : rc;
}

static int apply_replace(struct change *x)
{
    struct wk_record *m = &x->message;

    if (!m->version) {
        im_payload_digest(x->original, m->payload);
        m->original_digest = wk_slice(x->original, sizeof(x->original));
    }
    m->version++;
    m->updated_ms = x->u.now_ms;
    m->payload = x->u.payload;
    m->time_in_doubt = x->u.time_in_doubt;
    if (m->revoker.n || wk_slice_eq(x->u.file_ids, WK_LIT(" ")))
        m->file_ids = WK_LIT("");
    else if (x->u.file_ids.n)
        m->file_ids = x->u.file_ids;
    const struct im_update hint = { .key = x->u.key,
                                    .uid = WK_LIT(WKIM_SYSTEM_UID),
                                    .message_id = (uint64_t)m->message_id,
                                    .seq = x->u.seq,
                                    .version = m->version };
    im_update_encode(apply_scratch(x), &hint);
    im_hint_put(x->is, x->txn, x->cmd->id, wk_buf_slice(&x->scratch));
    int rc = im_mentions_forget(x->is, x->txn, &x->u.key, x->u.seq, x->u.seq);
    if (rc == WKIM_OK)
        rc = im_mentions_put(x->is, x->txn, x->ch, m);
    if (rc == WKIM_OK)
        rc = im_files_replace(x->is, x->txn, x->ch, m,
                              x->u.flags & IM_UPDATE_ENFORCE ? IM_FROM_USER : IM_FROM_BACKEND);
    return rc == WKIM_OK ? apply_save_message(x) : rc;
}

bool im_recent_edit_take(struct im_recent_edit *out, struct wk_cursor *c)
{
    out->id = wk_cursor_bytes(c, DIGEST_BYTES);
    out->request = wk_cursor_bytes(c, DIGEST_BYTES);
    out->version = wk_cursor_u64(c);
    out->updated_ms = wk_cursor_u64(c);
    return !c->bad;
}

static int apply_edit(struct change *x)
{
    const uint64_t version = htobe64(x->u.version);
    const wkim_slice parts[] = { wk_slice(&version, sizeof(version)), x->u.payload, x->u.file_ids };
    const size_t older = (size_t)(EDITS_KEPT - 1) * EDIT_BYTES;
    struct wk_record *m = &x->message;
    struct im_recent_edit edit;
    uint8_t id[32], request[32];

    wk_hmac_sha256(request, x->u.uid, parts, x->u.file_ids.n ? 3 : 2);
    /* Without an id the request identifies itself, so it can be repeated after a leader change. */
    const wkim_slice name =
        x->u.request_id.n ? x->u.request_id : wk_slice(request, sizeof(request));
    wk_hmac_sha256(id, x->u.uid, &name, 1);
    for (struct wk_cursor all = wk_cursor(x->row.edits); im_recent_edit_take(&edit, &all);) {
        if (!wk_slice_eq(edit.id, wk_slice(id, DIGEST_BYTES)))
            continue;
        if (!wk_slice_eq(edit.request, wk_slice(request, DIGEST_BYTES)))
            return IM_UPDATE_OTHER_REQUEST;
        m->version = edit.version;
        m->updated_ms = edit.updated_ms;
        return WKIM_OK;
    }
    if (m->revoker.n || m->setting & WKIM_SETTING_STREAM)
        return IM_UPDATE_NOT_UPDATABLE;
    if (im_update_is_late(&x->u, m))
        return IM_UPDATE_WINDOW_OVER;
    if (m->version != x->u.version)
        return IM_UPDATE_OTHER_VERSION;
    wk_buf_bytes(&x->list, id, DIGEST_BYTES);
    wk_buf_bytes(&x->list, request, DIGEST_BYTES);
    wk_buf_u64(&x->list, m->version + 1);
    wk_buf_u64(&x->list, x->u.now_ms);
    wk_buf_bytes(&x->list, x->row.edits.p, x->row.edits.n < older ? x->row.edits.n : older);
    x->row.edits = wk_buf_slice(&x->list);
    return apply_replace(x);
}

static int apply_revoke(struct change *x)
{
    struct wk_record *m = &x->message;
    struct wk_key k;

    if (m->revoker.n)
        return WKIM_OK;
    if (im_update_is_late(&x->u, m))
        return IM_UPDATE_WINDOW_OVER;
    if (x->row.counts.n)
        wk_row_delete_prefix(x->txn, x->slot, IM_TABLE_REACTION,
                             im_key_with_number(&k, &x->u.key, x->u.seq));
    x->row.counts.n = 0;
    im_gaps_note_recall(x->is, &x->u.key, x->u.seq);
    im_summary_drop(x->is, &x->u.key);
    m->revoker = x->u.uid;
    m->setting &= (uint8_t)~WKIM_SETTING_STREAM;
    int rc = apply_replace(x);
    if (rc == WKIM_OK)
        rc = im_events_purge_messages(x->is, x->txn, &x->u.key, x->u.seq, x->u.seq);
    return rc == WKIM_OK && x->u.flags & IM_UPDATE_PURGE_EVENTS
               ? im_events_purge(x->is, x->txn, &x->u.key, m->client_msg_no)
               : rc;
}

static int apply_has_reacted(struct change *x, wkim_slice emoji)
{
    struct wk_key k;

    return apply_get(x, IM_TABLE_REACTION,
                     im_key_of_reaction(&k, &x->u.key, x->u.seq, emoji, x->u.uid),
                     apply_scratch(x));
}

/* Writes the counts with one reaction more or less into x->list. */
static int apply_recount(struct change *x, bool on)
{
    uint32_t kinds = 0, total = 0;
    bool listed = false;
    struct im_reaction_count r;
    int own = 0;

    for (struct wk_cursor c = wk_cursor(x->row.counts); im_reaction_count_next(&r, &c); kinds++) {
        total += r.count;
        if (wk_slice_eq(r.emoji, x->u.emoji)) {
            listed = true;
            r.count = on ? r.count + 1 : r.count - 1;
        } else if (on) {
            const int mine = apply_has_reacted(x, r.emoji);
            if (mine < 0)
                return mine;
            own += mine;
        }
        if (r.count)
            im_reaction_count_encode(&x->list, &r);
    }
    if (on && !listed) {
        kinds++;
        r = (struct im_reaction_count){ .emoji = x->u.emoji, .count = 1 };
        im_reaction_count_encode(&x->list, &r);
    }
    return on && (kinds > WKIM_REACTION_KINDS_MAX || total >= WKIM_REACTIONS_MAX ||
                  own >= WKIM_REACTIONS_PER_USER_MAX)
               ? (int)IM_UPDATE_EXHAUSTED
               : WKIM_OK;
}

static int apply_react(struct change *x, bool on)
{
    const uint64_t time = htobe64(x->u.now_ms);
    struct wk_key k;

    if (!x->u.emoji.n || x->u.emoji.n > WKIM_EMOJI_BYTES_MAX)
        return IM_UPDATE_INVALID;
    if (on && x->message.revoker.n)
        return IM_UPDATE_NOT_UPDATABLE;
    int rc = apply_has_reacted(x, x->u.emoji);
    if (rc < 0 || rc == on)
        return rc < 0 ? rc : WKIM_OK;
    rc = apply_recount(x, on);
    if (rc != WKIM_OK)
        return rc;
    const wkim_slice key = im_key_of_reaction(&k, &x->u.key, x->u.seq, x->u.emoji, x->u.uid);
    if (on)
        wk_row_put(x->txn, x->slot, IM_TABLE_REACTION, key, wk_slice(&time, sizeof(time)));
    else
        wk_row_delete(x->txn, x->slot, IM_TABLE_REACTION, key);
    x->row.counts = wk_buf_slice(&x->list);
    IM_CHANGED(x->is, x->txn, .kind = IM_CHANGE_REACTION, .channel = x->u.key, .seq = x->u.seq,
               .uid = x->u.uid, .text = x->u.emoji);
    apply_announce(x, (struct im_announcement){ .seq = x->u.seq,
                                                .kind = WKIM_CHANGE_REACTION,
                                                .uid = x->u.uid,
                                                .emoji = x->u.emoji,
                                                .on = on });
    return apply_save_row(x);
}

/* Adds to the spelling that the message has first, or removes all of the user's. */
static int apply_react_any_spelling(struct change *x, bool on)
{
    const wkim_slice given = x->u.emoji;
    struct wk_cursor counts = wk_cursor(x->row.counts), from_start = counts;
    const wkim_slice first = im_spelling_next(&from_start, given);

    while ((x->u.emoji = im_spelling_next(&counts, given)).n) {
        int rc = apply_has_reacted(x, x->u.emoji);

        if (rc == 1 && on)
            return WKIM_OK;
        if (rc == 1) {
            struct wk_buf before = x->list; /* x->row.counts may borrow from it */

            x->list = (struct wk_buf){ .oom = before.oom };
            rc = apply_react(x, false);
            wk_buf_fini(&before);
        }
        if (rc != WKIM_OK)
            return rc;
    }
    x->u.emoji = first.n ? first : given;
    return on ? apply_react(x, true) : WKIM_OK;
}

static int apply_pin(struct change *x, bool on)
{
    struct im_pins pins;
    int rc = im_pins_current(x->is, &x->u.key, &pins);

    if (rc != WKIM_OK)
        return rc;
    if (on && x->message.revoker.n)
        return IM_UPDATE_NOT_UPDATABLE;
    for (struct wk_cursor c = wk_cursor(x->u.stale_pins); wk_cursor_left(&c) && !c.bad;) {
        const uint64_t stale = wk_cursor_u64(&c);

        x->effective |= im_pins_remove(&pins, stale, stale);
    }
    x->effective |= im_pins_has(&pins, x->u.seq) != on;
    if (!on)
        (void)im_pins_remove(&pins, x->u.seq, x->u.seq);
    else if (!im_pins_add(&pins, x->u.seq))
        return IM_UPDATE_MANY_PINS;
    if (!x->effective)
        return WKIM_OK;
    apply_announce(x, (struct im_announcement){ .seq = x->u.seq, .kind = IM_CHANGE_PINS });
    im_channel_save(x->is, x->txn, x->ch); /* the feed and the sweep find the pins by this row */
    rc = im_revision_next(x->is, x->txn, &x->u.key, x->u.now_ms, &pins.revision);
    return rc == WKIM_OK ? im_pins_put(x->is, x->txn, &x->u.key, &pins) : rc;
}

/* 1, 0 or an error.  The admins of a thread are those of its parent. */
static int apply_is_admin(const struct change *x)
{
    struct im_channel *ch = x->ch;
    struct wk_thread_id room;

    if (ch->row.root_seq) {
        const struct wk_channel_key parent = im_parent_key(&x->u.key, &room);
        const int rc = im_channel_get(x->is, parent.type, parent.id, &ch);

        if (rc != WKIM_OK)
            return rc;
    }
    return im_roles_apply(ch->type, &ch->row) && im_entry_of(ch, x->u.uid).role >= WKIM_ROLE_ADMIN;
}

/* 1, 0 or an error.  The user may have left since the leader checked. */
static int apply_is_member(struct im_slot *is, struct im_channel *ch, wkim_slice uid)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const wkim_channel_id id = im_key_id(&key);

    for (uint8_t i = 0; i < id.n_uids; i++) {
        if (wk_slice_eq(id.uids[i], uid))
            return 1;
    }
    const int rc = im_channel_look_up(is, ch, WK_LIST_SUBSCRIBER, uid);
    return rc ? rc : im_channel_look_up(is, ch, WK_LIST_SOURCE, uid);
}

static int apply_read_mark(struct change *x)
{
    const uint64_t seq = x->u.seq < x->ch->last_seq ? x->u.seq : x->ch->last_seq;
    struct wk_key k;
    const wkim_slice key = im_key_with_name(&k, &x->u.key, x->u.uid);
    struct im_receipt_row row;
    int rc = x->u.flags & IM_UPDATE_MEMBER ? 1 : apply_is_member(x->is, x->ch, x->u.uid);

    if (rc <= 0)
        return rc < 0 ? rc : IM_UPDATE_NO_ACCESS;
    rc = apply_get(x, IM_TABLE_RECEIPT, key, &x->stored);
    (void)im_receipt_row_decode(&row, wk_buf_slice(&x->stored)); /* no row gives zeros */
    if (rc < 0 || seq <= row.seq)
        return rc < 0 ? rc : WKIM_OK;
    row.seq = seq;
    apply_announce(x, (struct im_announcement){ .seq = seq, .kind = WKIM_CHANGE_READ });
    rc = im_revision_advance(x->is, x->txn, &x->u.key, seq, x->u.uid, x->u.now_ms, &row.revision);
    im_receipt_row_encode(apply_scratch(x), &row);
    wk_row_put(x->txn, x->slot, IM_TABLE_RECEIPT, key, wk_buf_slice(&x->scratch));
    x->effective = true;
    IM_CHANGED(x->is, x->txn, .kind = IM_CHANGE_READ, .channel = x->u.key, .uid = x->u.uid);
    return rc;
}

static int apply_forget(struct change *x)
{
    if (!x->u.seq) {
        IM_CHANGED(x->is, x->txn, .kind = IM_CHANGE_READ, .channel = x->u.key, .uid = x->u.uid);
        return im_revision_forget_receipts(x->is, x->txn, &x->u.key, x->u.uid);
    }
    const int rc = apply_load(x);
    if (rc != WKIM_OK)
        return rc < 0 ? rc : WKIM_OK;
    if (x->u.emoji.n)
        return apply_react(x, false);
    if (!wk_slice_eq(x->message.revoker, x->u.uid))
        return WKIM_OK;
    x->message.revoker = WK_LIT(WKIM_SYSTEM_UID);
    return apply_save_message(x);
}

static int apply_to_message(struct change *x)
{
    int rc = im_epoch_get(wk_slot_store(x->is->slot), x->slot, &x->epoch);

    if (rc == WKIM_OK && x->u.flags & IM_UPDATE_CHECK_EPOCH && x->u.epoch != x->epoch)
        return IM_UPDATE_OTHER_EPOCH;
    if (rc == WKIM_OK)
        rc = apply_load(x);
    if (rc != WKIM_OK)
        return rc;
    if (x->cmd->op == IM_REVOKE && !wk_slice_eq(x->u.uid, x->message.from_uid))
        rc = apply_is_admin(x);
    if (rc < 0)
        return rc;
    if (rc)
        x->u.flags &= (uint8_t)~IM_UPDATE_ENFORCE; /* admins moderate without a time limit */
    if (x->u.flags & IM_UPDATE_ENFORCE && !wk_slice_eq(x->u.uid, x->message.from_uid))
        return IM_UPDATE_NOT_AUTHOR;
    if (x->cmd->op == IM_EDIT)
        return apply_edit(x);
    if (x->cmd->op == IM_REVOKE)
        return apply_revoke(x);
    if (x->cmd->op == IM_PIN)
        return apply_pin(x, x->u.flags & IM_UPDATE_ON);
    if (x->cmd->op == IM_REACT && x->u.any_spelling)
        return apply_react_any_spelling(x, x->u.flags & IM_UPDATE_ON);
    if (x->cmd->op == IM_REACT)
        return apply_react(x, x->u.flags & IM_UPDATE_ON);
    return apply_save_row(x);
}

static void apply_answer(const struct change *x, struct wk_call *c, int result)
{
    im_update_result(c, result);
    c->stage = x->effective;
    c->number[0] = x->message.version;
    wk_buf_clear(&c->out);
    wk_buf_u64(&c->out, x->u.message_id);
    wk_buf_u64(&c->out, x->u.seq);
    wk_buf_u64(&c->out, x->message.updated_ms);
    wk_buf_u64(&c->out, x->epoch);
    if (x->cmd->op == IM_READ_MARK && result == WKIM_OK)
        wk_buf_u64(&c->out, x->ch->last_seq);
}

int im_update_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct change x = { .is = is, .txn = txn, .cmd = cmd, .slot = wk_slot_id(is->slot) };
    int rc = im_update_parse(&x.u, cmd->in);

    if (rc == WKIM_OK)
        rc = im_channel_get(is, x.u.key.type, x.u.key.id, &x.ch);
    if (rc == WKIM_OK)
        rc = cmd->op == IM_READ_MARK       ? apply_read_mark(&x)
             : cmd->op == IM_UPDATE_FORGET ? apply_forget(&x)
                                           : apply_to_message(&x);
    if (x.list.oom || x.scratch.oom)
        rc = WKIM_ENOMEM;
    if (rc >= 0 && cmd->call)
        apply_answer(&x, cmd->call, rc);
    wk_buf_fini(&x.record);
    wk_buf_fini(&x.stored);
    wk_buf_fini(&x.list);
    wk_buf_fini(&x.scratch);
    return rc < 0 ? rc : WKIM_OK;
}
