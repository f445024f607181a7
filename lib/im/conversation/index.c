#include "im/conversation/index.h"
#include "im/channel/heal.h"
#include "im/channel/state.h"

wkim_slice im_conv_name(struct wk_key *k, const struct wk_channel_key *key)
{
    k->n = 0;
    k->rc = WKIM_OK;
    wk_key_channel(k, key);
    return wk_key_slice(k);
}

struct wk_channel_key im_conv_name_key(wkim_slice name)
{
    struct wk_cursor c = wk_cursor(name);
    const uint8_t type = wk_cursor_u8(&c);

    return (struct wk_channel_key){ type, wk_cursor_str16(&c) };
}

uint64_t im_index_position(enum im_order order, bool command, const struct wk_dormancy *d)
{
    static const struct {
        uint8_t front, last; /* the highest states that it has in front, and at all */
    } orders[IM_ORDERS] = {
        [IM_ORDER_COMMANDS] = { IM_AWAKE, IM_AWAKE },
        [IM_ORDER_LISTED] = { IM_DORMANT_READ, IM_DORMANT_READ },
        [IM_ORDER_NEWEST] = { IM_AWAKE, IM_DORMANT_READ },
        [IM_ORDER_AHEAD] = { IM_AWAKE, IM_DORMANT_AHEAD },
        [IM_ORDER_UNREAD] = { IM_DORMANT_UNREAD, IM_DORMANT_EMPTY },
        [IM_ORDER_CHANGED] = { IM_AWAKE, IM_DORMANT_EMPTY },
    };

    if (command != (order == IM_ORDER_COMMANDS) || d->state > orders[order].last)
        return 0;
    if (d->state <= orders[order].front)
        return IM_FRONT;
    return (order >= IM_ORDER_UNREAD ? d->changed_ms : d->rank_ms) + 1;
}

static wkim_slice index_prefix(struct wk_key *k, wkim_slice uid)
{
    k->n = 0;
    k->rc = WKIM_OK;
    wk_key_id(k, uid);
    return wk_key_slice(k);
}

static wkim_slice index_key(struct wk_key *k, wkim_slice uid, enum im_order order,
                            uint64_t position, wkim_slice name)
{
    const struct wk_channel_key key = im_conv_name_key(name);

    WK_ASSERT(order < IM_ORDERS_STORED);
    (void)index_prefix(k, uid);
    wk_key_u8(k, (uint8_t)order);
    wk_key_u64(k, ~position);
    wk_key_channel(k, &key);
    return wk_key_slice(k);
}

static int index_decode(int rc, const struct wk_buf *row, struct im_index_head *out)
{
    *out = (struct im_index_head){ .generation = 0 };
    if (rc == WKIM_OK && row->n && im_index_head_decode(out, wk_buf_slice(row)) != WKIM_OK)
        return WKIM_ECORRUPT;
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int im_index_read(struct im_slot *is, wkim_slice uid, struct im_index_head *out, struct wk_buf *row)
{
    struct wk_store *store = wk_slot_store(is->slot);
    const uint32_t slot = wk_slot_id(is->slot);
    uint64_t epoch = 0, repair_ms = 0;
    struct wk_key k;
    int rc = wk_row_get(store, slot, IM_TABLE_CONV_INDEX, index_prefix(&k, uid), row);

    rc = index_decode(rc, row, out);
    if (rc == WKIM_OK)
        rc = im_epoch_get(store, slot, &epoch);
    if (rc == WKIM_OK)
        rc = im_heal_last_repair(store, slot, &repair_ms);
    epoch += repair_ms + im_state_has_source(is->im);
    if (out->epoch != epoch)
        *out = (struct im_index_head){ .epoch = epoch };
    return rc;
}

struct scan {
    size_t prefix_bytes;
    im_index_each each;
    void *arg;
};

static int index_scan_row(void *arg, wkim_slice key, wkim_slice value)
{
    const struct scan *s = arg;
    struct wk_cursor c = wk_cursor(key);
    (void)value;

    (void)wk_cursor_bytes(&c, s->prefix_bytes);
    const uint64_t position = ~wk_cursor_u64(&c);
    return c.bad ? WKIM_ECORRUPT : s->each(s->arg, position, wk_cursor_rest(&c));
}

int im_index_scan(struct im_slot *is, wkim_slice uid, enum im_order order, uint64_t position,
                  wkim_slice name, im_index_each each, void *arg)
{
    struct wk_key k;
    struct scan s = { index_prefix(&k, uid).n + 1, each, arg };
    const wkim_slice from = index_key(&k, uid, order, position, name);
    const int rc = wk_row_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_CONV_INDEX,
                               wk_slice(from.p, s.prefix_bytes), from, index_scan_row, &s);

    return rc < 0 ? rc : WKIM_OK;
}

int im_index_get(struct im_slot *is, wkim_slice uid, struct im_index_head *out, struct wk_buf *row)
{
    struct wk_key k;

    return index_decode(im_row_get(is, IM_TABLE_CONV_INDEX, index_prefix(&k, uid), row), row, out);
}

int im_index_put(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                 const struct im_index_head *head)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;

    if (head)
        im_index_head_encode(&row, head);
    else
        wk_row_delete_prefix(txn, wk_slot_id(is->slot), IM_TABLE_CONV_INDEX, index_prefix(&k, uid));
    const int rc = im_row_put(is, txn, IM_TABLE_CONV_INDEX, index_prefix(&k, uid), &row);
    wk_buf_fini(&row);
    return rc;
}

void im_index_move(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                   const struct wk_channel_key *key, const struct wk_dormancy *from,
                   const struct wk_dormancy *to)
{
    const uint32_t slot = wk_slot_id(is->slot);
    const bool command = im_key_id(key).command;
    struct wk_key k, name_bytes;
    const wkim_slice name = im_conv_name(&name_bytes, key);

    for (enum im_order o = 0; o < IM_ORDERS_STORED; o++) {
        const uint64_t before = from->generation ? im_index_position(o, command, from) : 0;
        const uint64_t after = to->generation ? im_index_position(o, command, to) : 0;
        if (before && before != after)
            wk_row_delete(txn, slot, IM_TABLE_CONV_INDEX, index_key(&k, uid, o, before, name));
        if (after && (before != after || from->generation != to->generation))
            wk_row_put(txn, slot, IM_TABLE_CONV_INDEX, index_key(&k, uid, o, after, name),
                       WK_LIT(""));
    }
}
