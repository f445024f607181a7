/* Changes a group's roles, in apply. */
#include "im/channel/roles.h"
#include <stdlib.h>
#include "im/channel/channel.h"
#include "im/channel/revision.h"
#include "store/uncommitted.h"

/* ---- storing --------------------------------------------------------------------------------- */

static int roles_feed(void *arg, struct im_entry before, struct im_entry after)
{
    const struct im_roles_edit *e = arg;

    if (before.role != after.role || before.mute_until != after.mute_until)
        IM_CHANGED(e->is, e->txn, .kind = IM_CHANGE_MEMBER, .channel = im_channel_key(e->ch),
                   .list = WK_LIST_SUBSCRIBER, .uid = after.uid);
    return WKIM_OK;
}

static void roles_tell_feed(const struct im_roles_edit *e, wkim_slice before, wkim_slice after)
{
    struct im_roles_edit edit = *e;

    if (e->ch->type != WKIM_CHANNEL_LIVE) /* its entries belong to no member */
        (void)im_entries_diff(before, after, roles_feed, &edit);
}

/* Writes the main row, unless it is the same. */
static int roles_save(const struct im_roles_edit *e, struct im_roles roles)
{
    const struct wk_channel_key key = im_channel_key(e->ch);
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;

    im_roles_encode(&row, &roles);
    const bool same = !row.oom && wk_slice_eq(wk_buf_slice(&row), wk_blob_slice(e->ch->roles));
    struct wk_blob *blob = same || row.oom ? NULL : wk_blob_copy(row.p, row.n);
    wk_buf_fini(&row);
    if (!blob)
        return same ? WKIM_OK : WKIM_ENOMEM;
    wk_row_put(e->txn, wk_slot_id(e->is->slot), IM_TABLE_GROUP,
               im_key_with_name(&k, &key, WK_LIT("")), wk_blob_slice(blob));
    wk_blob_unref(e->ch->roles);
    e->ch->roles = blob;
    e->ch->row.has_roles = true;
    im_channel_save(e->is, e->txn, e->ch);
    return WKIM_OK;
}

/* The main row of a group whose entries have rows of their own. */
static int roles_save_listed(const struct im_roles_edit *e, struct im_roles roles, wkim_slice owner)
{
    const bool rules = im_entry_of(e->ch, owner).role == WKIM_ROLE_OWNER;

    roles.part = IM_ROLES_LISTED;
    roles.entries = rules ? im_entries_find(e->ch->entries, owner) : WK_LIT("");
    return roles_save(e, roles);
}

/* Stores all entries, in the form that the group has or now needs. */
static int roles_save_all(const struct im_roles_edit *e, struct im_roles roles)
{
    const struct wk_channel_key key = im_channel_key(e->ch);
    const wkim_slice before = im_roles_of(e->ch).entries;
    const bool outgrows =
        e->entry_rows && key.type == WKIM_CHANNEL_GROUP && roles.entries.n > IM_ROLES_INLINE_BYTES;

    roles_tell_feed(e, before, roles.entries);
    if (!e->ch->entries && !outgrows)
        return roles_save(e, roles);
    const int rc = im_entry_rows_write(e->is, e->txn, &key, e->ch->entries ? before : WK_LIT(""),
                                       roles.entries);
    struct im_entries *entries = rc == WKIM_OK ? im_entries_new(roles.entries) : NULL;
    if (!entries)
        return WKIM_ENOMEM;
    const bool differs = !wk_slice_eq(before, roles.entries);
    im_entries_unref(e->ch->entries);
    e->ch->entries = entries;
    if (differs)
        im_channel_save(e->is, e->txn, e->ch);
    return roles_save_listed(e, roles, im_roles_owner(roles));
}

/* A mute outlasts the membership while there is room, so that rejoining does not end it. */
static void roles_keep(const struct im_roles_edit *e, struct wk_buf *out, struct im_entry s,
                       bool crowded)
{
    const bool member =
        e->ch->type == WKIM_CHANNEL_LIVE || im_members_has(e->ch->lists[WK_LIST_SUBSCRIBER], s.uid);

    if (member || s.absent != IM_STAYS_OUT)
        s.absent = !member;
    if (s.absent)
        s.role = WKIM_ROLE_MEMBER;
    if (!im_is_muted(s, e->now_ms) || (s.absent && crowded))
        s.mute_until = 0;
    if (s.role > WKIM_ROLE_MEMBER || s.mute_until || s.absent == IM_STAYS_OUT)
        im_entry_encode(out, &s);
}

/* Passes over all entries. */
static int roles_rewrite(const struct im_roles_edit *e, struct im_roles roles,
                         struct im_entry change)
{
    const bool crowded = roles.entries.n > IM_ROLES_BYTES_MAX;
    struct wk_buf entries = WK_BUF_INIT;
    bool placed = !change.uid.n;
    struct im_entry s;

    for (struct wk_cursor c = wk_cursor(roles.entries); im_entry_next(&s, &c);) {
        if (!placed && wk_slice_cmp(change.uid, s.uid) <= 0) {
            roles_keep(e, &entries, change, crowded);
            placed = true;
        }
        if (s.role == WKIM_ROLE_OWNER && change.role == WKIM_ROLE_OWNER)
            s.role = WKIM_ROLE_ADMIN;
        if (!wk_slice_eq(s.uid, change.uid))
            roles_keep(e, &entries, s, crowded);
    }
    if (!placed)
        roles_keep(e, &entries, change, crowded);
    roles.owned |= change.role == WKIM_ROLE_OWNER;
    roles.entries = wk_buf_slice(&entries);
    const int rc = entries.oom ? WKIM_ENOMEM : roles_save_all(e, roles);
    wk_buf_fini(&entries);
    return rc;
}

/* Does for one entry with a row of its own what roles_rewrite would. */
static int roles_put(const struct im_roles_edit *e, struct im_entry s)
{
    const struct wk_channel_key key = im_channel_key(e->ch);
    const wkim_slice before = im_entries_find(e->ch->entries, s.uid);
    struct wk_buf entry = WK_BUF_INIT;

    roles_keep(e, &entry, s, false);
    const wkim_slice after = wk_buf_slice(&entry);
    int rc = entry.oom ? WKIM_ENOMEM : WKIM_OK;
    if (rc == WKIM_OK && !wk_slice_eq(before, after)) {
        roles_tell_feed(e, before, after);
        rc = im_entry_rows_write(e->is, e->txn, &key, before, after);
        if (rc == WKIM_OK)
            rc = im_entries_set(&e->ch->entries, s.uid, after);
        im_channel_save(e->is, e->txn, e->ch);
    }
    wk_buf_fini(&entry);
    return rc;
}

/* Whether roles_rewrite would leave all entries alone, but for the users whom a change names. */
static bool roles_others_stay(const struct im_roles_edit *e, struct im_roles roles,
                              struct im_entry change)
{
    struct im_entries *entries = e->ch->entries;

    if (!entries || roles.entries.p != entries->bytes.p) /* an import brings its own */
        return false;
    return roles.entries.n <= IM_ROLES_BYTES_MAX && change.role != WKIM_ROLE_OWNER &&
           !im_entries_have_ended_mute(entries, e->now_ms);
}

/* changed: as for im_roles_settle. */
static int roles_update(const struct im_roles_edit *e, struct im_roles roles,
                        struct im_entry change, const wkim_slice *changed)
{
    struct im_members *members;
    int rc = im_channel_list(e->is, e->ch, WK_LIST_SUBSCRIBER, &members);

    if (rc != WKIM_OK)
        return rc;
    if (!changed || !roles_others_stay(e, roles, change))
        return roles_rewrite(e, roles, change);
    if (change.uid.n)
        rc = roles_put(e, change);
    for (struct wk_cursor uids = wk_cursor(*changed); rc == WKIM_OK && wk_cursor_left(&uids);) {
        const wkim_slice uid = wk_cursor_str(&uids);

        rc = uids.bad ? WKIM_EPROTO : roles_put(e, im_entry_of(e->ch, uid));
    }
    return rc == WKIM_OK ? roles_save_listed(e, roles, im_owner_of(e->ch)) : rc;
}

int im_roles_store(const struct im_roles_edit *e, struct im_roles roles, struct im_entry change)
{
    const wkim_slice nobody = WK_LIT("");

    return roles_update(e, roles, change, &nobody);
}

int im_roles_uninvite(const struct im_roles_edit *e, wkim_slice uids)
{
    struct im_roles roles = im_roles_from(wk_blob_slice(e->ch->roles));
    struct im_invite invite = im_invite_at(roles.invite, 0);
    struct wk_buf removed = WK_BUF_INIT, bytes = WK_BUF_INIT;

    if (!invite.code.n)
        return WKIM_OK;
    wk_buf_bytes(&removed, invite.removed.p, invite.removed.n);
    for (struct wk_cursor c = wk_cursor(uids); wk_cursor_left(&c) && !c.bad;) {
        const wkim_slice uid = wk_cursor_str(&c);

        if (!im_invite_has_removed(invite, uid))
            wk_buf_u64(&removed, im_invite_digest(invite, uid));
    }
    invite.removed = wk_buf_slice(&removed);
    /* An invitation that cannot remember a removal would admit that user, so it ends. */
    if (removed.n / sizeof(uint64_t) <= IM_INVITE_REMOVED_MAX)
        im_invite_encode(&bytes, &invite);
    roles.invite = wk_buf_slice(&bytes);
    const int rc = removed.oom || bytes.oom ? WKIM_ENOMEM : roles_save(e, roles);
    wk_buf_fini(&removed);
    wk_buf_fini(&bytes);
    return rc;
}

/* ---- the next owner -------------------------------------------------------------------------- */

struct im_heir im_heir_of(wkim_slice uid, enum im_heir_class cls)
{
    const uint64_t digest = htobe64(wk_hash64(uid.p, uid.n, 0));
    struct im_heir heir = { .cls = (uint8_t)cls };

    memcpy(heir.digest, &digest, sizeof(digest));
    return heir;
}

int im_heir_compare(const void *a, const void *b)
{
    return memcmp(a, b, offsetof(struct im_heir, cls));
}

struct election {
    struct im_members *unseen, *admins, *muted, *denied;
    wkim_slice accounts;
    struct wk_buf heir;
    unsigned rank; /* of the heir: the lowest wins, then the earliest to join, then the first uid */
    uint64_t joined_ms;
};

static unsigned roles_class(const struct election *v, wkim_slice uid)
{
    const struct im_heir key = im_heir_of(uid, IM_HEIR_UNSEEN);

    if (im_members_has(v->denied, uid))
        return IM_HEIR_UNFIT + 1;
    if (!v->accounts.n)
        return IM_HEIR_GOOD;
    const struct im_heir *known =
        bsearch(&key, v->accounts.p, v->accounts.n / sizeof(key), sizeof(key), im_heir_compare);
    return im_members_has(v->muted, uid) ? IM_HEIR_UNFIT : (known ? known : &key)->cls;
}

static int roles_consider(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    struct election *v = arg;
    const int current = im_members_remove(&v->unseen, uid);

    if (current <= 0)
        return current;
    const unsigned rank = 2 * roles_class(v, uid) + !im_members_has(v->admins, uid);
    const bool wins = rank != v->rank ? rank < v->rank
                      : row->created_ms != v->joined_ms
                          ? row->created_ms < v->joined_ms
                          : wk_slice_cmp(uid, wk_buf_slice(&v->heir)) < 0;
    if (wins) {
        v->rank = rank;
        v->joined_ms = row->created_ms;
        wk_buf_clear(&v->heir);
        wk_buf_bytes(&v->heir, uid.p, uid.n);
    }
    return v->heir.oom ? WKIM_ENOMEM : WKIM_OK;
}

static int roles_elect(const struct im_roles_edit *e, struct election *v)
{
    const struct wk_channel_key key = im_channel_key(e->ch);
    struct wk_cursor c = wk_cursor(im_roles_of(e->ch).entries);
    struct im_entry s;
    int rc = im_members_new(&v->admins);

    if (rc == WKIM_OK)
        rc = im_members_new(&v->muted);
    while (rc >= 0 && im_entry_next(&s, &c)) {
        if (s.role > WKIM_ROLE_MEMBER)
            rc = im_members_add(&v->admins, wk_slot_cluster(e->is->slot), s.uid);
        if (rc >= 0 && im_is_muted(s, e->now_ms))
            rc = im_members_add(&v->muted, wk_slot_cluster(e->is->slot), s.uid);
    }
    v->unseen = im_members_ref(e->ch->lists[WK_LIST_SUBSCRIBER]);
    if (rc >= 0)
        rc = wk_uncommitted_member_versions(e->txn, wk_slot_id(e->is->slot), &key,
                                            WK_LIST_SUBSCRIBER, roles_consider, v);
    im_members_unref(v->unseen);
    im_members_unref(v->admins);
    im_members_unref(v->muted);
    return rc;
}

int im_roles_settle(const struct im_roles_edit *e, const wkim_slice *changed)
{
    struct im_roles roles = im_roles_of(e->ch);
    const wkim_slice owner = im_owner_of(e->ch);
    struct election v = { .rank = UINT32_MAX, .accounts = e->accounts };
    struct im_entry heir = { .role = 0 };
    struct im_members *members = NULL;

    if (!e->ch->roles)
        return WKIM_OK;
    int rc = im_channel_list(e->is, e->ch, WK_LIST_SUBSCRIBER, &members);
    if (rc == WKIM_OK)
        rc = im_channel_list(e->is, e->ch, WK_LIST_DENY, &v.denied);
    if (rc != WKIM_OK)
        return rc;
    const bool vacant = !im_members_has(members, owner);
    if (roles.owned && (vacant || im_members_has(v.denied, owner)))
        rc = roles_elect(e, &v);
    if (v.heir.n && (vacant || !im_members_has(v.denied, wk_buf_slice(&v.heir))))
        heir = (struct im_entry){ .uid = wk_buf_slice(&v.heir), .role = WKIM_ROLE_OWNER };
    if (vacant && !heir.role)
        roles.invite.n = 0;
    if (rc == WKIM_OK)
        rc = roles_update(e, roles, heir, changed);
    wk_buf_fini(&v.heir);
    return rc == WKIM_OK ? heir.role != 0 : rc;
}
