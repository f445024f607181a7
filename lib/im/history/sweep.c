#include "im/history/sweep.h"
#include "base/hash.h"
#include "im/channel/channel.h"
#include "im/channel/sent.h"
#include "im/history/internal.h"
#include "im/message/message.h"
#include "im/outbox.h"
#include "store/uncommitted.h"

#define PERIOD_MS (30 * UINT64_C(86400000)) /* without retention.forgetAfter */
#define SCANNED_MAX 4096                    /* rows in one step */
#define ITEMS_MAX 128                       /* of a list; each may load a channel in apply */
#define STATE_KEY WK_LIT("")

/* Sets channel and rest.  False for a row of the slot itself, which some tables also have. */
static bool sweep_parse_key(struct im_swept *r)
{
    struct wk_cursor c = wk_cursor(r->key);

    if (r->table == WK_TABLE_SENT)
        return wk_sent_key_decode(&c, &r->channel, &r->rest);
    if (r->table == WK_TABLE_CHANNEL) {
        r->channel.type = wk_cursor_u8(&c);
        r->channel.id = wk_cursor_str16(&c);
        r->value = WK_LIT(""); /* `state` stands for it */
        return !c.bad && r->channel.id.n <= WK_ID_BYTES_MAX;
    }
    im_channel_key_decode(&c, &r->channel);
    r->rest = wk_cursor_rest(&c);
    return !c.bad;
}

static uint64_t sweep_digest(const struct im_sweep_rule *rule, const struct im_swept *r)
{
    const uint64_t activity = r->state.erased_to + r->state.members_version;

    return wk_hash64(r->value.p, r->value.n, rule->scope == IM_SWEEP_EMPTY_CHANNEL ? activity : 0);
}

/* ---- on a reader thread of the leader -------------------------------------------------------- */

int im_sweep_consider(struct wk_store *store, uint32_t slot, const struct wk_browse_row *row,
                      struct wk_buf *items)
{
    const struct im_sweep_rule *rule = im_sweep_rule(row->table, true);
    struct im_swept r = { .table = row->table,
                          .key = row->key,
                          .value = wk_slice(row->stored.p + 1, row->stored.n - 1) };
    int rc = WKIM_OK;

    if (r.table == WK_TABLE_CHANNEL && sweep_parse_key(&r))
        r.state = row->u.channel;
    else if (rule->scope != IM_SWEEP_ROW)
        rc = sweep_parse_key(&r) ? wk_channel_get(store, slot, &r.channel, &r.state)
                                 : WKIM_ENOTFOUND;
    if (rc != WKIM_OK || !rule->unused(&r))
        return rc == WKIM_ENOTFOUND ? 0 : rc;
    if (rule->scope == IM_SWEEP_EMPTY_CHANNEL) {
        uint64_t last = r.state.last_seq_floor;

        if (last <= r.state.erased_to)
            rc = wk_message_last_seq(store, slot, &r.channel, last + 1, &last);
        if (rc != WKIM_ENOTFOUND)
            return rc;
    }
    const struct im_sweep_item item = { .table = r.table,
                                        .key = r.key,
                                        .digest = sweep_digest(rule, &r) };
    im_sweep_item_encode(items, &item);
    return items->oom ? WKIM_ENOMEM : 1;
}

struct sweep {
    struct im_look *look;
    uint64_t period_ms;
    bool forget;
    uint32_t scanned, listed;
    struct wk_buf items, position, request;
};

/* Whether a period has passed since then.  If not, the next look comes when it has. */
static bool sweep_is_due(const struct sweep *s, uint64_t time_ms)
{
    const uint64_t due_ms = time_ms + s->period_ms;

    if (due_ms > s->look->age_ms && due_ms < s->look->sweep.due_ms)
        s->look->sweep.due_ms = due_ms;
    return due_ms <= s->look->age_ms;
}

static int sweep_visit(void *arg, const struct wk_browse_row *row)
{
    struct sweep *s = arg;

    if (s->scanned++ == SCANNED_MAX || s->listed == ITEMS_MAX) {
        wk_browse_position(&s->position, row);
        return s->position.oom ? WKIM_ENOMEM : 1;
    }
    const int rc = im_sweep_consider(s->look->store, s->look->slot, row, &s->items);
    s->listed += rc == 1;
    return rc < 0 ? rc : WKIM_OK;
}

static int sweep_scan(struct sweep *s, struct im_sweep_state at)
{
    const bool resumed = at.table != 0;
    struct im_look *l = s->look;
    int rc = WKIM_OK;

    (void)sweep_is_due(s, l->age_ms);
    if (!resumed && l->sweep.scanned == l->sweep.commands) /* an idle slot has nothing new */
        return WKIM_OK;
    if (!resumed)
        l->sweep.scanned = l->sweep.commands;
    do {
        const struct wk_browse_range range = { l->slot, at.table, .from = at.position };

        if (im_sweep_rule(at.table, s->forget))
            rc = wk_browse(l->store, &range, sweep_visit, s);
        at.position = wk_buf_slice(&s->position);
    } while (rc == WKIM_OK && ++at.table);
    if (rc < 0)
        return rc;
    if (!resumed && !at.table && !s->listed) /* so short a scan can be repeated after a restart */
        return WKIM_OK;
    if (l->now_ms > at.time_ms) /* a clock that went back must not make the list older */
        at.time_ms = l->now_ms;
    im_sweep_state_encode(&s->request, &at);
    wk_buf_bytes(&s->request, s->items.p, s->items.n);
    im_look_emit(l, IM_SWEEP_LIST, &s->request);
    return WKIM_OK;
}

static int sweep_scan_if_due(struct sweep *s)
{
    struct im_sweep_state at = { .table = 0 };
    struct wk_buf row = WK_BUF_INIT;
    int rc = wk_row_get(s->look->store, s->look->slot, IM_TABLE_SWEEP, STATE_KEY, &row);

    if (rc == WKIM_OK)
        rc = im_sweep_state_decode(&at, wk_buf_slice(&row));
    if (rc == WKIM_ENOTFOUND || (rc == WKIM_OK && (at.table || sweep_is_due(s, at.time_ms))))
        rc = sweep_scan(s, at);
    wk_buf_fini(&row);
    return rc;
}

static int sweep_take_oldest_list(void *arg, wkim_slice key, wkim_slice items)
{
    struct sweep *s = arg;
    struct im_sweep_remove r = { .forget = s->forget, .items = items };
    struct wk_cursor c = wk_cursor(key);

    r.time_ms = wk_cursor_u64(&c);
    r.id = wk_cursor_u64(&c);
    if (!c.bad && sweep_is_due(s, r.time_ms)) {
        im_sweep_remove_encode(&s->request, &r);
        im_look_emit(s->look, IM_SWEEP_REMOVE, &s->request);
    }
    return !c.bad;
}

void im_look_sweep(struct im_look *l)
{
    const uint64_t forget_ms = l->forget_ms;
    struct sweep s = { l, forget_ms ? forget_ms : PERIOD_MS, .forget = forget_ms != 0 };

    l->sweep.due_ms = UINT64_MAX;
    int rc = wk_row_scan(l->store, l->slot, IM_TABLE_SWEEP, WK_LIT(""), WK_LIT(""),
                         sweep_take_oldest_list, &s);
    if (rc >= 0 && !l->out.n)
        rc = sweep_scan_if_due(&s);
    if (rc < 0)
        l->rc = rc;
    if (l->out.n)
        l->sweep.due_ms = 0;
    wk_buf_fini(&s.items);
    wk_buf_fini(&s.position);
    wk_buf_fini(&s.request);
}

/* ---- apply ----------------------------------------------------------------------------------- */

static bool sweep_items_are_valid(wkim_slice items)
{
    struct wk_cursor c = wk_cursor(items);
    struct im_sweep_item item;

    for (uint32_t n = 0; im_sweep_item_next(&item, &c); n++)
        c.bad |= n == ITEMS_MAX || item.key.n > WK_ROW_KEY_BYTES_MAX;
    return !c.bad;
}

int im_sweep_list_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_cursor c = wk_cursor(cmd->in);
    struct im_sweep_state at;

    if (!im_sweep_state_take(&at, &c) || at.position.n > WK_BROWSE_POSITION_MAX)
        return WKIM_EPROTO;
    const wkim_slice items = wk_cursor_rest(&c);
    const uint64_t key[] = { htobe64(at.time_ms), htobe64(cmd->id) };
    if (!sweep_items_are_valid(items))
        return WKIM_EPROTO;
    wk_row_put(txn, slot, IM_TABLE_SWEEP, STATE_KEY, wk_slice(cmd->in.p, cmd->in.n - items.n));
    if (items.n)
        wk_row_put(txn, slot, IM_TABLE_SWEEP, wk_slice(key, sizeof(key)), items);
    return WKIM_OK;
}

static int sweep_remove(const struct im_sweep_rule *rule, struct im_swept *r, uint64_t digest)
{
    if (rule->scope != IM_SWEEP_ROW) {
        const int rc = sweep_parse_key(r)
                           ? im_channel_get(r->is, r->channel.type, r->channel.id, &r->ch)
                           : WKIM_ENOTFOUND;
        if (rc != WKIM_OK)
            return rc;
        r->state = r->ch->row;
        if (rule->scope == IM_SWEEP_EMPTY_CHANNEL && r->ch->last_seq > r->state.erased_to)
            return WKIM_OK;
    }
    return sweep_digest(rule, r) == digest && rule->unused(r) ? rule->remove(r) : WKIM_OK;
}

int im_sweep_remove_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    const uint32_t slot = wk_slot_id(is->slot);
    struct wk_buf value = WK_BUF_INIT;
    struct im_sweep_remove list;
    struct im_sweep_item item;
    int rc = im_sweep_remove_decode(&list, cmd->in);

    if (rc != WKIM_OK || !sweep_items_are_valid(list.items))
        return WKIM_EPROTO;
    const uint64_t key[] = { htobe64(list.time_ms), htobe64(list.id) };
    wk_row_delete(txn, slot, IM_TABLE_SWEEP, wk_slice(key, sizeof(key)));
    im_sent_write(is, txn); /* so that the transaction shows them */
    struct wk_cursor c = wk_cursor(list.items);
    while ((rc == WKIM_OK || rc == WKIM_ENOTFOUND) && im_sweep_item_next(&item, &c)) {
        const struct im_sweep_rule *rule = im_sweep_rule(item.table, list.forget);

        wk_buf_clear(&value);
        rc = rule ? WKIM_OK : WKIM_ENOTFOUND;
        if (rule && item.table != WK_TABLE_CHANNEL)
            rc = wk_uncommitted_row_get(txn, slot, item.table, item.key, &value);
        struct im_swept r = { item.table, item.key,   wk_buf_slice(&value),
                              .is = is,   .txn = txn, .listed_ms = list.time_ms };
        if (rc == WKIM_OK)
            rc = sweep_remove(rule, &r, item.digest);
    }
    wk_buf_fini(&value);
    im_notices_write(is, txn, cmd); /* in front of the effects of a later message */
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}
