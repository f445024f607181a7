/* What handlers and a new leader read on the shard (cluster/prefetch.h).  Apply needs no entry
 * here: a dry run finds its reads (machine.c). */
#include "im/machine/internal.h"
#include "im/access_requests.h"
#include "im/channel/channel.h"
#include "im/channel/heal.h"
#include "im/channel/load.h"
#include "im/channel/revision.h"
#include "im/deliver/deliver.h"
#include "im/event/event.h"
#include "im/event/lane.h"
#include "im/group_requests.h"
#include "im/history_requests.h"
#include "im/message/message.h"
#include "im/owner/owner.h"
#include "im/parent.h"
#include "im/people/people.h"
#include "im/profile.h"
#include "im/user/devices.h"
#include "im/user/user.h"

#define SCAN_ROWS_MAX 4096
#define STREAM_ROWS_MAX 64

/* Where a request names its subject.  That of a user is the person channel with the uid. */
enum subject { SLOT, NONE, OWN_KIND, KEY, UID, SEND, PEER, EVENT, READ_AS };

struct need {
    struct im_slot *is;
    struct wk_store *store;
    uint32_t slot;
    wkim_slice in;
    struct wk_channel_key key;
    struct wk_cursor rest; /* of the request, after a KEY or a UID */
};

static int need_count_row(void *rows_left, wkim_slice key, wkim_slice value)
{
    (void)key;
    (void)value;
    return --*(uint32_t *)rows_left == 0;
}

static void need_rows(const struct need *n, uint8_t table, wkim_slice prefix, uint32_t rows)
{
    (void)wk_row_scan(n->store, n->slot, table, prefix, WK_LIT(""), need_count_row, &rows);
}

static void need_channel(struct need *n)
{
    (void)im_channel_want(n->is, &n->key, 0);
}

static void need_room(struct need *n)
{
    struct wk_buf row = WK_BUF_INIT;

    (void)im_channel_want(n->is, &n->key, IM_PART_RULES);
    (void)im_profile_get(n->store, n->slot, &n->key, &row, &(struct im_profile){ 0 });
    wk_buf_fini(&row);
}

static void need_receivers(struct need *n)
{
    struct wk_thread_id room;
    const struct wk_channel_key key = im_parent_key(&n->key, &room);

    (void)im_channel_want(n->is, &key, im_receiver_parts(n->is->im, key.type));
    if (key.type != n->key.type)
        need_channel(n);
}

static void need_streams(struct need *n)
{
    struct wk_key k;
    const wkim_slice prefix = im_key_with_name(&k, &n->key, WK_LIT(""));

    need_receivers(n);
    need_rows(n, IM_TABLE_LANE, prefix, STREAM_ROWS_MAX);
    need_rows(n, IM_TABLE_CHUNK, prefix, STREAM_ROWS_MAX);
}

static void need_lists(struct need *n)
{
    const uint32_t members = 1u << WK_LIST_SUBSCRIBER | 1u << WK_LIST_DENY | 1u << WK_LIST_SOURCE;

    (void)im_channel_want(n->is, &n->key,
                          wk_cursor_u8(&n->rest) == WK_LIST_ALLOW ? 1u << WK_LIST_ALLOW : members);
}

static void need_group(struct need *n)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_group_change r;

    (void)im_channel_want(n->is, &n->key, 1u << WK_LIST_SUBSCRIBER | 1u << WK_LIST_DENY);
    if (im_group_change_decode(&r, n->in) == WKIM_OK && r.action == WKIM_GROUP_CREATE)
        (void)wk_row_get(n->store, n->slot, IM_TABLE_GROUP_REQUEST, r.request, &row);
    wk_buf_fini(&row);
}

/* im_history_each_is_slow */
static void need_lookup(struct need *n)
{
    struct im_lookup l;

    if (im_lookup_decode(&l, n->in) == WKIM_OK && l.ids.n + l.client_msg_nos.n)
        need_channel(n);
}

static void need_read_as(struct need *n)
{
    struct im_read_as r;

    if (im_read_as_decode(&r, n->in) == WKIM_OK && r.op == IM_MESSAGE_GET)
        need_channel(n);
}

static void need_device(const struct need *n, uint8_t flag)
{
    struct wk_buf token = WK_BUF_INIT;
    struct wk_row_device row;

    (void)wk_device_get(n->store, n->slot, n->key.id, flag, &row, &token);
    wk_buf_fini(&token);
}

static void need_token(struct need *n)
{
    need_channel(n);
    need_device(n, wk_cursor_u8(&n->rest));
    if (im_user_find(n->is, n->key.id))
        (void)im_master_exists(n->is, n->key.id);
}

static void need_device_row(struct need *n)
{
    struct wk_buf row = WK_BUF_INIT;

    (void)im_devices_load(n->is, n->key.id, &row);
    wk_buf_fini(&row);
}

static void need_device_change(struct need *n)
{
    need_channel(n);
    if (im_user_find(n->is, n->key.id))
        (void)im_master_exists(n->is, n->key.id);
}

static void need_devices(struct need *n)
{
    for (int flag = WKIM_DEVICE_APP; flag <= WKIM_DEVICE_PC; flag++)
        need_device(n, (uint8_t)flag);
}

/* im_quit_all */
static void need_quit(struct need *n)
{
    const bool all = wk_cursor_u32(&n->rest) == UINT32_MAX;

    for (int flag = 0; all && flag <= UINT8_MAX; flag++)
        need_device(n, (uint8_t)flag);
    (void)im_master_exists(n->is, n->key.id);
}

static void need_credentials(struct need *n)
{
    struct wk_row_channel row;

    const uint8_t flag = wk_cursor_u8(&n->rest);
    (void)im_channel_row(n->is, n->key.type, n->key.id, &row);
    if (!n->is->im->opt.token_auth)
        return;
    struct wk_buf head = WK_BUF_INIT;
    (void)im_devices_load_head(n->is, n->key.id, &head);
    wk_buf_fini(&head);
    need_device(n, flag);
    if (memchr(n->rest.p, '.', wk_cursor_left(&n->rest))) /* Only then can the token be a JWT. */
        im_revocation_prefetch(n->is, n->key.id, flag);
    if (n->is->im->opt.clients.self_service ||
        n->is->im->opt.all_users) { /* im_claims_fill_profile */
        struct wk_buf bytes = WK_BUF_INIT;

        (void)im_profile_get(n->store, n->slot, &n->key, &bytes,
                             &(struct im_profile){ .flags = 0 });
        wk_buf_fini(&bytes);
    }
}

static void need_login(struct need *n)
{
    (void)wk_cursor_u64(&n->rest);
    need_credentials(n);
    (void)im_master_exists(n->is, n->key.id);
}

static void need_registrations(struct need *n)
{
    struct wk_buf row = WK_BUF_INIT;

    (void)wk_row_get(n->store, n->slot, IM_TABLE_PUSH, n->key.id, &row);
    wk_buf_fini(&row);
}

static void need_epoch(struct need *n)
{
    uint64_t epoch;

    (void)im_epoch_get(n->store, n->slot, &epoch);
}

static int need_skip_uid(void *arg, wkim_slice uid)
{
    (void)arg;
    (void)uid;
    return 0;
}

static void need_system_uids(struct need *n)
{
    (void)wk_system_uid_scan(n->store, n->slot, need_skip_uid, NULL);
}

static void need_event(struct need *n)
{
    im_event_prefetch(n->is, n->in);
}

static void need_send(struct need *n)
{
    im_send_prefetch(n->is, n->in);
}

static void need_repeat(struct need *n)
{
    im_send_find_prefetch(n->is, n->in);
}

static void need_known(struct need *n)
{
    im_send_if_known_prefetch(n->is, n->in);
}

static void need_profiles(struct need *n)
{
    im_profiles_prefetch(n->is, n->in);
}

static void need_peer(struct need *n)
{
    im_send_peer_prefetch(n->is, n->in);
}

static const struct {
    enum subject subject;
    void (*need)(struct need *n);
} calls[IM_OPS] = {
#define IM_CALL(name, number, level, bits, subject, need, ...) [number] = { subject, need },
#define IM_COMMAND IM_CALL
#define IM_NODE_CALL(name, number, ...) [number] = { SLOT, NULL },
#include "im/ops.def"
#undef IM_CALL
#undef IM_COMMAND
#undef IM_NODE_CALL
};

static bool need_find_send_key(struct need *n, bool of_peer)
{
    struct im_send_head h;
    struct wk_record r;
    wkim_channel_id id;

    if (im_send_read(&h, &r, &id, n->in) != WKIM_OK)
        return false;
    n->key.type = of_peer ? WKIM_CHANNEL_PERSON : r.channel_type;
    n->key.id = of_peer ? wkim_channel_id_peer(&id, r.from_uid) : r.channel_id;
    return true;
}

/* Sets key and rest.  False: the request is malformed. */
static bool need_find_key(struct need *n, enum subject subject)
{
    struct im_read_as as;
    struct im_event e;

    n->rest = wk_cursor(n->in);
    switch (subject) {
    case SEND:
    case PEER: return need_find_send_key(n, subject == PEER);
    case EVENT:
        if (im_event_decode(&e, n->in) != WKIM_OK)
            return false;
        n->key = (struct wk_channel_key){ e.channel_type, e.stored_id };
        return true;
    case UID:
        n->key = (struct wk_channel_key){ WKIM_CHANNEL_PERSON, wk_cursor_str(&n->rest) };
        return !n->rest.bad && wk_uid_fits(n->key.id);
    case READ_AS:
        if (im_read_as_decode(&as, n->in) != WKIM_OK)
            return false;
        n->rest = wk_cursor(as.request);
        break;
    case KEY: break;
    default: return true;
    }
    im_channel_key_decode(&n->rest, &n->key);
    return !n->rest.bad;
}

uint64_t im_call_subject(uint16_t op, wkim_slice in)
{
    const enum subject subject = op < IM_OPS ? calls[op].subject : SLOT;
    struct need n = { .in = in };

    if (subject == SLOT)
        return WK_SUBJECT_ALL;
    if (subject == NONE || !need_find_key(&n, subject))
        return WK_SUBJECT_NONE;
    if (subject == OWN_KIND)
        return WK_SUBJECT_FIRST + op;
    struct wk_thread_id room;
    const struct wk_channel_key key = im_parent_key(&n.key, &room);
    const wkim_slice id = im_key_id(&key).base;
    return wk_hash64(id.p, id.n, key.type) | WK_SUBJECT_FIRST;
}

static struct need need_of(struct im_slot *is, wkim_slice in)
{
    return (struct need){
        .is = is, .store = wk_slot_store(is->slot), .slot = wk_slot_id(is->slot), .in = in
    };
}

int im_command_check_channel(struct im_slot *is, uint16_t op, wkim_slice in)
{
    struct need n = need_of(is, in);
    struct im_channel *ch;

    if (!wk_store_damaged(n.store) || !im_op_in_log(op) || calls[op].subject != KEY ||
        !need_find_key(&n, KEY))
        return WKIM_OK;
    return im_channel_get(is, n.key.type, n.key.id, &ch) == WKIM_ECORRUPT ? WKIM_ECORRUPT : WKIM_OK;
}

void im_prefetch_call(struct im_slot *is, uint16_t op, wkim_slice in)
{
    if (op >= IM_OPS || !calls[op].need)
        return;
    const enum subject subject = calls[op].subject;
    struct need n = need_of(is, in);

    /* The prefetch of a message reads the request itself. */
    if (subject == SEND || subject == PEER || need_find_key(&n, subject))
        calls[op].need(&n);
}

static int need_count_effect(void *rows_left, uint64_t id, wkim_slice body)
{
    (void)id;
    return need_count_row(rows_left, body, body);
}

static void need_local_users(struct im_slot *is)
{
    struct wk_buf rows = WK_BUF_INIT;

    im_owner_list(is->im, wk_slot_id(is->slot), &rows);
    im_logins_prefetch(is, wk_buf_slice(&rows));
    wk_buf_fini(&rows);
}

void im_prefetch_lead(struct im_slot *is)
{
    static const uint8_t always[] = { IM_TABLE_HINT, IM_TABLE_FEED_STATE, IM_TABLE_PRESENT };
    static const uint8_t with_peers[] = { IM_TABLE_HOLDER, IM_TABLE_DELIVERED, IM_TABLE_KICK,
                                          IM_TABLE_DEVICE_KICK };
    struct need n = need_of(is, WK_LIT(""));
    uint32_t effects = STREAM_ROWS_MAX;

    for (size_t i = 0; i < sizeof(always); i++)
        need_rows(&n, always[i], WK_LIT(""), SCAN_ROWS_MAX);
    for (size_t i = 0; !is->im->alone && i < sizeof(with_peers); i++)
        need_rows(&n, with_peers[i], WK_LIT(""), SCAN_ROWS_MAX);
    (void)wk_outbox_scan(n.store, n.slot, 0, need_count_effect, &effects);
    im_heal_prefetch(n.store, n.slot);
    if (n.slot == 0)
        need_system_uids(&n);
    need_local_users(is);
    if (is->im->opt.token_auth)
        im_revoked_flags_prefetch(is);
    im_kept_each(is, im_send_apply_prefetch); /* finds each as its own duplicate, and so its row */
}
