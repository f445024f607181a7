/* What goes with a deleted channel: its lists, conversations, messages, events and commands. */
#include "im/history/history.h"
#include "im/channel/channel.h"
#include "im/channel/pins.h"
#include "im/channel/sleepers.h"
#include "im/channel/revision.h"
#include "im/channel/roles.h"
#include "im/channel/waking.h"
#include "im/event/event.h"
#include "im/outbox.h"
#include "im/profile.h"

struct purge {
    struct im_slot *is;
    struct wk_txn *txn;
    const struct im_command *cmd;
    struct im_channel *ch;
    struct wk_channel_key key;
    uint64_t now_ms;
};

static int purge_add_uids(struct im_slot *is, struct im_channel *ch, uint8_t list,
                          struct wk_buf *uids)
{
    struct im_members *m;
    int rc = im_channel_list(is, ch, list, &m);

    if (rc != WKIM_OK)
        return rc;
    struct im_members_at at = { 0 };
    wkim_slice uid;
    while (im_members_next(m, &at, &uid))
        wk_buf_str(uids, uid);
    return uids->oom ? WKIM_ENOMEM : WKIM_OK;
}

static void purge_roles(const struct purge *p)
{
    struct wk_key k;

    if (im_roles_of(p->ch).part)
        wk_row_delete_prefix(p->txn, wk_slot_id(p->is->slot), IM_TABLE_GROUP,
                             im_roles_key(&k, &p->key, 0));
    else if (p->ch->roles)
        wk_row_delete(p->txn, wk_slot_id(p->is->slot), IM_TABLE_GROUP,
                      im_key_with_name(&k, &p->key, WK_LIT("")));
    wk_blob_unref(p->ch->roles);
    im_entries_unref(p->ch->entries);
    p->ch->roles = NULL;
    p->ch->entries = NULL;
    p->ch->row.has_roles = false;
}

/* The store still has them until the round ends: in memory they are empty, not unknown. */
static int purge_lists(const struct purge *p)
{
    struct im_channel *ch = p->ch;
    int rc = WKIM_OK;

    for (uint8_t l = WK_LIST_SUBSCRIBER; rc == WKIM_OK && l < WK_LIST_KINDS; l++) {
        struct im_members *none;
        rc = im_members_new(&none);
        if (rc != WKIM_OK)
            break;
        wk_member_delete_all(p->txn, wk_slot_id(p->is->slot), &p->key, l);
        im_members_unref(ch->lists[l]);
        ch->lists[l] = none;
    }
    ch->row.n_subscribers = ch->row.n_allow = ch->row.n_deny = 0;
    ch->row.open = false;
    ch->row.slow_mode_s = 0;
    ch->row.agent_group = false;
    ch->row.max_agent_turns = ch->row.max_hop_depth = ch->row.agent_turns = 0;
    ch->row.policy_changes = ch->row.loop_reported_ms = 0;
    im_attributes_forget(ch);
    ch->source_serial = 0;
    purge_roles(p);
    IM_CHANGED(p->is, p->txn, .kind = IM_CHANGE_MEMBERS_CLEARED, .channel = p->key);
    return rc;
}

/* Commands live in a channel of their own beside the one they belong to. */
static int purge_commands(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key)
{
    const wkim_channel_id of = im_key_id(key);
    struct wk_buf id = WK_BUF_INIT;
    struct im_channel *ch;

    if (of.command)
        return WKIM_OK;
    wk_channel_id_put_command(&id, &of);
    int rc = id.oom ? WKIM_ENOMEM : im_channel_get(is, key->type, wk_buf_slice(&id), &ch);
    if (rc == WKIM_OK)
        im_history_trim(is, txn, ch, UINT64_MAX);
    if (rc == WKIM_OK && ch->row.conversations) {
        ch->row.conversations = false;
        im_channel_save(is, txn, ch);
    }
    wk_buf_fini(&id);
    return rc;
}

static int purge_conversations(const struct purge *p)
{
    struct wk_buf uids = WK_BUF_INIT;
    const wkim_channel_id id = im_key_id(&p->key);

    im_named_put(&uids, &id);
    int rc = purge_add_uids(p->is, p->ch, WK_LIST_SUBSCRIBER, &uids);
    if (rc == WKIM_OK)
        rc = purge_add_uids(p->is, p->ch, WK_LIST_SOURCE, &uids);
    if (rc == WKIM_OK && uids.n) {
        struct im_effect_spec e = { .kind = IM_EFFECT_REMOVE, .key = p->key, .now_ms = p->now_ms };
        im_outbox_put(p->is, p->txn, p->cmd->id, &e, wk_buf_slice(&uids));
        if (p->cmd->call)
            p->cmd->call->stage = 1; /* effects follow */
    }
    wk_buf_fini(&uids);
    p->ch->row.conversations = false; /* some types take messages although they are disbanded */
    return rc;
}

static int purge_receipts(const struct purge *p)
{
    return im_revision_forget_receipts(p->is, p->txn, &p->key, WK_LIT(""));
}

static int purge_messages(const struct purge *p)
{
    im_history_trim(p->is, p->txn, p->ch, UINT64_MAX);
    return purge_commands(p->is, p->txn, &p->key);
}

static int purge_events(const struct purge *p)
{
    im_events_purge_channel(p->is, p->txn, &p->key);
    return WKIM_OK;
}

static int purge_profile(const struct purge *p)
{
    const struct im_profile_change none = { .key = p->key, .how = IM_PROFILE_REPLACE };
    const int rc = im_profile_put(p->is, p->txn, &none);

    return rc < 0 ? rc : WKIM_OK;
}

static int purge_pins(const struct purge *p)
{
    struct im_pins pins;
    const int rc = im_pins_current(p->is, &p->key, &pins);

    if (rc != WKIM_OK || !pins.revision)
        return rc;
    return im_pins_put(p->is, p->txn, &p->key, &(struct im_pins){ 0 });
}

static int (*const steps[])(const struct purge *p) = {
#define STEP(order, fn) [order] = (fn),
#define RULES(table, export, import, erasure, deletion, feed, end) COLUMN deletion
#include "im/tables.def"
};

int im_channel_dissolve(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd,
                        struct im_channel *ch, uint64_t now_ms)
{
    const struct purge p = { is, txn, cmd, ch, im_channel_key(ch), now_ms };
    int rc = purge_conversations(&p);

    if (rc == WKIM_OK)
        rc = purge_lists(&p);
    ch->row.disband = ch->row.exists = true;
    ch->row.updated_ms = now_ms;
    im_sleepers_wake(is, txn, ch, now_ms);
    im_channel_save(is, txn, ch);
    return rc == WKIM_OK ? purge_receipts(&p) : rc;
}

int im_channel_forget_group(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch)
{
    const struct purge p = { .is = is, .txn = txn, .ch = ch, .key = im_channel_key(ch) };

    purge_roles(&p);
    im_channel_save(is, txn, ch);
    return purge_profile(&p);
}

int im_channel_delete_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    struct wk_channel_key key;
    struct im_channel *ch;

    im_channel_key_decode(&c, &key);
    bool all = wk_cursor_u8(&c);
    uint64_t now = wk_cursor_u64(&c);
    if (c.bad)
        return WKIM_EPROTO;
    int rc = im_channel_get(is, key.type, key.id, &ch);
    if (rc != WKIM_OK)
        return rc;
    if (!all)
        im_channel_note_disband(is, ch, true);
    ch->row.disband = true;
    ch->row.exists = true;
    ch->row.updated_ms = now;
    im_sleepers_wake(is, txn, ch, now);
    for (size_t i = 0; all && rc == WKIM_OK && i < sizeof(steps) / sizeof(steps[0]); i++)
        rc = steps[i](&(struct purge){ is, txn, cmd, ch, key, now });
    im_channel_save(is, txn, ch);
    return rc;
}
