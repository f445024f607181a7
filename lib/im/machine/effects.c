/* Effects that the outbox of another slot sends (im/outbox.c).  They come in the order of their
 * positions there, so a row with the last position tells those that come again or late.
 *
 * Positions go back when the other slot loses the end of its log (repair, an older backup).  So the
 * row also has the newest time of all effects so far: one with a newer time is none of them, and
 * counting goes on from its position.  No wrong clock lets an effect count twice. */
#include "im/machine/internal.h"

#include "im/conversation/conversation.h"
#include "im/effect_requests.h"
#include "im/files/file_links.h"
#include "im/push_store.h"

static bool effects_is_new(const struct im_effect_part *m, const struct im_effect_mark *last)
{
    return m->now_ms > last->newest_ms || m->position > last->position ||
           (m->position == last->position && m->part > last->part);
}

static int effects_get_mark(struct im_slot *is, wkim_slice source, struct im_effect_mark *out)
{
    struct wk_buf stored = WK_BUF_INIT;
    wkim_slice row = wk_slice(NULL, 0);
    int rc = im_round_get(is, IM_ROUND_EFFECTS, source, &row);

    if (rc == WKIM_ENOTFOUND) {
        rc = wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_EFFECTS, source,
                        &stored);
        row = wk_buf_slice(&stored);
    }
    if (rc == WKIM_OK && im_effect_mark_decode(out, row) != WKIM_OK)
        rc = WKIM_ECORRUPT;
    wk_buf_fini(&stored);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int effects_put_mark(struct im_slot *is, struct wk_txn *txn, wkim_slice source,
                            const struct im_effect_mark *m)
{
    struct wk_buf row = WK_BUF_INIT;

    im_effect_mark_encode(&row, m);
    const int rc =
        row.oom ? WKIM_ENOMEM : im_round_put(is, IM_ROUND_EFFECTS, source, wk_buf_slice(&row));
    if (rc == WKIM_OK)
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_EFFECTS, source, wk_buf_slice(&row));
    wk_buf_fini(&row);
    return rc;
}

int im_effects_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    const wkim_slice source = wk_cursor_bytes(&c, sizeof(uint32_t));
    struct im_effect_mark last = { 0 };
    struct im_effect_part m;
    struct im_push_store registry = { .is = is, .txn = txn };
    bool moved = false;
    int rc = c.bad ? WKIM_OK : effects_get_mark(is, source, &last);

    while (rc == WKIM_OK && im_effect_part_next(&m, &c)) {
        const struct im_command part = { .id = cmd->id, .op = m.op, .in = m.request };
        if (!effects_is_new(&m, &last))
            continue;
        last.position = m.position;
        last.part = m.part;
        last.newest_ms = m.now_ms > last.newest_ms ? m.now_ms : last.newest_ms;
        moved = true;
        if (part.op == IM_CONV_ENSURE)
            rc = im_conv_ensure_apply(is, txn, &part);
        else if (part.op == IM_CONV_LEAVE || part.op == IM_CONV_SUSPEND)
            rc = im_conv_remove_apply(is, txn, &part);
        else if (part.op == IM_CONV_ERASE)
            rc = im_conv_renew_apply(is, txn, &part);
        else if (part.op == IM_SLEEP)
            rc = im_conv_notices_apply(is, txn, part.in);
        else if (part.op == IM_FILE_STEPS)
            rc = im_file_holds_apply(is, txn, part.in);
        else if (part.op == IM_PUSH_REGISTER)
            rc = im_push_store_effects(&registry, part.in);
    }
    rc = im_push_store_end(&registry, cmd, rc);
    return rc == WKIM_OK && moved ? effects_put_mark(is, txn, source, &last) : rc;
}
