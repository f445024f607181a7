/* What the node has in the place of a record.  It is alone, so its store has every slot. */
#include "node/api/import.h"
#include "im/channel/roles.h"
#include "im/conversation/state.h"
#include "im/event/lane.h"
#include "im/profile.h"
#include "im/push_requests.h"
#include "node/api/bundle_devices.h"
#include "im/report_requests.h"
#include "proto/thread_id.h"
#include "store/browse.h"
#include "store/sent.h"

uint32_t import_slot_among(uint32_t count, const struct wk_item *item)
{
    struct wk_thread_id room;

    if (item->kind == WK_ITEM_SYSTEM_UID)
        return 0;
    if (item->kind == WK_ITEM_REPORT)
        return IM_REPORT_SLOT;
    if (item->kind == WK_ITEM_RECORD)
        return wk_slot_among(count, item->partition);
    if (wk_item_has_uid(item->kind) && item->kind != WK_ITEM_MEMBER && item->kind != WK_ITEM_SENT &&
        item->kind != WK_ITEM_REACTION && item->kind != WK_ITEM_RECEIPT)
        return wk_slot_among(count, item->uid);
    return wk_slot_among(count, wk_channel_place(&room, item->channel_type, item->channel_id));
}

uint32_t import_slot(const struct wkim_node *n, const struct wk_item *item)
{
    return n ? import_slot_among(wk_cluster_slot_count(n->cluster), item) : 0;
}

void import_event_key(struct wk_buf *out, const struct wk_item *item)
{
    im_channel_key_encode(out, item->channel_type, item->channel_id);
    wk_buf_bytes(out, item->key.p, item->key.n);
}

static int compare_found(void *arg, const struct wk_browse_row *key)
{
    (void)arg;
    (void)key;
    return 1;
}

int import_has_data(const struct wkim_node *n)
{
    static const enum wk_table tables[] = { WK_TABLE_CHANNEL, WK_TABLE_DEVICE, WK_TABLE_SYSTEM_UID,
                                            WK_TABLE_CONVERSATION };
    struct wk_buf id = WK_BUF_INIT;
    struct wk_channel_key key;
    int rc = 0;

    for (uint32_t slot = 0; rc == 0 && slot < wk_cluster_slot_count(n->cluster); slot++) {
        rc = wk_message_channel_before(n->store, slot, NULL, &key, &id);
        if (rc == WKIM_ENOTFOUND)
            rc = wk_row_get(n->store, slot, IM_TABLE_RECORD_VERSION, WK_LIT(""), &id);
        rc = rc == WKIM_OK ? 1 : rc == WKIM_ENOTFOUND ? 0 : rc;
        for (size_t i = 0; rc == 0 && i < sizeof(tables) / sizeof(tables[0]); i++)
            rc = wk_browse_table(n->store, slot, (uint8_t)tables[i], compare_found, NULL);
    }
    wk_buf_fini(&id);
    return rc;
}

int import_stored_last(const struct wkim_node *n, const struct wk_item *item, uint64_t *last)
{
    const struct wk_channel_key key = { item->channel_type, item->channel_id };
    const uint32_t slot = im_channel_slot(n->cluster, key.type, key.id);
    struct wk_row_channel row = { 0 };
    uint64_t seq = 0;
    int rc = wk_channel_get(n->store, slot, &key, &row);

    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND)
        rc = wk_message_last_seq(n->store, slot, &key, row.last_seq_floor + 1, &seq);
    *last = rc == WKIM_OK ? seq : row.last_seq_floor;
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

int import_has_channel(const struct wkim_node *n, const struct wk_item *item)
{
    const struct wk_channel_key key = { item->channel_type, item->channel_id };
    struct wk_row_channel row;
    const int rc = wk_channel_get(n->store, import_slot(n, item), &key, &row);

    return rc == WKIM_OK || rc == WKIM_ENOTFOUND ? rc == WKIM_OK : rc;
}

int import_limits_cut(const struct wkim_node *n, const struct wk_item *item)
{
    const struct wk_channel_key key = { item->channel_type, item->channel_id };
    struct wk_row_channel r = { 0 };
    uint64_t last = 0;
    int rc = wk_channel_get(n->store, import_slot(n, item), &key, &r);

    if (rc == WKIM_OK || rc == WKIM_ENOTFOUND)
        rc = import_stored_last(n, item, &last);
    const bool same = !((r.keep.set ^ item->keep_set) & ~WK_KEEP_AWAKE) &&
                      r.keep.age_s == item->keep_age_s &&
                      r.keep.messages == item->keep_messages && r.keep.bytes == item->keep_bytes;
    return rc != WKIM_OK ? rc : item->keep_set && !same && (last || r.keep.set);
}

/* ---- one function for each kind: it sets `same`, and returns what the store said ------------- */

struct place {
    struct wk_store *store;
    uint32_t slot;
    struct wk_channel_key key;
    struct wk_buf bytes;
    bool same;
};

static int compare_message(struct place *p, const struct wk_item *item)
{
    struct wk_record r;
    const int rc = wk_message_get(p->store, p->slot, &p->key, item->seq, &p->bytes);

    p->same = rc == WKIM_OK && wk_record_decode(&r, wk_buf_slice(&p->bytes)) == WKIM_OK &&
              r.message_id == item->message_id &&
              (r.version > item->version || wk_slice_eq(r.payload, item->payload));
    return rc;
}

/* A later sign-in or sign-out of the device stays, so the record replaces nothing then. */
static int compare_own_device(struct place *p, const struct wk_item *item)
{
    uint8_t digest[IM_TOKEN_DIGEST_BYTES];
    struct im_device d;

    if (wk_device_of_item(&d, digest, item))
        return WKIM_ENOTFOUND;
    const int rc = wk_row_get(p->store, p->slot, IM_TABLE_DEVICES, item->uid, &p->bytes);
    const struct im_device_facts here =
        im_device_facts_of(wk_buf_slice(&p->bytes), (uint8_t)d.flag, d.id);

    p->same = here.own.signed_in_ms > d.signed_in_ms ||
              (here.own.level == d.level && wk_slice_eq(here.own.digest, d.digest) &&
               here.own.expires_ms == d.expires_ms);
    return rc == WKIM_OK && !im_device_is_signed_in(&here) ? WKIM_ENOTFOUND : rc;
}

static int compare_device(struct place *p, const struct wk_item *item)
{
    if (wk_item_is_of_device(item))
        return compare_own_device(p, item);
    struct wk_row_device r;
    const int rc = wk_device_get(p->store, p->slot, item->uid, (uint8_t)item->device_flag, &r,
                                 &p->bytes);

    p->same = rc == WKIM_OK && r.level == item->level && wk_slice_eq(r.token, item->token) &&
              r.expires_ms == item->expires_ms;
    return rc;
}

static int compare_channel(struct place *p, const struct wk_item *item)
{
    struct wk_row_channel r = { 0 };
    const int rc = wk_channel_get(p->store, p->slot, &p->key, &r);
    const bool set = r.exists || r.ban || r.large || r.disband || r.send_ban || r.allow_stranger;

    p->same = !set || (r.ban == item->ban && r.large == item->large && r.disband == item->disband &&
                       r.send_ban == item->send_ban && r.allow_stranger == item->allow_stranger);
    p->same &= !set || (r.open == item->open && r.slow_mode_s == item->slow_mode);
    if (set && r.history)
        p->same &= r.history == WK_HISTORY_ALL ? !item->history_joined : !item->history_all;
    return rc;
}

static int compare_conversation(struct place *p, const struct wk_item *item)
{
    struct wk_row_conversation r = { 0 };
    int rc = wk_conversation_get(p->store, p->slot, item->uid, &p->key, &r);

    if (r.has_extra)
        rc = im_conv_extra_get(p->store, p->slot, item->uid, &p->key, &p->bytes);
    p->same = r.mute_until == item->mute_until && r.pinned == item->pinned &&
              wk_slice_eq(wk_buf_slice(&p->bytes), item->extra) &&
              (r.read_seq == item->read_seq || item->read_seq > INT64_MAX) &&
              (r.deleted_seq == item->deleted_seq || item->deleted_seq > INT64_MAX);
    return rc;
}

/* A lower number is no conflict: it is that of the sender's last message that is still there. */
static int compare_sent(struct place *p, const struct wk_item *item)
{
    struct wk_row_sent sent;
    const int rc = wk_sent_row_get(p->store, p->slot, &p->key, item->uid, &sent);

    p->same = (item->flags & WKIM_FLAG_KEEP_UNREAD ? sent.seq : sent.read) <= item->seq;
    return rc == WKIM_OK && !sent.seq ? WKIM_ENOTFOUND : rc;
}

static int compare_group(struct place *p, const struct wk_item *item)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;
    const bool valid = im_roles_valid(item->channel_type, item->value);
    const uint64_t part = valid ? im_roles_from(item->value).part : 0;
    int rc = wk_row_get(p->store, p->slot, IM_TABLE_GROUP, im_roles_key(&k, &p->key, part), &row);

    if (rc == WKIM_OK)
        rc = im_roles_whole(p->store, p->slot, &p->key, wk_buf_slice(&row), &p->bytes);
    p->same = wk_slice_eq(wk_buf_slice(&p->bytes), item->value);
    wk_buf_fini(&row);
    return rc;
}

static int compare_row(struct place *p, const struct wk_item *item)
{
    const uint8_t table = item->kind == WK_ITEM_EVENT_STATE       ? IM_TABLE_LANE
                          : item->kind == WK_ITEM_EVENT_DELTA     ? IM_TABLE_CHUNK
                          : item->kind == WK_ITEM_COMMANDS_HANDED ? IM_TABLE_HANDED
                                                                  : IM_TABLE_LEFT;
    struct wk_buf event = WK_BUF_INIT;

    import_event_key(&event, item);
    const wkim_slice key = item->uid.n ? item->uid : wk_buf_slice(&event);
    const int rc = event.oom ? WKIM_ENOMEM : wk_row_get(p->store, p->slot, table, key, &p->bytes);
    if (table == IM_TABLE_LANE || table == IM_TABLE_CHUNK)
        im_lane_strip_ids(&p->bytes, table == IM_TABLE_CHUNK);
    p->same = wk_slice_eq(wk_buf_slice(&p->bytes), item->value);
    wk_buf_fini(&event);
    return rc;
}

static int compare_record(struct place *p, const struct wk_item *item)
{
    wkim_record r = { .partition = item->partition, .key = item->key };
    const int rc = im_record_load(p->store, p->slot, &r, &p->bytes);

    p->same = wk_slice_eq(r.value, item->value);
    return rc;
}

/* A later registration of the device stays: its former token is probably dead. */
static int compare_push_device(struct place *p, const struct wk_item *item)
{
    const int rc = wk_row_get(p->store, p->slot, IM_TABLE_PUSH, item->uid, &p->bytes);
    struct wk_cursor row = wk_cursor(wk_buf_slice(&p->bytes));
    struct im_registration d;

    while (im_registration_next(&d, &row)) {
        p->same = d.registered_ms >= item->created_ms;
        if (wk_slice_eq(d.device_id, item->device_id))
            return rc;
    }
    return rc == WKIM_OK ? WKIM_ENOTFOUND : rc;
}

static int compare_profile(struct place *p, const struct wk_item *item)
{
    struct im_profile now;
    const int rc = im_profile_get(p->store, p->slot, &p->key, &p->bytes, &now);

    p->same = (now.flags & ~IM_PROFILE_HOLDS) == item->flags && wk_slice_eq(now.name, item->name) &&
              wk_slice_eq(now.avatar, item->avatar) && wk_slice_eq(now.extra, item->extra);
    return rc == WKIM_OK && !p->bytes.n ? WKIM_ENOTFOUND : rc;
}

int import_compare(const struct wkim_node *n, const struct wk_item *item)
{
    static int (*const kinds[WK_ITEM_KINDS])(struct place *p, const struct wk_item *item) = {
        [WK_ITEM_DEVICE] = compare_device,
        [WK_ITEM_CHANNEL] = compare_channel,
        [WK_ITEM_GROUP] = compare_group,
        [WK_ITEM_MESSAGE] = compare_message,
        [WK_ITEM_CONVERSATION] = compare_conversation,
        [WK_ITEM_DELETED] = compare_message,
        [WK_ITEM_SENT] = compare_sent,
        [WK_ITEM_EVENT_STATE] = compare_row,
        [WK_ITEM_EVENT_DELTA] = compare_row,
        [WK_ITEM_COMMANDS_HANDED] = compare_row,
        [WK_ITEM_CONVERSATIONS_LEFT] = compare_row,
        [WK_ITEM_RECORD] = compare_record,
        [WK_ITEM_PROFILE] = compare_profile,
        [WK_ITEM_PUSH_DEVICE] = compare_push_device,
    };
    struct place p = { .store = n->store, .slot = import_slot(n, item),
                       .key = { item->channel_type, item->channel_id } };
    const int rc = kinds[item->kind] ? kinds[item->kind](&p, item) : WKIM_ENOTFOUND;

    wk_buf_fini(&p.bytes);
    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? IMPORT_ABSENT : rc;
    return p.same ? IMPORT_SAME : IMPORT_OTHER;
}
