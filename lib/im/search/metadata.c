/* Searching users, devices, channels and conversations. */
#include "im/search/internal.h"
#include "im/profile.h"
#include "im/search/text.h"

#define NS_PER_MS 1000000u
/* Begins a position among the users without devices.  No key of a device begins with it. */
#define TOKENLESS 0xff

/* Rows of the same millisecond get different ranks, so that after_rank can page through them. */
static bool metadata_begin(struct im_scan *scan, wkim_slice key, uint64_t created_ms,
                           uint64_t updated_ms)
{
    const uint64_t fraction = 1 + wk_hash64(key.p, key.n, 0) % (NS_PER_MS - 1);

    if (!im_result_begin(scan, created_ms * NS_PER_MS + fraction, key))
        return false;
    im_result_number(scan, "created_ms", created_ms);
    im_result_number(scan, "updated_ms", updated_ms);
    return true;
}

static int metadata_browse_by_uid(struct im_scan *scan, enum wk_table table, wk_browse_each each,
                                  void *arg)
{
    struct wk_browse_range range = im_scan_range(scan, table);

    range.uid = scan->query.uid;
    return wk_browse(scan->store, &range, each, arg);
}

/* What a scan needs to look for the query's text in names. */
struct names {
    struct wk_buf profile; /* the row that was read last */
    struct im_text_filter filter;
};

static void metadata_names_fini(struct names *names)
{
    im_text_filter_fini(&names->filter);
    wk_buf_fini(&names->profile);
}

/* 1 if the id, or with `by_name` the name, has the query's text, 0, or an error. */
static int metadata_text_matches(struct im_scan *scan, struct names *names,
                                 const struct wk_channel_key *key, bool by_name)
{
    const bool by_id = im_scan_text_matches(scan, key->id);
    struct im_profile p;

    if (by_id || !by_name)
        return by_id;
    scan->cost += IM_SCAN_SEEK_COST;
    const int rc = im_profile_get(scan->store, scan->slot, key, &names->profile, &p);
    return rc == WKIM_OK && p.name.n ? im_text_filter_passes(&names->filter, WK_LIT(""), p.name)
                                     : rc;
}

/* A user has no row: it is the sum of adjacent device rows. */
struct user {
    struct im_scan *scan;
    struct wk_buf uid;
    struct names names;
    uint64_t devices, created_ms, updated_ms;
};

static int metadata_add_user(struct user *user)
{
    struct im_scan *scan = user->scan;
    const struct wk_channel_key person = { WKIM_CHANNEL_PERSON, wk_buf_slice(&user->uid) };
    struct wk_row_channel flags = { 0 };
    const bool by_name = scan->is->im->opt.all_users;
    const int matches =
        person.id.n ? metadata_text_matches(scan, &user->names, &person, by_name) : 0;

    if (matches <= 0 || !metadata_begin(scan, person.id, user->created_ms, user->updated_ms))
        return matches < 0 ? matches : WKIM_OK;
    const int rc = wk_channel_get(scan->store, scan->slot, &person, &flags);

    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    im_result_text(scan, "uid", person.id);
    im_result_number(scan, "device_count", user->devices);
    im_result_bool(scan, "banned", flags.ban);
    return im_result_end(scan);
}

static int metadata_user_row(void *arg, const struct wk_browse_row *row)
{
    struct user *user = arg;

    if (!wk_slice_eq(row->uid, wk_buf_slice(&user->uid))) {
        if (im_scan_pause(user->scan, row))
            return 1;
        const int rc = metadata_add_user(user);

        if (rc != WKIM_OK)
            return rc;
        wk_buf_clear(&user->uid);
        wk_buf_bytes(&user->uid, row->uid.p, row->uid.n);
        user->devices = user->updated_ms = 0;
        user->created_ms = UINT64_MAX;
    }
    user->devices++;
    if (row->u.device.created_ms < user->created_ms)
        user->created_ms = row->u.device.created_ms;
    if (row->u.device.updated_ms > user->updated_ms)
        user->updated_ms = row->u.device.updated_ms;
    return user->uid.oom ? WKIM_ENOMEM : 0;
}

static int metadata_any_row(void *arg, const struct wk_browse_row *row)
{
    (void)arg;
    return row != NULL;
}

/* A user with a profile or a ban has the row of a person channel, as direct chats do. */
static int metadata_tokenless_row(void *arg, const struct wk_browse_row *row)
{
    struct user *user = arg;
    struct im_scan *scan = user->scan;
    const struct wk_browse_range devices = { scan->slot, WK_TABLE_DEVICE, .uid = row->channel.id };
    struct im_profile p;

    if (scan->cost++ >= scan->step.budget) {
        wk_buf_u8(&scan->resume, TOKENLESS);
        wk_buf_bytes(&scan->resume, row->key.p, row->key.n);
        return 1;
    }
    if (wkim_uid_check(devices.uid) != WKIM_ID_FINE)
        return 0;
    scan->cost += IM_SCAN_SEEK_COST;
    int rc = wk_browse(scan->store, &devices, metadata_any_row, NULL);
    if (rc == WKIM_OK)
        rc = im_profile_get(scan->store, scan->slot, &row->channel, &user->names.profile, &p);
    if (rc != WKIM_OK || !(user->names.profile.n || row->u.channel.ban || row->u.channel.send_ban))
        return rc < 0 ? rc : 0;
    wk_buf_clear(&user->uid);
    wk_buf_bytes(&user->uid, devices.uid.p, devices.uid.n);
    user->devices = 0;
    user->created_ms = row->u.channel.created_ms;
    user->updated_ms = row->u.channel.updated_ms;
    return user->uid.oom ? WKIM_ENOMEM : metadata_add_user(user);
}

static int metadata_scan_tokenless(struct user *user)
{
    static const uint8_t types[] = { WKIM_CHANNEL_PERSON, WKIM_CHANNEL_PERSON + 1 };
    struct wk_browse_range r = im_scan_range(user->scan, WK_TABLE_CHANNEL);

    if (r.to.n && r.to.p[0] != TOKENLESS)
        return WKIM_OK;
    r.channel = (struct wk_channel_key){ WKIM_CHANNEL_PERSON, user->scan->query.uid };
    r.from = r.from.n && r.from.p[0] == TOKENLESS ? wk_slice(r.from.p + 1, r.from.n - 1)
                                                  : wk_slice(types, 1);
    r.to = r.to.n ? wk_slice(r.to.p + 1, r.to.n - 1) : wk_slice(types + 1, 1);
    return wk_browse(user->scan->store, &r, metadata_tokenless_row, user);
}

int im_scan_for_users(struct im_scan *scan)
{
    struct user user = { .scan = scan, .names.filter.query = scan->query.text };
    int rc = metadata_browse_by_uid(scan, WK_TABLE_DEVICE, metadata_user_row, &user);

    if (rc >= 0)
        rc = metadata_add_user(&user);
    if (rc >= 0 && !scan->resume.n && scan->is->im->opt.all_users)
        rc = metadata_scan_tokenless(&user);
    metadata_names_fini(&user.names);
    wk_buf_fini(&user.uid);
    return rc;
}

static int metadata_device_row(void *arg, const struct wk_browse_row *row)
{
    struct im_scan *scan = arg;
    const struct wk_row_device *device = &row->u.device;

    if (im_scan_pause(scan, row))
        return 1;
    if ((scan->query.options & WKIM_SEARCH_ONE_DEVICE) && device->flag != scan->query.device_flag)
        return 0;
    if (!im_scan_text_matches(scan, row->uid) ||
        !metadata_begin(scan, row->key, device->created_ms, device->updated_ms))
        return 0;
    im_result_text(scan, "uid", row->uid);
    im_result_number(scan, "device_flag", device->flag);
    im_result_number(scan, "device_level", device->level);
    im_result_bool(scan, "has_token", device->token.n != 0);
    if (scan->query.options & WKIM_SEARCH_SECRETS)
        im_result_text(scan, "token", device->token);
    return im_result_end(scan);
}

int im_scan_for_devices(struct im_scan *scan)
{
    return metadata_browse_by_uid(scan, WK_TABLE_DEVICE, metadata_device_row, scan);
}

static int metadata_conversation_row(void *arg, const struct wk_browse_row *row)
{
    struct im_scan *scan = arg;
    const struct wk_row_conversation *conversation = &row->u.conversation;

    if (im_scan_pause(scan, row))
        return 1;
    if (conversation->kind != 0 || !im_scan_text_matches(scan, row->uid) ||
        !metadata_begin(scan, row->key, conversation->created_ms, conversation->updated_ms))
        return 0;
    im_result_text(scan, "uid", row->uid);
    im_result_channel(scan, &row->channel);
    return im_result_end(scan);
}

int im_scan_for_conversations(struct im_scan *scan)
{
    return metadata_browse_by_uid(scan, WK_TABLE_CONVERSATION, metadata_conversation_row, scan);
}

static bool metadata_size_matches(uint64_t size, uint64_t min, uint64_t below)
{
    return size >= min && (!below || size < below);
}

static bool metadata_channel_matches(const wkim_search_query *query,
                                     const struct wk_row_channel *row)
{
    const unsigned flags = (row->ban ? WKIM_CHANNEL_FLAG_BAN : 0u) |
                           (row->disband ? WKIM_CHANNEL_FLAG_DISBAND : 0u) |
                           (row->send_ban ? WKIM_CHANNEL_FLAG_SEND_BAN : 0u) |
                           (row->large ? WKIM_CHANNEL_FLAG_LARGE : 0u) |
                           (row->allow_stranger ? WKIM_CHANNEL_FLAG_ALLOW_STRANGER : 0u);

    return (row->exists || (query->options & WKIM_SEARCH_IMPLICIT)) &&
           (flags & query->flags_set) == query->flags_set && !(flags & query->flags_clear) &&
           metadata_size_matches(row->n_subscribers, query->subscribers_min,
                                 query->subscribers_below) &&
           metadata_size_matches(row->n_allow, query->allowlist_min, query->allowlist_below) &&
           metadata_size_matches(row->n_deny, query->denylist_min, query->denylist_below);
}

struct channels {
    struct im_scan *scan;
    struct names names;
};

/* A channel without a stored row is only a result if it has messages. */
static int metadata_add_channel(struct channels *channels, const struct wk_browse_row *found,
                                bool stored)
{
    struct im_scan *scan = channels->scan;
    const struct wk_row_channel *row = &found->u.channel;
    struct im_stamp last;

    if (!metadata_channel_matches(&scan->query, row))
        return WKIM_OK;
    /* A direct chat has no name, and a user's name is for the search of users. */
    const int matches = metadata_text_matches(scan, &channels->names, &found->channel,
                                              found->channel.type != WKIM_CHANNEL_PERSON);

    if (matches <= 0 || !metadata_begin(scan, found->key, row->created_ms, row->updated_ms))
        return matches < 0 ? matches : WKIM_OK;
    const int rc = im_scan_newest(scan, &found->channel, row->retained_from, UINT64_MAX,
                                  row->holed_to != 0, &last);

    if (rc != WKIM_OK || (!stored && !last.seq))
        return rc;
    im_result_channel(scan, &found->channel);
    im_result_bool(scan, "ban", row->ban);
    im_result_bool(scan, "disband", row->disband);
    im_result_bool(scan, "send_ban", row->send_ban);
    im_result_bool(scan, "large", row->large);
    im_result_bool(scan, "allow_stranger", row->allow_stranger);
    im_result_number(scan, "subscriber_count", row->n_subscribers);
    im_result_number(scan, "allowlist_count", row->n_allow);
    im_result_number(scan, "denylist_count", row->n_deny);
    im_result_number(scan, "last_seq",
                     last.seq > row->last_seq_floor ? last.seq : row->last_seq_floor);
    im_result_number(scan, "last_message_ms", last.timestamp_ms);
    return im_result_end(scan);
}

static int metadata_channel_row(void *arg, const struct wk_browse_row *row)
{
    struct channels *channels = arg;
    struct im_scan *scan = channels->scan;
    const wkim_search_query *query = &scan->query;

    if (im_scan_pause(scan, row))
        return 1;
    if ((query->channel_type && row->channel.type != query->channel_type) ||
        (query->channel_id.n && !wk_slice_eq(row->channel.id, query->channel_id)))
        return 0;
    return metadata_add_channel(channels, row, true);
}

static int metadata_get_channel(struct channels *channels)
{
    struct im_scan *scan = channels->scan;
    struct wk_browse_row row = { .channel = { scan->query.channel_type, scan->query.channel_id },
                                 .u.channel = { 0 } };
    struct wk_key key = { 0 };
    const int rc = wk_channel_get(scan->store, scan->slot, &row.channel, &row.u.channel);

    if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
        return rc;
    wk_key_channel(&key, &row.channel);
    row.key = wk_key_slice(&key);
    return metadata_add_channel(channels, &row, rc == WKIM_OK);
}

int im_scan_for_channels(struct im_scan *scan)
{
    const struct wk_browse_range range = im_scan_range(scan, WK_TABLE_CHANNEL);
    struct channels channels = { .scan = scan, .names.filter.query = scan->query.text };
    const int rc = scan->query.channel_id.n && scan->query.channel_type
                       ? metadata_get_channel(&channels)
                       : wk_browse(scan->store, &range, metadata_channel_row, &channels);

    metadata_names_fini(&channels.names);
    return rc;
}
