/* Reads the row of a group's roles.  Any thread. */
#include "im/channel/roles.h"
#include <strings.h>
#include "base/json.h"
#include "im/channel/channel.h"
#include "im/channel/revision.h"

struct im_roles im_roles_from(wkim_slice row)
{
    struct im_roles roles = { .owned = false };
    const int rc = row.n ? im_roles_decode(&roles, row) : WKIM_OK;

    WK_ASSERT(rc == WKIM_OK);
    return roles;
}

wkim_slice im_roles_key(struct wk_key *k, const struct wk_channel_key *key, uint64_t part)
{
    const uint8_t bucket = (uint8_t)(part - IM_ROLES_FIRST_BUCKET);

    return im_key_with_name(k, key, wk_slice(&bucket, part >= IM_ROLES_FIRST_BUCKET));
}

uint64_t im_roles_bucket_of(wkim_slice uid)
{
    return IM_ROLES_FIRST_BUCKET + wk_hash64(uid.p, uid.n, 0) % IM_ROLES_BUCKETS;
}

bool im_invite_valid(wkim_slice bytes)
{
    struct wk_cursor c = wk_cursor(bytes);
    struct im_invite invite;

    return im_invite_next(&invite, &c) && !wk_cursor_left(&c) && bytes.p[0] <= 1 &&
           invite.code.n == IM_INVITE_CODE_BYTES && wk_slice_is_utf8(invite.code) &&
           invite.removed.n % sizeof(uint64_t) == 0 &&
           invite.removed.n / sizeof(uint64_t) <= IM_INVITE_REMOVED_MAX;
}

/* The code is the seed, so a user's digests in two groups have nothing in common. */
uint64_t im_invite_digest(struct im_invite invite, wkim_slice uid)
{
    return wk_hash64(uid.p, uid.n, wk_hash64(invite.code.p, invite.code.n, 0));
}

bool im_invite_has_removed(struct im_invite invite, wkim_slice uid)
{
    const uint64_t digest = im_invite_digest(invite, uid);

    for (struct wk_cursor c = wk_cursor(invite.removed); wk_cursor_left(&c) >= sizeof(digest);) {
        if (wk_cursor_u64(&c) == digest)
            return true;
    }
    return false;
}

const char *im_group_url_problem(wkim_slice url)
{
    static const char *const schemes[] = { "https://", "http://", "mailto:", "tel:" };

    if (!url.n)
        return NULL;
    if (url.n > WKIM_GROUP_URL_BYTES_MAX)
        return "url is longer than 2048 bytes";
    if (!wk_slice_is_utf8(url))
        return "url is not UTF-8";
    for (size_t i = 0; i < url.n; i++) {
        if (url.p[i] <= ' ' || url.p[i] == 0x7f)
            return "url has a blank or a control character, which must be percent-encoded";
    }
    for (size_t i = 0; i < sizeof(schemes) / sizeof(*schemes); i++) {
        const size_t n = strlen(schemes[i]);

        if (url.n > n && !strncasecmp((const char *)url.p, schemes[i], n))
            return NULL;
    }
    return "url must be an address that begins with https://, http://, mailto: or tel:";
}

bool im_roles_valid(uint8_t channel_type, wkim_slice row)
{
    wkim_slice previous = WK_LIT("");
    struct im_entry s;
    struct im_roles roles;
    unsigned owners = 0;

    if (row.n > (size_t)2 * IM_ROLES_BYTES_MAX || im_roles_decode(&roles, row) != WKIM_OK)
        return false;
    if (roles.invite.n && !(roles.owned && im_invite_valid(roles.invite)))
        return false;
    if (roles.url.n && (channel_type != WKIM_CHANNEL_GROUP || im_group_url_problem(roles.url)))
        return false;
    struct wk_cursor c = wk_cursor(roles.entries);
    for (; im_entry_next(&s, &c); previous = s.uid) {
        if (s.role < WKIM_ROLE_MEMBER || s.role > WKIM_ROLE_OWNER ||
            wk_slice_cmp(previous, s.uid) >= 0)
            return false;
        if (roles.part >= IM_ROLES_FIRST_BUCKET &&
            (s.role != WKIM_ROLE_MEMBER || im_roles_bucket_of(s.uid) != roles.part))
            return false;
        owners += s.role == WKIM_ROLE_OWNER;
    }
    return !c.bad && owners <= roles.owned &&
           (channel_type == WKIM_CHANNEL_LIVE
                ? !roles.owned && roles.part < IM_ROLES_FIRST_BUCKET + IM_ROLES_BUCKETS
                : channel_type == WKIM_CHANNEL_GROUP && !roles.part);
}

int im_roles_whole(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                   wkim_slice stored, struct wk_buf *out)
{
    struct im_roles roles = im_roles_from(stored);
    struct wk_buf entries = WK_BUF_INIT;
    int rc = WKIM_OK;

    if (roles.part != IM_ROLES_LISTED) {
        wk_buf_bytes(out, stored.p, stored.n);
    } else if (key->type == WKIM_CHANNEL_LIVE) {
        roles.part = IM_ROLES_SPLIT;
        im_roles_encode(out, &roles);
    } else {
        rc = im_entry_rows_read(store, slot, key, &entries);
        roles.part = 0;
        roles.entries = wk_buf_slice(&entries);
        im_roles_encode(out, &roles);
    }
    wk_buf_fini(&entries);
    return out->oom ? WKIM_ENOMEM : rc;
}

int im_roles_load(struct im_slot *is, struct im_channel *ch)
{
    struct wk_store *store = wk_slot_store(is->slot);
    const struct wk_channel_key key = im_channel_key(ch);
    struct wk_buf row = WK_BUF_INIT, entries = WK_BUF_INIT;
    int rc = im_roles_read(store, wk_slot_id(is->slot), &key, &row);
    const bool listed =
        key.type == WKIM_CHANNEL_GROUP && im_roles_from(wk_buf_slice(&row)).part == IM_ROLES_LISTED;

    if (rc == WKIM_OK && listed)
        rc = im_entry_rows_read(store, wk_slot_id(is->slot), &key, &entries);
    im_count_read(is, row.n + entries.n);
    if (rc == WKIM_OK && !(ch->roles = wk_blob_copy(row.p, row.n)))
        rc = WKIM_ENOMEM;
    if (rc == WKIM_OK && listed && !(ch->entries = im_entries_new(wk_buf_slice(&entries))))
        rc = WKIM_ENOMEM;
    wk_buf_fini(&row);
    wk_buf_fini(&entries);
    return rc;
}

struct im_roles im_roles_of(const struct im_channel *ch)
{
    struct im_roles roles = im_roles_from(wk_blob_slice(ch->roles));

    if (ch->entries)
        roles.entries = wk_buf_slice(&ch->entries->bytes);
    return roles;
}

struct im_entry im_entry_of(const struct im_channel *ch, wkim_slice uid)
{
    struct im_roles roles = im_roles_of(ch);

    if (ch->entries)
        roles.entries = im_entries_find(ch->entries, uid);
    struct im_entry s = im_roles_find(roles, uid);
    s.uid = uid; /* a change moves the entries */
    return s;
}

wkim_slice im_owner_of(const struct im_channel *ch)
{
    return im_roles_owner(im_roles_from(wk_blob_slice(ch->roles)));
}

int im_roles_read(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                  struct wk_buf *row)
{
    struct wk_key k;
    const int rc =
        wk_row_get(store, slot, IM_TABLE_GROUP, im_key_with_name(&k, key, WK_LIT("")), row);

    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

struct im_entry im_roles_find(struct im_roles roles, wkim_slice uid)
{
    struct im_entry s;

    for (struct wk_cursor c = wk_cursor(roles.entries); im_entry_next(&s, &c);) {
        if (wk_slice_eq(s.uid, uid))
            return s;
    }
    return (struct im_entry){ .uid = uid, .role = WKIM_ROLE_MEMBER };
}

wkim_slice im_roles_owner(struct im_roles roles)
{
    struct im_entry s;

    for (struct wk_cursor c = wk_cursor(roles.entries); im_entry_next(&s, &c);) {
        if (s.role == WKIM_ROLE_OWNER)
            return s.uid;
    }
    return WK_LIT("");
}

void im_roles_settings_json(struct wk_buf *out, struct im_roles roles)
{
    wk_buf_printf(out, ",\"who_adds\":\"%s\",\"who_sends\":\"%s\",\"max_members\":%u",
                  roles.all_add ? "all" : "admins", roles.admins_send ? "admins" : "all",
                  roles.max_members);
    if (roles.url.n) {
        wk_buf_printf(out, ",\"url\":");
        wk_json_quote(out, roles.url, WK_JSON_PLAIN);
    }
}
