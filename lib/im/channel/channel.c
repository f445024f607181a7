/* Channel objects in memory, and their flags. */
#include "im/channel/channel.h"
#include "im/flag_requests.h"
#include <wkim/channel.h>
#include "im/channel/due.h"
#include "im/channel/load.h"
#include "im/channel/msgno.h"
#include "im/channel/readers.h"
#include "im/channel/roles.h"
#include "im/channel/sleepers.h"
#include "im/channel/summary.h"
#include "im/channel/tail.h"
#include "im/channel/waking.h"
#include "im/channel/watch.h"

#define ID_BYTES_PER_WEIGHT 512 /* about what a channel with a short id costs */
/* Fingerprints of client_msg_nos, up to 96 KiB a channel, have a bound of their own. */
#define MSGNO_BYTES_PER_WEIGHT 4096
#define MSGNO_BYTES_ALWAYS 16777216 /* of a slot: a small cache must still hold busy channels */
#define MEMBERS_PER_SPARING 4096
#define LIST_BYTES_PER_WEIGHT 1024
#define BYTES_PER_WEIGHT 1024 /* A channel with its empty lists and its map entry takes less. */
#define CHANNELS_ALWAYS 2     /* A slot keeps these, however short the node is of memory. */

/* What users can fill.  Other lists are the back-end's, which sizes the node for them. */
static size_t channel_user_bytes(const struct im_channel *ch)
{
    const struct im_members *members = ch->lists[WK_LIST_SUBSCRIBER];
    const struct im_members *denied = ch->lists[WK_LIST_DENY];

    if (!ch->roles && ch->type != WKIM_CHANNEL_PERSON)
        return 0;
    return wk_blob_slice(ch->roles).n + (denied ? im_members_bytes(denied) : 0) +
           (ch->entries ? ch->entries->bytes.cap + ch->entries->starts.cap : 0) +
           im_readers_bytes(ch) +
           (members && members->n <= IM_GROUP_MEMBERS_DEFAULT ? im_members_bytes(members) : 0);
}

void im_channel_weigh(struct im_slot *is, struct im_channel *ch)
{
    const uint64_t lists = channel_user_bytes(ch) / LIST_BYTES_PER_WEIGHT;
    const uint64_t most = is->im->opt.idle_channels_max / 2; /* it must not push itself out */

    is->lru_weight -= ch->weight;
    ch->weight = 1u + ch->id_len / ID_BYTES_PER_WEIGHT + (uint32_t)(lists < most ? lists : most);
    is->lru_weight += ch->weight;
}

void im_channel_forget_undenied(struct im_channel *ch)
{
    if (!ch->undenied)
        return;
    im_members_unref(ch->undenied->all);
    im_members_unref(ch->undenied->denied);
    im_members_unref(ch->undenied->rest);
    wk_free(ch->undenied);
    ch->undenied = NULL;
}

void im_channel_free(struct im_channel *ch)
{
    im_channel_forget_undenied(ch);
    im_readers_forget(ch);
    im_attributes_forget(ch);
    for (int i = 0; i < WK_LIST_KINDS; i++)
        im_members_unref(ch->lists[i]);
    wk_blob_unref(ch->roles);
    im_entries_unref(ch->entries);
    wk_list_remove(&ch->sent_link);
    im_msgnos_fini(&ch->msgnos);
    wk_buf_fini(&ch->sent_uid);
    wk_free(ch);
}

static void channel_count_bytes(struct im_slot *is)
{
    const uint64_t bytes = is->lru_weight * BYTES_PER_WEIGHT + is->msgno_bytes;

    if (bytes == is->channel_bytes)
        return;
    im_shard_of(is)->channel_bytes += bytes - is->channel_bytes;
    is->channel_bytes = bytes;
}

void im_channel_drop_all(struct im_slot *is)
{
    struct wk_list *n;

    while ((n = wk_list_pop(&is->lru))) {
        struct im_channel *ch = WK_CONTAINER(n, struct im_channel, lru);
        wk_map_remove(&is->channels, &ch->entry);
        wk_count(&is->count->channels, (uint64_t)-1);
        im_channel_free(ch);
    }
    im_watches_end(is, NULL);
    is->account_epoch = 0;
    is->lru_weight = is->msgno_bytes = 0;
    channel_count_bytes(is);
}

/* A slot can only evict its own channels.  So it may keep its even part of the memory whatever the
 * others hold, and more while its shard has room. */
static bool channel_memory_is_short(const struct im_slot *is)
{
    const struct im *im = is->im;
    const uint64_t max = im->shares.bytes[WK_FOR_CHANNELS];

    return is->channels.count > CHANNELS_ALWAYS &&
           im_shard_of(is)->channel_bytes > max / im->opt.n_shards &&
           is->channel_bytes > max / wk_cluster_slot_count(im->opt.cluster);
}

static bool channel_too_many(const struct im_slot *is)
{
    const uint64_t max = is->im->opt.idle_channels_max;

    return is->lru_weight > max || channel_memory_is_short(is) ||
           (is->msgno_bytes > MSGNO_BYTES_ALWAYS && is->msgno_bytes / MSGNO_BYTES_PER_WEIGHT > max);
}

/* Long lists take long to load again, so they outlast as many more of other channels. */
static bool channel_is_spared(struct im_channel *ch)
{
    uint64_t members = 0;

    for (int i = 0; i < WK_LIST_KINDS; i++)
        members += ch->lists[i] ? ch->lists[i]->n : 0;
    return ch->spared++ < members / MEMBERS_PER_SPARING;
}

void im_channel_trim(struct im_slot *is)
{
    WK_ASSERT(is->n_fresh == 0 && wk_list_empty(&is->sent)); /* what is dropped is in the store */
    channel_count_bytes(is);
    while (channel_too_many(is)) {
        struct im_channel *ch = WK_CONTAINER(is->lru.next, struct im_channel, lru);
        wk_list_remove(&ch->lru);
        if (channel_is_spared(ch)) {
            wk_list_push(&is->lru, &ch->lru);
            continue;
        }
        im_watches_end(is, ch);
        is->lru_weight -= ch->weight;
        is->msgno_bytes -= im_msgnos_bytes(&ch->msgnos);
        wk_map_remove(&is->channels, &ch->entry);
        wk_count(&is->count->channels, (uint64_t)-1);
        wk_count(&is->count->evicted, 1);
        im_channel_free(ch);
        channel_count_bytes(is);
    }
}

int im_channel_read(struct im_slot *is, struct im_channel *ch)
{
    struct wk_store *st = wk_slot_store(is->slot);
    uint32_t slot = wk_slot_id(is->slot);
    struct wk_channel_key key = im_channel_key(ch);

    int rc = wk_channel_get(st, slot, &key, &ch->row);
    ch->row_stored = rc == WKIM_OK;
    if (ch->row.has_roles)
        rc = im_roles_load(is, ch);
    return rc == WKIM_OK || rc == WKIM_ENOTFOUND ? im_tail_find(is, ch) : rc;
}

static void channel_make_key(uint8_t *key, uint8_t type, wkim_slice id)
{
    key[0] = type;
    if (id.n)
        memcpy(key + 1, id.p, id.n);
}

/* WKIM_OK, WKIM_ENOTFOUND (it is not in memory) or WKIM_ENOMEM. */
static int channel_find(struct im_slot *is, uint8_t type, wkim_slice id, struct im_channel **out)
{
    uint8_t stack[256];
    uint8_t *key = id.n + 1 <= sizeof(stack) ? stack : wk_malloc(id.n + 1);

    if (!key)
        return WKIM_ENOMEM;
    channel_make_key(key, type, id);
    struct wk_map_entry *e = wk_map_get(&is->channels, wk_slice(key, id.n + 1));
    if (key != stack)
        wk_free(key);
    if (!e)
        return WKIM_ENOTFOUND;
    *out = WK_CONTAINER(e, struct im_channel, entry);
    return WKIM_OK;
}

struct im_channel *im_channel_new(const struct wk_channel_key *key)
{
    struct im_channel *ch = wk_calloc(1, sizeof(*ch) + key->id.n + 1);

    if (!ch)
        return NULL;
    ch->type = key->type;
    ch->id_len = (uint16_t)key->id.n;
    channel_make_key(ch->key, key->type, key->id);
    wk_list_init(&ch->sent_link);
    return ch;
}

void im_channel_copy_head(struct im_channel *to, const struct im_channel *from)
{
    to->row = from->row;
    to->roles = from->roles ? wk_blob_ref(from->roles) : NULL;
    to->entries = im_entries_ref(from->entries);
    to->row_stored = from->row_stored;
    to->last_seq = from->last_seq;
    to->newest = from->newest;
}

int im_channel_insert(struct im_slot *is, struct im_channel *ch)
{
    if (wk_map_put(&is->channels, &ch->entry, wk_slice(ch->key, ch->id_len + 1u)) != WKIM_OK)
        return WKIM_ENOMEM;
    im_watches_end(is, ch);
    ch->joined_to = ch->last_seq + 1;
    wk_list_push(&is->lru, &ch->lru);
    wk_count(&is->count->channels, 1);
    im_channel_weigh(is, ch);
    is->msgno_bytes += im_msgnos_bytes(&ch->msgnos);
    return WKIM_OK;
}

/* A dry run takes what is not in memory yet for empty, and goes on to find its other reads. */
static int channel_add(struct im_slot *is, uint8_t type, wkim_slice id, struct im_channel **out)
{
    const struct wk_channel_key key = { type, id };
    struct im_channel *ch = im_channel_new(&key);

    if (!ch)
        return WKIM_ENOMEM;
    const struct im_channel *from = is->original ? im_dry_run_want(is, &key, 0) : NULL;
    if (from)
        im_channel_copy_head(ch, from);
    for (int i = 0; from && i < WK_LIST_KINDS; i++)
        ch->lists[i] = from->lists[i] ? im_members_ref(from->lists[i]) : NULL;
    int rc = from ? im_attributes_copy(ch, from) : WKIM_OK;
    if (!is->original)
        rc = im_channel_read(is, ch);
    if (rc == WKIM_OK)
        rc = im_channel_insert(is, ch);
    if (rc != WKIM_OK) {
        im_channel_free(ch);
        return rc;
    }
    *out = ch;
    return WKIM_OK;
}

int im_channel_get(struct im_slot *is, uint8_t type, wkim_slice id, struct im_channel **out)
{
    struct im_channel *ch = NULL;
    int rc = channel_find(is, type, id, &ch);

    if (rc == WKIM_ENOTFOUND)
        rc = channel_add(is, type, id, &ch);
    if (rc != WKIM_OK)
        return rc;
    ch->spared = 0;
    wk_list_remove(&ch->lru);
    wk_list_push(&is->lru, &ch->lru);
    *out = ch;
    return WKIM_OK;
}

struct im_channel *im_channel_peek(struct im_slot *is, const struct wk_channel_key *key)
{
    struct im_channel *ch = NULL;

    return channel_find(is, key->type, key->id, &ch) == WKIM_OK ? ch : NULL;
}

int im_channel_row(struct im_slot *is, uint8_t type, wkim_slice id, struct wk_row_channel *out)
{
    const struct wk_channel_key key = { .type = type, .id = id };
    struct im_channel *ch = NULL;
    int rc = channel_find(is, type, id, &ch);

    *out = rc == WKIM_OK ? ch->row : (struct wk_row_channel){ 0 };
    if (rc == WKIM_ENOTFOUND)
        rc = wk_channel_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &key, out);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

struct load_list {
    struct im_members *m;
    struct im_slot *is;
    struct im_channel *ch;
};

static int channel_load_member(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    struct load_list *l = arg;
    im_count_read(l->is, uid.n);
    int rc = im_members_add(&l->m, wk_slot_cluster(l->is->slot), uid);
    if (rc >= 0 && row->attributes)
        rc = im_attributes_note(l->is, l->ch, uid, row->attributes);
    return rc < 0 ? rc : 0;
}

int im_channel_read_list(struct im_slot *is, struct im_channel *ch, uint8_t list)
{
    struct load_list l = { .is = is, .ch = ch };
    struct wk_channel_key key = im_channel_key(ch);
    int rc = im_members_new(&l.m);

    if (is->original)
        (void)im_dry_run_want(is, &key, 1u << list);
    else if (rc == WKIM_OK && ch->row_stored)
        rc = wk_member_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), &key, list,
                            wk_slice(NULL, 0), channel_load_member, &l);
    if (rc == WKIM_OK)
        ch->lists[list] = l.m;
    else
        im_members_unref(l.m);
    return rc;
}

int im_channel_list(struct im_slot *is, struct im_channel *ch, uint8_t list,
                    struct im_members **out)
{
    const bool missing = !ch->lists[list];

    wk_count(&is->count->lists[missing], 1);
    const int rc = missing ? im_channel_read_list(is, ch, list) : WKIM_OK;
    if (missing)
        im_channel_weigh(is, ch);
    if (rc == WKIM_OK)
        *out = ch->lists[list];
    return rc;
}

int im_channel_look_up(struct im_slot *is, struct im_channel *ch, uint8_t list, wkim_slice uid)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct wk_row_member row;

    if (ch->lists[list])
        return im_members_has(ch->lists[list], uid);
    im_count_read(is, uid.n);
    const int rc = wk_member_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &key, list, uid,
                                 &row);
    return rc == WKIM_OK ? 1 : rc == WKIM_ENOTFOUND ? 0 : rc;
}

void im_channel_save(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch)
{
    struct wk_channel_key key = im_channel_key(ch);

    for (int side = 0; side < 2; side++) {
        if (ch->row.hidden_to[side] < ch->row.retained_from)
            ch->row.hidden_to[side] = 0; /* nothing is left to hide */
    }
    wk_channel_put(txn, wk_slot_id(is->slot), &key, &ch->row);
    IM_CHANGED(is, txn, .kind = IM_CHANGE_CHANNEL, .channel = key);
    ch->row_stored = true;
    im_channel_weigh(is, ch);
    if (ch->last_seq)
        im_due_mark(is, txn, ch);
    im_summary_drop(is, &key);
    im_watches_end(is, ch);
    if (ch->type == WKIM_CHANNEL_PERSON && (ch->row.ban || ch->row.n_deny))
        is->account_epoch = 0;
}

void im_channel_note_disband(struct im_slot *is, const struct im_channel *ch, bool disband)
{
    if (!is->announces || ch->row.disband == disband || ch->row.open)
        return;
    wk_buf_str(&is->departures, WK_LIT(""));
    im_channel_key_encode(&is->departures, ch->type, im_channel_id(ch));
}

uint32_t im_channel_flags(const struct wk_row_channel *r)
{
    return (r->ban ? WKIM_CHANNEL_FLAG_BAN : 0u) | (r->disband ? WKIM_CHANNEL_FLAG_DISBAND : 0u) |
           (r->send_ban ? WKIM_CHANNEL_FLAG_SEND_BAN : 0u) |
           (r->large ? WKIM_CHANNEL_FLAG_LARGE : 0u) |
           (r->allow_stranger ? WKIM_CHANNEL_FLAG_ALLOW_STRANGER : 0u) |
           (r->history == WK_HISTORY_ALL ? WKIM_CHANNEL_FLAG_HISTORY_ALL : 0u) |
           (r->history == WK_HISTORY_JOINED ? WKIM_CHANNEL_FLAG_HISTORY_JOINED : 0u);
}

void im_channel_set_flags(struct wk_row_channel *r, uint64_t flags)
{
    r->ban = flags & WKIM_CHANNEL_FLAG_BAN;
    r->disband = flags & WKIM_CHANNEL_FLAG_DISBAND;
    r->send_ban = flags & WKIM_CHANNEL_FLAG_SEND_BAN;
    r->send_ban_direct &= r->send_ban;
    r->large = flags & WKIM_CHANNEL_FLAG_LARGE;
    r->allow_stranger = flags & WKIM_CHANNEL_FLAG_ALLOW_STRANGER;
    if (flags & WKIM_CHANNEL_FLAG_HISTORY_DEFAULT)
        r->history = WK_HISTORY_UNSET;
    else if (flags & WKIM_CHANNEL_FLAG_HISTORY_JOINED)
        r->history = WK_HISTORY_JOINED;
    else if (flags & WKIM_CHANNEL_FLAG_HISTORY_ALL)
        r->history = WK_HISTORY_ALL;
}

enum wk_call_result im_channel_get_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct wk_channel_key key;
    struct im_channel *ch;

    im_channel_key_decode(&cur, &key);
    c->code = cur.bad ? WKIM_EPROTO : im_channel_get(is, key.type, key.id, &ch);
    if (c->code == WKIM_OK && !ch->row.exists)
        c->code = WKIM_ENOTFOUND;
    if (c->code == WKIM_OK) {
        c->number[0] = ch->row.n_subscribers;
        c->number[1] = im_channel_flags(&ch->row) |
                       (ch->row.agent_group ? WKIM_CHANNEL_FLAG_AGENT_GROUP : 0u);
        const struct im_live_info live = { .open = ch->row.open, .slow_mode = ch->row.slow_mode_s };
        if (live.open || live.slow_mode)
            im_live_info_encode(&c->out, &live);
    }
    im_channel_trim(is);
    return WK_CALL_DONE;
}

static int channel_save_flags(struct im_slot *is, struct wk_txn *txn, struct im_channel *ch,
                              uint64_t now)
{
    ch->row.exists = true;
    if (!ch->row.created_ms)
        ch->row.created_ms = now;
    ch->row.updated_ms = now;
    im_sleepers_wake(is, txn, ch, now);
    im_channel_save(is, txn, ch);
    return WKIM_OK;
}

int im_channel_set_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_flags_set q;
    struct im_channel *ch;
    int rc = im_flags_set_decode(&q, cmd->in);

    if (rc != WKIM_OK || (rc = im_channel_get(is, q.key.type, q.key.id, &ch)) != WKIM_OK)
        return rc;
    if (q.keep & IM_KEEP_DIRECT_BAN && ch->row.send_ban_direct)
        q.keep |= WKIM_CHANNEL_FLAG_SEND_BAN;
    struct wk_row_channel row = ch->row;
    im_channel_set_flags(&row, q.flags | (im_channel_flags(&row) & q.keep));
    row.send_bans_lifted += q.versioned && ch->row.send_ban && !row.send_ban;
    if (ch->type == WKIM_CHANNEL_LIVE) {
        row.open = im_setting_after(row.open, q.open) != 0;
        row.slow_mode_s = im_setting_after(row.slow_mode_s, q.slow_mode);
    }
    if (row.open && row.history == WK_HISTORY_JOINED) /* nothing records when a viewer joined */
        return WKIM_EPROTO;
    if (row.agent_group && row.large)
        return WKIM_EPROTO;
    im_channel_note_disband(is, ch, row.disband);
    ch->row = row;
    return channel_save_flags(is, txn, ch, q.now_ms);
}

static uint64_t channel_ban_version(const struct im_channel *ch)
{
    return 2 * ch->row.send_bans_lifted + ch->row.send_ban;
}

/* Users and direct chats need not be created. */
static int channel_known(const struct im_channel *ch)
{
    return ch->row.exists || ch->type == WKIM_CHANNEL_PERSON ? WKIM_OK : WKIM_ENOTFOUND;
}

static void channel_answer_ban(struct wk_call *c, const struct im_channel *ch, int code)
{
    const struct im_send_ban_state s = { .on = ch->row.send_ban,
                                         .version = channel_ban_version(ch) };

    im_send_ban_state_encode(&c->out, &s);
    c->code = c->out.oom ? WKIM_ENOMEM : code;
}

enum wk_call_result im_send_ban_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_send_ban q;
    struct im_channel *ch;

    c->code = im_send_ban_decode(&q, wk_blob_slice(c->in));
    if (c->code == WKIM_OK && (c->code = im_channel_get(is, q.key.type, q.key.id, &ch)) == WKIM_OK)
        channel_answer_ban(c, ch, channel_known(ch));
    im_channel_trim(is);
    return WK_CALL_DONE;
}

int im_send_ban_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct im_send_ban q;
    struct im_channel *ch;
    int rc = im_send_ban_decode(&q, cmd->in);

    if (rc != WKIM_OK || (rc = im_channel_get(is, q.key.type, q.key.id, &ch)) != WKIM_OK)
        return rc;
    int code = ch->row.disband ? WKIM_EDENIED : channel_known(ch);
    if (code == WKIM_OK && q.compare && q.expected != channel_ban_version(ch))
        code = WKIM_ECONFLICT;
    if (code == WKIM_OK && (q.on || ch->row.send_ban)) {
        ch->row.send_bans_lifted += !q.on;
        ch->row.send_ban = ch->row.send_ban_direct = q.on;
        rc = channel_save_flags(is, txn, ch, q.now_ms);
    }
    if (cmd->call)
        channel_answer_ban(cmd->call, ch, code);
    return rc;
}
