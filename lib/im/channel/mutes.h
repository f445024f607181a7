/* The mutes of a room, from feature level 6.
 *
 * A room can have tens of thousands, and rewriting its row of roles for each would take quadratic
 * time.  So they are spread over a fixed number of buckets by a hash of the uid.  A bucket is a
 * further row of IM_TABLE_GROUP with the same format, so that export, erasure and backups treat it
 * like the main row.  Buckets are not kept in memory.
 *
 * The main row has IM_ROLES_SPLIT once a bucket may exist.  It keeps the admins, and mutes from
 * before level 6 until they change.  A mute there takes precedence over one in a bucket.
 *
 * From level 7 the next change of a mute adds an index in the order of the uids, so that a page
 * need not read every bucket.  The main row then has IM_ROLES_LISTED, and each entry of a bucket
 * has a copy in a row of its own (entries.h). */
#ifndef WK_IM_CHANNEL_MUTES_H
#define WK_IM_CHANNEL_MUTES_H
#include "im/channel/roles.h"

/* The user's role and mute.  `roles` is the stored main row.  Any thread; may read the disk. */
int im_entry_get(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                 struct im_roles roles, wkim_slice uid, struct im_entry *out);

/* The rest is for apply. */
/* Sets the mute, or with 0 lifts it, and drops those of the bucket that have ended by e->now_ms.
 * 1: it has changed; 0: it was so already; WKIM_ETOOBIG: the bucket is full, and nothing changes.
 */
int im_mute_store(const struct im_roles_edit *e, wkim_slice uid, uint64_t until);
/* Replaces a bucket with a row that im_roles_valid has accepted. */
int im_mutes_import(const struct im_roles_edit *e, struct im_roles bucket);
#endif
