/* The profiles of users and channels.  A user's has the key (WKIM_CHANNEL_PERSON, uid), and lives
 * in the slot of the uid.  Any thread, unless a line says otherwise. */
#ifndef WK_IM_PROFILE_H
#define WK_IM_PROFILE_H
#include <wkim/profile.h>
#include "im/request.h"

#define IM_PROFILE_TEXTS (WKIM_PROFILE_NAME | WKIM_PROFILE_AVATAR | WKIM_PROFILE_EXTRA)
#define IM_PROFILE_FLAGS (WKIM_PROFILE_NAME_LOCKED | WKIM_PROFILE_KNOWN_ONLY)
#define IM_PROFILE_SIGNED_IN 0x80 /* a flag that keeps the row of a user who has only a JWT */
#define IM_PROFILE_HOLDS 0x40     /* a flag from level 10: the profile holds its avatar */

/* A row of IM_TABLE_PROFILE.  flags: enum wkim_profile_field; that of a text says that somebody has
 * chosen it, so that no token replaces it.  token_ms: of the last token that filled it. */
#define IM_PROFILE_FIELDS(X)                                                                       \
    X(u8, flags) X(varint, token_ms) X(str, name) X(str, avatar) X(str, extra)
IM_REQUEST(im_profile, IM_PROFILE_FIELDS)
IM_KIND(profile, struct im_profile, im_profile_encode(b, &v), (void)im_profile_take(v, at))

enum im_profile_how {
    IM_PROFILE_CHOOSE,  /* the fields, by `actor`; empty: the back-end */
    IM_PROFILE_FILL,    /* the fields, from a token */
    IM_PROFILE_REPLACE, /* the whole row; an empty one is deleted */
    IM_PROFILE_CONFIRM  /* level 5: as FILL, but stores token_ms even if the texts stay */
};
/* by_room_admin: set from level 6.  Without it, apply refuses a room's admin, as 0.5.0 does.
 * holds_ms: from level 10, the time of a change whose avatar the profile is to hold. */
/* clang-format off */
#define IM_PROFILE_CHANGE_FIELDS(X) \
    X(key, key) X(tag1, holds_ms) X(str, actor) X(u8, how) X(u8, fields) X(profile, to) \
    X(tagged, by_room_admin)
/* clang-format on */
IM_REQUEST(im_profile_change, IM_PROFILE_CHANGE_FIELDS)

/* With a reader, the keys of channels precede those of users. */
#define IM_PROFILES_FIELDS(X) X(str, reader) X(bytes, keys)
IM_REQUEST(im_profiles, IM_PROFILES_FIELDS)

static inline bool im_profile_has_text(const struct im_profile *p)
{
    return p->name.n || p->avatar.n || p->extra.n;
}
/* NULL, or a sentence that names the field. */
const char *im_profile_problem(const struct im_profile *p);
/* The same for an import: earlier releases stored invisible names. */
const char *im_profile_row_problem(const struct im_profile *p);
/* What a proposer sets holds_ms to, if the uploader or the back-end has chosen this avatar. */
uint64_t im_profile_holds_ms(const struct im *im, wkim_slice avatar);
/* As much of the text as a name can hold, without controls.  It borrows from *out. */
wkim_slice im_profile_mend_name(struct wk_buf *out, wkim_slice text);
bool im_profile_is_text(wkim_slice text); /* fit for `extra` or a report's reason */
/* Decodes the row that a read has returned rc for. */
int im_profile_of_row(struct im_profile *out, int rc, const struct wk_buf *row);
/* *out borrows from *row, and is empty if there is no profile.  May read the disk. */
int im_profile_get(struct wk_store *s, uint32_t slot, const struct wk_channel_key *key,
                   struct wk_buf *row, struct im_profile *out);
/* Makes the change in *p, which then borrows from it.  1: it differs now; 0; WKIM_EDENIED: the name
 * is locked; IM_PROFILE_CONFIRMED: only token_ms is to be stored. */
#define IM_PROFILE_CONFIRMED 2
int im_profile_merge(struct im_profile *p, const struct im_profile_change *change);

/* channel/profile.c, in apply: stores the change without asking for a role.  Returns as
 * im_profile_merge, or an error of the store. */
struct im_slot;
int im_profile_put(struct im_slot *is, struct wk_txn *txn, const struct im_profile_change *change);
#endif
