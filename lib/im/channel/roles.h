/* The settings, roles and mutes of a group, which are in memory whenever its channel is.  They are
 * one row, unless the group has many entries (entries.h). */
#ifndef WK_IM_CHANNEL_ROLES_H
#define WK_IM_CHANNEL_ROLES_H
#include "im/channel/entries.h"
#include "store/key.h"

#define IM_ROLES_BYTES_MAX (256u << 10) /* of the entries */
#define IM_ROLES_BUCKET_BYTES_MAX (16u << 10)

/* Any thread.  Results borrow from the row; an empty row gives the defaults.  The row must decode:
 * the store shows no other (im/row_forms.h), and one from elsewhere has to be checked first. */
struct im_roles im_roles_from(wkim_slice row);
bool im_roles_valid(uint8_t channel_type, wkim_slice row);
bool im_invite_valid(wkim_slice bytes); /* exactly one im_invite, expired or not */
/* Whether this user has been removed from the group since the invitation was made. */
bool im_invite_has_removed(struct im_invite invite, wkim_slice uid);
uint64_t im_invite_digest(struct im_invite invite, wkim_slice uid); /* for its list `removed` */
/* Why this cannot be the link of a group, or NULL.  An empty one can. */
const char *im_group_url_problem(wkim_slice url);
/* The key of the row with this `part`.  That of the main row is a prefix of all the others. */
wkim_slice im_roles_key(struct wk_key *k, const struct wk_channel_key *key, uint64_t part);
uint64_t im_roles_bucket_of(wkim_slice uid); /* the `part` for this user's mute in a room */
/* Appends the stored main row, if there is one. */
int im_roles_read(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                  struct wk_buf *row);
/* Appends a stored main row or bucket as a bundle has it: a group's with all its entries. */
int im_roles_whole(struct wk_store *store, uint32_t slot, const struct wk_channel_key *key,
                   wkim_slice stored, struct wk_buf *out);
/* Fills ch->roles and ch->entries from the store. */
int im_roles_load(struct im_slot *is, struct im_channel *ch);
/* Looks at this one row.  See im_entry_of below, and im_entry_get in mutes.h. */
struct im_entry im_roles_find(struct im_roles roles, wkim_slice uid);
wkim_slice im_roles_owner(struct im_roles roles); /* empty: none */
/* Appends who_adds, who_sends, max_members and any url to an open JSON object that has members. */
void im_roles_settings_json(struct wk_buf *out, struct im_roles roles);
static inline bool im_is_muted(struct im_entry s, uint64_t now_ms)
{
    return s.mute_until > now_ms / 1000;
}

/* A closed live channel keeps its entries for when it opens again. */
static inline bool im_roles_apply(uint8_t channel_type, const struct wk_row_channel *row)
{
    return channel_type != WKIM_CHANNEL_LIVE || row->open;
}

/* These three are valid until the next change.  They lack the mutes in a room's buckets. */
struct im_roles im_roles_of(const struct im_channel *ch); /* with all entries */
struct im_entry im_entry_of(const struct im_channel *ch, wkim_slice uid);
wkim_slice im_owner_of(const struct im_channel *ch); /* empty: none */

/* What the leader has learnt about a candidate for owner.  From level 5, a command that may need
 * one carries an array of these, sorted as bytes.  Whoever it lacks counts as IM_HEIR_UNSEEN. */
enum im_heir_class { IM_HEIR_GOOD, IM_HEIR_UNSEEN, IM_HEIR_UNFIT };
struct im_heir {
    uint8_t digest[8], cls;
};
struct im_heir im_heir_of(wkim_slice uid, enum im_heir_class cls);
int im_heir_compare(const void *a, const void *b);

/* In apply.  These two also bring the entries in line with the members, and drop the mutes that
 * have ended by now_ms. */
struct im_roles_edit {
    struct im_slot *is;
    struct wk_txn *txn;
    struct im_channel *ch;
    uint64_t now_ms;
    wkim_slice accounts; /* (struct im_heir)*; empty: only roles and the deny list count */
    bool entry_rows;     /* of im_group_rules */
};
/* Stores `roles`, with `change` in place of its user's entry unless the uid is empty. */
int im_roles_store(const struct im_roles_edit *e, struct im_roles roles, struct im_entry change);
/* Ends the group's invitation, if it has one, for these users: (str uid)*. */
int im_roles_uninvite(const struct im_roles_edit *e, wkim_slice uids);
/* Must follow every change of the subscribers or the deny list.  1: the group has a new owner.
 * The invitation ends with the last member, or a stranger could take the empty group over.
 * changed: (str uid)* of all who may have joined or left, or NULL if that can be anybody. */
int im_roles_settle(const struct im_roles_edit *e, const wkim_slice *changed);
#endif
