/* Named consumers.  Each has a row with its cursor, and one row lists them all, for their limit
 * and their metrics. */
#include "im/feed/internal.h"
#include <inttypes.h>

bool im_feed_consumer_is_valid(wkim_slice name)
{
    for (size_t i = 0; i < name.n; i++) {
        const uint8_t c = name.p[i];
        const bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        if (!letter && !(c >= '0' && c <= '9') && c != '.' && c != '_' && c != '-')
            return false;
    }
    return name.n && name.n <= WKIM_FEED_CONSUMER_MAX;
}

/* Appends the list without `name`.  Returns the number of its entries, or an error. */
static int consumers_except(struct im_slot *is, wkim_slice name, struct wk_buf *out)
{
    struct wk_buf list = WK_BUF_INIT;
    const int rc = im_feed_state_get(is, IM_FEED_CONSUMERS_KEY, &list);
    struct im_feed_consumer other;
    int count = 0;

    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&list)); im_feed_consumer_next(&other, &c);) {
        if (wk_slice_eq(other.name, name))
            continue;
        im_feed_consumer_encode(out, &other);
        count++;
    }
    wk_buf_fini(&list);
    return rc == WKIM_OK ? count : rc;
}

static int consumers_refuse(const struct im_command *cmd, int code)
{
    if (cmd->call)
        cmd->call->code = code;
    return WKIM_OK;
}

int im_feed_ack_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor in = wk_cursor(cmd->in);
    const wkim_slice name = wk_cursor_str(&in);
    const wkim_slice bytes = wk_cursor_rest(&in);
    const uint32_t slot = wk_slot_id(is->slot);
    struct im_feed_cursor cursor = { 0 };
    struct wk_buf list = WK_BUF_INIT;
    struct im_feed_history history;
    uint64_t epoch;

    if (in.bad || !im_feed_consumer_is_valid(name) ||
        (bytes.n && !im_feed_cursor_decode(&cursor, slot, bytes)))
        return WKIM_EPROTO;
    int rc = im_feed_epoch_get(wk_slot_store(is->slot), slot, &epoch);
    if (rc == WKIM_OK)
        rc = im_feed_history_get(is, &history);
    if (rc != WKIM_OK)
        return rc;
    if (bytes.n && (cursor.epoch != epoch || !im_feed_history_has(&history, &cursor)))
        return consumers_refuse(cmd, WKIM_ECONFLICT);
    const int others = consumers_except(is, name, &list);
    if (others < 0) {
        rc = others;
    } else if (!bytes.n) {
        wk_row_delete(txn, slot, IM_TABLE_FEED_CURSOR, name);
        rc = im_feed_state_put(is, txn, IM_FEED_CONSUMERS_KEY, &list);
    } else if (others >= WKIM_FEED_CONSUMERS_MAX) {
        rc = consumers_refuse(cmd, WKIM_ETOOBIG);
    } else {
        const struct im_feed_consumer own = { .name = name, .position = cursor.position };

        im_feed_consumer_encode(&list, &own);
        wk_row_put(txn, slot, IM_TABLE_FEED_CURSOR, name, bytes);
        rc = im_feed_state_put(is, txn, IM_FEED_CONSUMERS_KEY, &list);
    }
    wk_buf_fini(&list);
    return rc;
}

/* ---- metrics --------------------------------------------------------------------------------- */

struct total {
    char name[WKIM_FEED_CONSUMER_MAX + 1];
    uint64_t lag, expired;
};

/* Finds or adds the consumer in an array of struct total.  NULL: out of memory. */
static struct total *consumers_total(struct wk_buf *totals, wkim_slice name)
{
    struct total added = { 0 };
    size_t at = 0;

    memcpy(added.name, name.p, name.n);
    while (at < totals->n && strcmp((const char *)totals->p + at, added.name) != 0)
        at += sizeof(added);
    if (at == totals->n)
        wk_buf_bytes(totals, &added, sizeof(added));
    return totals->oom ? NULL : (void *)(totals->p + at);
}

static void consumers_add_slot(struct wk_store *store, uint32_t slot, struct wk_buf *totals)
{
    struct wk_buf list = WK_BUF_INIT;
    struct im_feed_consumer r;
    struct im_feed_head head;

    if (wk_row_get(store, slot, IM_TABLE_FEED_STATE, IM_FEED_CONSUMERS_KEY, &list) == WKIM_OK &&
        im_changes_head(store, slot, &head) == WKIM_OK) {
        for (struct wk_cursor c = wk_cursor(wk_buf_slice(&list)); im_feed_consumer_next(&r, &c);) {
            struct total *t =
                im_feed_consumer_is_valid(r.name) ? consumers_total(totals, r.name) : NULL;
            if (!t)
                break;
            t->lag += head.last > r.position ? head.last - r.position : 0;
            t->expired += r.position < head.floor;
        }
    }
    wk_buf_fini(&list);
}

static void consumers_gauge(struct wk_buf *out, const char *name, const char *help)
{
    wk_buf_printf(out, "# HELP %s %s\n# TYPE %s gauge\n", name, help, name);
}

void im_feed_metrics(const struct im *im, struct wk_buf *out)
{
    const struct wk_cluster *cluster = im->opt.cluster;
    struct wk_buf totals = WK_BUF_INIT;

    if (!im->opt.feed.on)
        return;
    for (uint32_t slot = 0; slot < wk_cluster_slot_count(cluster); slot++) {
        if (im->alone || wk_cluster_leader(cluster, slot) == im->opt.node_id)
            consumers_add_slot(wk_cluster_store(cluster), slot, &totals);
    }
    const struct total *t = (const void *)totals.p;
    const size_t n = totals.n / sizeof(*t);
    consumers_gauge(
        out, "wkim_feed_lag_changes",
        "Changes that a consumer has not acknowledged, in the slots that this node leads.");
    for (size_t i = 0; i < n; i++)
        wk_buf_printf(out, "wkim_feed_lag_changes{consumer=\"%s\"} %" PRIu64 "\n", t[i].name,
                      t[i].lag);
    consumers_gauge(out, "wkim_feed_expired_slots",
                    "Slots that this node leads in which a consumer's cursor has expired.");
    for (size_t i = 0; i < n; i++)
        wk_buf_printf(out, "wkim_feed_expired_slots{consumer=\"%s\"} %" PRIu64 "\n", t[i].name,
                      t[i].expired);
    out->oom |= totals.oom;
    wk_buf_fini(&totals);
}
