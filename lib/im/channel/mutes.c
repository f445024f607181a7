#include "im/channel/mutes.h"
#include "store/uncommitted.h"

int im_entry_get(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                 struct im_roles roles, wkim_slice uid, struct im_entry *out)
{
    const bool is_main_row = roles.part == IM_ROLES_SPLIT || roles.part == IM_ROLES_LISTED;
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;
    int rc;

    *out = im_roles_find(roles, uid);
    if (out->mute_until || !is_main_row)
        return WKIM_OK;
    if (key->type == WKIM_CHANNEL_LIVE) {
        rc = wk_row_get(store, slot, IM_TABLE_GROUP, im_roles_key(&k, key, im_roles_bucket_of(uid)),
                        &row);
        out->mute_until = im_roles_find(im_roles_from(wk_buf_slice(&row)), uid).mute_until;
    } else {
        rc = im_entry_rows_get(store, slot, key, uid, &row);
        *out = im_roles_find((struct im_roles){ .entries = wk_buf_slice(&row) }, uid);
        out->uid = uid;
    }
    wk_buf_fini(&row);
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* Appends the bucket's row as it is now, if it has one. */
static int mutes_read(const struct im_roles_edit *e, uint64_t part, struct wk_buf *row)
{
    const struct wk_channel_key channel = im_channel_key(e->ch);
    struct wk_key k;
    const int rc = wk_uncommitted_row_get(e->txn, wk_slot_id(e->is->slot), IM_TABLE_GROUP,
                                          im_roles_key(&k, &channel, part), row);

    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* Gives the mutes of all buckets their rows.  It reads first, because each read passes over the
 * transaction. */
static int mutes_build_index(const struct im_roles_edit *e)
{
    const struct wk_channel_key channel = im_channel_key(e->ch);
    struct wk_buf row = WK_BUF_INIT, all = WK_BUF_INIT;
    int rc = WKIM_OK;

    for (uint64_t i = 0; rc == WKIM_OK && i < IM_ROLES_BUCKETS; i++) {
        wk_buf_clear(&row);
        rc = mutes_read(e, IM_ROLES_FIRST_BUCKET + i, &row);
        const wkim_slice entries = im_roles_from(wk_buf_slice(&row)).entries;
        wk_buf_bytes(&all, entries.p, entries.n);
    }
    if (rc == WKIM_OK) /* against an empty list their order does not matter */
        rc = all.oom ? WKIM_ENOMEM
                     : im_entry_rows_write(e->is, e->txn, &channel, WK_LIT(""), wk_buf_slice(&all));
    wk_buf_fini(&row);
    wk_buf_fini(&all);
    return rc;
}

/* Replaces the bucket that had the entries `before`.  An empty bucket has no row. */
static int mutes_save(const struct im_roles_edit *e, wkim_slice before, struct im_roles bucket)
{
    const struct wk_channel_key channel = im_channel_key(e->ch);
    struct im_roles roles = im_roles_of(e->ch);
    const uint64_t part = e->entry_rows ? IM_ROLES_LISTED : IM_ROLES_SPLIT;
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key k;
    const wkim_slice key = im_roles_key(&k, &channel, bucket.part);
    int rc = roles.part == IM_ROLES_SPLIT && e->entry_rows ? mutes_build_index(e) : WKIM_OK;

    im_roles_encode(&row, &bucket);
    if (bucket.entries.n)
        wk_row_put(e->txn, wk_slot_id(e->is->slot), IM_TABLE_GROUP, key, wk_buf_slice(&row));
    else
        wk_row_delete(e->txn, wk_slot_id(e->is->slot), IM_TABLE_GROUP, key);
    if (row.oom)
        rc = WKIM_ENOMEM;
    wk_buf_fini(&row);
    if (rc == WKIM_OK && (e->entry_rows || roles.part == IM_ROLES_LISTED))
        rc = im_entry_rows_write(e->is, e->txn, &channel, before, bucket.entries);
    if (rc != WKIM_OK || roles.part >= part)
        return rc;
    roles.part = part;
    return im_roles_store(e, roles, (struct im_entry){ .role = 0 });
}

/* Appends the entries whose mute goes on, in their order, with `change` in its place. */
static void mutes_merge(struct wk_buf *out, wkim_slice entries, struct im_entry change,
                        uint64_t now_ms)
{
    bool placed = !im_is_muted(change, now_ms);
    struct im_entry s;

    for (struct wk_cursor c = wk_cursor(entries); im_entry_next(&s, &c);) {
        const int order = wk_slice_cmp(change.uid, s.uid);

        if (!placed && order <= 0) {
            im_entry_encode(out, &change);
            placed = true;
        }
        if (order && im_is_muted(s, now_ms))
            im_entry_encode(out, &s);
    }
    if (!placed)
        im_entry_encode(out, &change);
}

/* Returns as im_mute_store. */
static int mutes_change(const struct im_roles_edit *e, struct im_roles bucket,
                        struct im_entry change)
{
    const wkim_slice before = bucket.entries;
    const uint64_t in_bucket = im_roles_find(bucket, change.uid).mute_until;
    struct im_entry in_main = im_roles_find(im_roles_of(e->ch), change.uid);
    struct wk_buf entries = WK_BUF_INIT;

    if (change.mute_until == (in_main.mute_until ? in_main.mute_until : in_bucket))
        return 0;
    mutes_merge(&entries, bucket.entries, change, e->now_ms);
    bucket.entries = wk_buf_slice(&entries);
    int rc = WKIM_ENOMEM;
    if (!entries.oom) /* a mute that exists can always be changed */
        rc = entries.n > IM_ROLES_BUCKET_BYTES_MAX && change.mute_until && !in_bucket
                 ? WKIM_ETOOBIG
                 : mutes_save(e, before, bucket);
    wk_buf_fini(&entries);
    if (rc == WKIM_OK && in_main.mute_until) {
        in_main.uid = change.uid; /* the main row may have been replaced */
        in_main.mute_until = 0;
        rc = im_roles_store(e, im_roles_of(e->ch), in_main);
    }
    return rc == WKIM_OK ? 1 : rc;
}

int im_mute_store(const struct im_roles_edit *e, wkim_slice uid, uint64_t until)
{
    const struct im_entry change = { .uid = uid, .role = WKIM_ROLE_MEMBER, .mute_until = until };
    const uint64_t part = im_roles_bucket_of(uid);
    struct wk_buf row = WK_BUF_INIT;
    int rc = mutes_read(e, part, &row);

    if (rc == WKIM_OK) {
        const wkim_slice entries = im_roles_from(wk_buf_slice(&row)).entries;

        rc = mutes_change(e, (struct im_roles){ .entries = entries, .part = part }, change);
    }
    wk_buf_fini(&row);
    return rc;
}

int im_mutes_import(const struct im_roles_edit *e, struct im_roles bucket)
{
    struct wk_buf row = WK_BUF_INIT;

    WK_ASSERT(bucket.part >= IM_ROLES_FIRST_BUCKET && bucket.part < IM_ROLES_LISTED);
    int rc = mutes_read(e, bucket.part, &row);
    if (rc == WKIM_OK)
        rc = mutes_save(e, im_roles_from(wk_buf_slice(&row)).entries, bucket);
    wk_buf_fini(&row);
    return rc;
}
