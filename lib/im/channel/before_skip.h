/* The fingerprints of a channel's messages from before its last skip.  They are a part of its
 * struct im_msgnos, which counts and frees them, so only msgno.c makes these calls. */
#ifndef WK_IM_CHANNEL_BEFORE_SKIP_H
#define WK_IM_CHANNEL_BEFORE_SKIP_H
#include "im/skipped.h"

/* These add the messages up to `last`.  The set is unusable from then on until it is sealed. */
int im_before_skip_add(struct im_msgnos *m, const struct im_msgnos *window, uint64_t last);
int im_before_skip_add_tombstones(struct im_channel *ch, uint64_t last);
/* Keeps only one window before `skip`.  `skips` has at least the channel's earlier ranges. */
void im_before_skip_seal(struct im_msgnos *m, const struct im_skips *skips, struct im_skip skip);
/* In apply, this adds the channel's window, which is about to pass this range, and seals. */
int im_before_skip_keep(struct im_channel *ch, struct im_skip skip);
/* Calls each() for the newest IM_MSGNO_TRIES messages with the fingerprint, until it returns
 * non-zero, which is returned. */
int im_before_skip_find(struct im_channel *ch, uint32_t fingerprint,
                        int (*each)(void *arg, uint64_t seq), void *arg);
size_t im_before_skip_bytes(const struct im_before_skip *set); /* It may be NULL. */
#endif
