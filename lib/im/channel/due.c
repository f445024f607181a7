#include "im/channel/due.h"
#include "im/channel/revision.h"
#include "im/channel/thread_channels.h"
#include "store/txn.h"

wkim_slice im_due_key(struct wk_key *k, enum im_due_row kind, uint64_t number,
                      const struct wk_channel_key *channel)
{
    struct wk_key name;

    k->n = 0;
    k->rc = WKIM_OK;
    wk_key_u8(k, (uint8_t)kind);
    if (kind == IM_DUE_MARK || kind == IM_DUE_QUEUE)
        wk_key_u64(k, number);
    if (channel)
        wk_key_tail(k, im_key_with_name(&name, channel, WK_LIT("")));
    return wk_key_slice(k);
}

void im_due_state_encode(struct wk_buf *out, const struct im_due_state *s)
{
    wk_buf_u64(out, s->generation);
    wk_buf_u64(out, s->written_ms);
    wk_buf_u64(out, s->limits.age_s);
    wk_buf_u64(out, s->limits.messages);
    wk_buf_u64(out, s->limits.bytes);
    wk_buf_u8(out, s->complete);
}

bool im_due_state_take(struct im_due_state *s, struct wk_cursor *c)
{
    *s = (struct im_due_state){ .generation = wk_cursor_u64(c) };
    s->written_ms = wk_cursor_u64(c);
    s->limits.age_s = wk_cursor_u64(c);
    s->limits.messages = wk_cursor_u64(c);
    s->limits.bytes = wk_cursor_u64(c);
    s->complete = wk_cursor_u8(c);
    return !c->bad;
}

int im_due_state_get(struct wk_store *store, uint32_t slot, struct im_due_state *out)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;
    const int rc =
        wk_row_get(store, slot, IM_TABLE_DUE, im_due_key(&k, IM_DUE_STATE, 0, NULL), &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));

    (void)im_due_state_take(out, &c);
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_due_load(struct im_slot *is)
{
    if (is->due.loaded)
        return WKIM_OK;
    const int rc = im_due_state_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &is->due.state);
    is->due.loaded = rc == WKIM_OK;
    return rc;
}

/* Whether the slot has an index, in which a change must be noted. */
static bool due_has_index(struct im_slot *is, struct wk_txn *txn)
{
    const int rc = im_due_load(is);

    if (rc != WKIM_OK)
        wk_txn_fail(txn, rc);
    return is->due.state.generation != 0;
}

static void due_put_mark(struct im_slot *is, struct wk_txn *txn, struct wk_channel_key key)
{
    struct wk_key k;

    wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_DUE,
               im_due_key(&k, IM_DUE_MARK, is->due.state.generation, &key), WK_LIT(""));
}

void im_due_mark(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch)
{
    if (!due_has_index(is, txn) || ch->marked == is->due.state.generation)
        return;
    ch->marked = is->due.state.generation;
    due_put_mark(is, txn, im_channel_key(ch));
}

void im_due_append(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch, uint64_t seq)
{
    if (!due_has_index(is, txn))
        return;
    const struct wk_channel_key key = im_channel_key(ch);
    const struct wk_keep *own = &ch->row.keep, *node = &is->due.state.limits;
    const uint64_t messages = own->set & WK_KEEP_MESSAGES ? own->messages : node->messages;
    const uint64_t bytes = own->set & WK_KEEP_BYTES ? own->bytes : node->bytes;
    const bool maybe_empty = ch->last_seq == ch->row.last_seq_floor;

    /* The limits of a command channel or a thread are in another row. */
    if (maybe_empty || bytes || (messages && seq - ch->row.retained_from >= messages) ||
        ch->row.root_seq || im_key_id(&key).command)
        im_due_mark(is, txn, ch);
}

static int due_mark_thread(struct im_slot *is, struct wk_txn *txn,
                           const struct wk_channel_key *thread)
{
    due_put_mark(is, txn, *thread);
    return WKIM_OK;
}

void im_due_mark_dependents(struct im_slot *is, struct wk_txn *txn, const struct im_channel *ch)
{
    const struct wk_channel_key key = im_channel_key(ch);
    const wkim_channel_id of = im_key_id(&key);
    struct wk_buf id = WK_BUF_INIT;

    if (of.command || !due_has_index(is, txn))
        return;
    wk_channel_id_put_command(&id, &of);
    const int rc =
        id.oom ? WKIM_ENOMEM : im_threads_visit(is, txn, ch, 0, ch->last_seq, due_mark_thread);
    if (rc != WKIM_OK)
        wk_txn_fail(txn, rc);
    else
        due_put_mark(is, txn, (struct wk_channel_key){ key.type, wk_buf_slice(&id) });
    wk_buf_fini(&id);
}

int im_due_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    for (struct wk_cursor c = wk_cursor(cmd->in); wk_cursor_left(&c);) {
        const wkim_slice key = wk_cursor_str(&c), value = wk_cursor_str(&c);

        if (c.bad || !key.n || key.n > WK_ROW_KEY_BYTES_MAX)
            return WKIM_EPROTO;
        if (value.n)
            wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_DUE, key, value);
        else
            wk_row_delete(txn, wk_slot_id(is->slot), IM_TABLE_DUE, key);
        if (key.n == 1 && key.p[0] == IM_DUE_STATE) {
            struct wk_cursor state = wk_cursor(value);

            (void)im_due_state_take(&is->due.state, &state);
            is->due.loaded = true;
        }
    }
    return WKIM_OK;
}
