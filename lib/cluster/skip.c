/* Entries that cannot be applied: an operation of a newer version, bytes that make no sense.  The
 * slot stays in front of such an entry: reads are answered, writes refused, until a version that
 * knows the operation runs or an operator has it left out.
 *
 * Leaving out is a command of its own, WK_SLOT_SKIP, in the log of the slot behind the entry: it
 * survives restarts, and every replica that comes to the entry looks ahead, finds it and leaves
 * out the same.  It names the entry and the operation, so that whatever else the entry holds is
 * applied, and is taken only while the leader itself stands in front of that entry. */
#include "cluster/internal.h"
#include "base/cursor.h"
#include "cluster/cluster.h"

struct skip {
    uint64_t index;
    uint16_t op;
};

static struct skip skip_next(struct wk_cursor *c)
{
    struct skip k = { .index = wk_cursor_u64(c) };

    k.op = wk_cursor_u16(c);
    return k;
}

void wk_skip_handle(struct wk_slot *s, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    const struct skip k = skip_next(&cur);

    if (cur.bad || wk_cursor_left(&cur))
        c->code = WKIM_EPROTO;
    else if (s->cure != WK_CURE_SKIP || s->trouble.index != k.index || s->trouble.op != k.op)
        c->code = WKIM_ENOTFOUND;
    else
        c->code = s->leading ? WKIM_OK : WKIM_ENOTLEADER;
    if (c->code != WKIM_OK) {
        wk_call_answer(c);
        return;
    }
    wk_log(s->cluster->opt.log, WK_LOG_WARN, "cluster", "entry_skipped",
           "slot=%u entry=%llu operation=%u name=%s", s->id, (unsigned long long)k.index, k.op,
           wk_slot_op_name(s, k.op));
    wk_slot_batch(s, c);
}

bool wk_skip_listed(const struct wk_slot *s, uint64_t index, uint16_t op)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&s->skips));

    while (wk_cursor_left(&c)) {
        const struct skip k = skip_next(&c);
        if (k.index == index && k.op == op)
            return true;
    }
    return false;
}

bool wk_skip_names(wkim_slice entry, const struct wk_slot_trouble *bad)
{
    struct wk_cursor c = wk_cursor(entry);

    while (wk_cursor_left(&c) && !c.bad) {
        const uint16_t op = wk_cursor_u16(&c);
        struct wk_cursor body = wk_cursor(wk_cursor_str(&c));
        const struct skip k = skip_next(&body);
        if (!c.bad && !body.bad && op == WK_SLOT_SKIP && k.index == bad->index && k.op == bad->op)
            return true;
    }
    return false;
}

int wk_skip_find(struct wk_slot *s)
{
    struct wk_wal_entry e;
    bool found = false;

    for (uint64_t i = s->bad.index + 1; i <= s->apply_to && !found; i++) {
        const wkim_ssize n =
            wk_wal_writer_entries(s->cluster->writer, s->id, i, i + 1, UINT64_MAX, &e, 1);
        if (n != 1)
            return n < 0 && n != WKIM_ENOTFOUND ? (int)n : WKIM_ECORRUPT;
        found = e.type == WK_RAFT_ENTRY_NORMAL && e.data &&
                wk_skip_names(wk_blob_slice(e.data), &s->bad);
        wk_blob_unref(e.data);
    }
    if (!found)
        return WKIM_ENOTFOUND;
    wk_buf_u64(&s->skips, s->bad.index);
    wk_buf_u16(&s->skips, s->bad.op);
    if (s->skips.oom) {
        wk_buf_clear(&s->skips);
        return WKIM_ENOMEM;
    }
    s->bad.index = 0;
    return WKIM_OK;
}
