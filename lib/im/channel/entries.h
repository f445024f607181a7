/* The entries of a large group, from feature level 7: its admins, its mutes, and who stays out.
 *
 * While they share the row of roles, each change rewrites them all and each page reads them all.
 * So a group whose entries outgrow IM_ROLES_INLINE_BYTES gets a further row of IM_TABLE_GROUP for
 * each, in the order of the uids.  Its main row has the part IM_ROLES_LISTED from then on, and only
 * a copy of the owner's entry.  The shard still has all entries in memory, with an index.
 *
 * Only the storage differs: the same commands lead to the same entries in either form, and a bundle
 * always has them in one row.  A room uses such rows as an index of its buckets (mutes.h). */
#ifndef WK_IM_CHANNEL_ENTRIES_H
#define WK_IM_CHANNEL_ENTRIES_H
#include "im/group_requests.h"
#include "im/internal.h"

#define IM_ROLES_INLINE_BYTES 4096
#define IM_ENTRY_BYTES 14 /* what an entry counts for in the limits, beside its uid */

/* Who holds a reference sees it unchanged. */
struct im_entries {
    _Atomic uint32_t refs;
    struct wk_buf bytes;  /* (im_entry)*, sorted by uid */
    struct wk_buf starts; /* (uint32_t)*: where each begins */
    /* As the limits count them, but with mutes that have ended: */
    size_t members_bytes, staying_out_bytes;
    uint64_t first_end_s; /* no mute ends earlier */
};

/* ---- in memory ------------------------------------------------------------------------------- */
/* Copies the bytes.  NULL: no memory. */
struct im_entries *im_entries_new(wkim_slice bytes);
struct im_entries *im_entries_ref(struct im_entries *all); /* NULL is allowed, also in the next */
void im_entries_unref(struct im_entries *all);
/* The encoded entry of the user, or nothing. */
wkim_slice im_entries_find(const struct im_entries *all, wkim_slice uid);
/* Replaces it, or removes it if `entry` is empty.  Neither slice may borrow from *all. */
int im_entries_set(struct im_entries **all, wkim_slice uid, wkim_slice entry);
/* The answer depends on the entries alone, so apply may ask.  @shard of the slot */
bool im_entries_have_ended_mute(struct im_entries *all, uint64_t now_ms);

/* ---- their rows ------------------------------------------------------------------------------ */
/* Any thread.  Appends the user's entry, if it has a row. */
int im_entry_rows_get(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                      wkim_slice uid, struct wk_buf *out);
/* Any thread.  Calls each() from the uid `first` on, until it returns non-zero.  That is returned
 * only if it is an error. */
typedef int im_entry_each(void *arg, struct im_entry s);
int im_entry_rows_scan(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                       wkim_slice first, im_entry_each *each, void *arg);
/* Any thread.  Appends all entries. */
int im_entry_rows_read(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                       struct wk_buf *out);

/* Calls each() for every user whose entry differs between two sorted lists, and stops at an error.
 * The role is 0 on the side that lacks the user. */
typedef int im_entry_change(void *arg, struct im_entry before, struct im_entry after);
int im_entries_diff(wkim_slice before, wkim_slice after, im_entry_change *each, void *arg);
/* In apply: changes the rows of the entries `before` into those of `after`. */
int im_entry_rows_write(struct im_slot *is, struct wk_txn *txn, const struct wk_channel_key *key,
                        wkim_slice before, wkim_slice after);
#endif
