/* When a row is unused, and what goes with it.  Apply runs these rules, so a released one must not
 * change.  tables.def names the functions without their prefix. */
#include "im/history/sweep.h"
#include "im/channel/channel.h"
#include "im/channel/msgno.h"
#include "im/channel/pins.h"
#include "im/channel/revision.h"
#include "im/channel/roles.h"
#include "im/channel/sent.h"
#include "im/channel/sleepers.h"
#include "im/channel/summary.h"
#include "im/erasure_row.h"
#include "im/history/history.h"
#include "im/outbox.h"

static uint64_t rule_first_number(wkim_slice bytes)
{
    struct wk_cursor c = wk_cursor(bytes);

    return wk_cursor_u64(&c);
}

/* ---- conditions ------------------------------------------------------------------------------ */

static bool rule_always(const struct im_swept *r)
{
    (void)r;
    return true;
}

static bool rule_erasure_is_done(const struct im_swept *r)
{
    struct im_erasure e;

    return im_erasure_decode(&e, r->value) == WKIM_OK && e.finished_ms;
}

/* In a direct chat, the row is what makes the peer known (im_privacy_check). */
static bool rule_sent_is_erased(const struct im_swept *r)
{
    return (r->channel.type != WKIM_CHANNEL_PERSON || im_key_id(&r->channel).command) &&
           wk_sent_last_of(r->value) <= r->state.erased_to;
}

static bool rule_receipt_is_erased(const struct im_swept *r)
{
    return rule_first_number(r->value) <= r->state.erased_to;
}

/* The row in which an index notes its newest message (channel/index.h). */
static bool rule_index_is_erased(const struct im_swept *r)
{
    return !rule_first_number(r->rest) && rule_first_number(r->value) <= r->state.erased_to;
}

static bool rule_block_is_erased(const struct im_swept *r)
{
    return im_msgno_block_last(rule_first_number(r->rest), r->value) <= r->state.erased_to;
}

/* Only there does it not matter whether a replica still has the fingerprint in memory. */
static bool rule_tombstone_is_erased(const struct im_swept *r)
{
    struct im_tombstone t;

    return im_tombstone_decode(&t, r->value) == WKIM_OK && t.seq <= r->state.erased_to;
}

static bool rule_is_disbanded(const struct im_swept *r)
{
    return r->channel.type != WKIM_CHANNEL_PERSON && r->state.disband && !r->state.n_subscribers;
}

/* A group that never had an owner belongs to the back-end, which may fill it later. */
static bool rule_is_abandoned(const struct im_swept *r)
{
    return rule_is_disbanded(r) || (!r->state.n_subscribers && im_roles_from(r->value).owned);
}

/* The users whom the id names get their rows again with the next message. */
static bool rule_has_conversations(const struct im_swept *r)
{
    return r->state.erased_to && (r->state.conversations || r->state.renewed) &&
           r->channel.type != WKIM_CHANNEL_AGENT && im_key_id(&r->channel).n_uids &&
           !r->state.n_deny; /* that would also resume a suspended one */
}

/* ---- removal --------------------------------------------------------------------------------- */

static int rule_remove_row(const struct im_swept *r)
{
    wk_row_delete(r->txn, wk_slot_id(r->is->slot), r->table, r->key);
    return WKIM_OK;
}

/* For a table that commands read with im_row_get. */
static int rule_remove_cached_row(const struct im_swept *r)
{
    return im_row_put(r->is, r->txn, (enum im_table)r->table, r->key, &(struct wk_buf)WK_BUF_INIT);
}

static int rule_remove_sent(const struct im_swept *r)
{
    im_summary_drop(r->is, &r->channel);
    return im_sent_delete(r->is, r->txn, &r->channel, r->rest);
}

static int rule_remove_receipt(const struct im_swept *r)
{
    IM_CHANGED(r->is, r->txn, .kind = IM_CHANGE_READ, .channel = r->channel, .uid = r->rest);
    return im_revision_forget_receipts(r->is, r->txn, &r->channel, r->rest);
}

static int rule_remove_tombstone(const struct im_swept *r)
{
    (void)rule_remove_row(r);
    return im_round_put(r->is, IM_ROUND_TOMBSTONE, r->key, WK_LIT(""));
}

static int rule_remove_pins(const struct im_swept *r)
{
    return im_pins_put(r->is, r->txn, &r->channel, &(struct im_pins){ 0 });
}

/* One number in the channel's row replaces this row and the two of the last trim. */
static int rule_fold_revision(const struct im_swept *r)
{
    r->ch->row.folded_revision = rule_first_number(r->value);
    im_channel_save(r->is, r->txn, r->ch);
    (void)rule_remove_row(r);
    return im_revision_forget_messages(r->is, r->txn, &r->channel, 0, 0);
}

static int rule_forget_conversations(const struct im_swept *r)
{
    const wkim_channel_id id = im_key_id(&r->channel);
    struct im_notice n = { .key = r->channel, .state = IM_FORGOTTEN, .changed_ms = r->listed_ms };

    for (uint8_t i = 0; i < id.n_uids; i++) {
        n.uid = id.uids[i];
        if (n.uid.n && wk_uid_fits(n.uid))
            im_notices_add(r->is, &n, r->listed_ms);
    }
    r->ch->row.conversations = r->ch->row.renewed = false;
    im_sleepers_wake(r->is, r->txn, r->ch, r->listed_ms);
    im_channel_save(r->is, r->txn, r->ch);
    return WKIM_OK;
}

static int rule_remove_group(const struct im_swept *r)
{
    return im_channel_forget_group(r->is, r->txn, r->ch);
}

const struct im_sweep_rule *im_sweep_rule(uint8_t table, bool forget)
{
    static const struct {
        uint8_t table;
        bool forgets;
        struct im_sweep_rule rule;
    } rows[] = {
#define SWEEP(scope, unused, remove) .rule = { IM_SWEEP_##scope, rule_##unused, rule_##remove }
#define FORGET(scope, unused, remove) SWEEP(scope, unused, remove), .forgets = true
#define RULES(id, export, import, erasure, deletion, feed, end) { .table = (id), COLUMN end },
#include "im/tables.def"
    };

    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        if (rows[i].table == table && rows[i].rule.unused && (forget || !rows[i].forgets))
            return &rows[i].rule;
    }
    return NULL;
}
