/* The settings that travel whole between members, and their bytes.  Any thread. */
#ifndef WK_NODE_SETTINGS_SHARED_H
#define WK_NODE_SETTINGS_SHARED_H
#include "base/buf.h"
#include "config/generated.h"

#define WK_SHARED_TOKEN_VALUES (WK_GENERATED_CHARS / 8)

/* ../removal/retention.c chooses among the members' values.  The order is stored and sent, so a new
 * key goes at the end.  It reads as 0 from a node that lacks it, and in an entry that such a node
 * has passed on.  So 0 must be a value that deletes nothing. */
enum wk_shared {
    WK_SHARED_ON, /* wk_retention_is_asked_for */
    WK_SHARED_AGE,
    WK_SHARED_MESSAGES,
    WK_SHARED_BYTES,
    WK_SHARED_FORGET,
    WK_SHARED_ABUSE,
    WK_SHARED_CLOCK,
    WK_SHARED_FEED,
    WK_SHARED_FEED_AGE,
    WK_SHARED_FEED_BYTES,
    WK_SHARED_FILES,       /* The files of releases before 0.9.0 end before this one. */
    WK_SHARED_FORGET_FROM, /* a Unix time and no setting; the files of 0.9.0 end before this one */
    WK_SHARED_NOT_OFF,     /* retention.on, which is true by default */
    WK_SHARED_FIRST_START, /* a Unix time, see config/first_start.h */
    WK_SHARED_EVENTS,      /* the webhook events that the node sends, as bits */
    /* A files.deleteAfter that is not set stands here, and is 0 above.  0.10.0 has 0 by default,
     * and would report any other value as a difference. */
    WK_SHARED_FILES_BUILT_IN,
    WK_SHARED_FILES_FROM, /* a Unix time and no setting */
    /* The rest is unknown to 0.10.0, and no matter for retention. */
    WK_SHARED_TOKEN_SETTLED, /* the node will not exchange its token for another member's */
    WK_SHARED_TOKEN,         /* the bytes of its generated managerToken, padded with zeros */
    WK_SHARED_KEYS = WK_SHARED_TOKEN + WK_SHARED_TOKEN_VALUES
};

/* Appends `n` values, which are at least those up to WK_SHARED_EVENTS, and compare.c's digests. */
void wk_shared_put(struct wk_buf *out, const uint64_t *values, size_t n, wkim_slice digests);
/* Reads `n` values, and skips any further ones.  The digests are borrowed from `bytes`.  Returns
 * false if the bytes are malformed. */
bool wk_shared_get(wkim_slice bytes, uint64_t *values, size_t n, wkim_slice *digests);

/* Stores a token of at most WK_GENERATED_CHARS bytes in the values from WK_SHARED_TOKEN on. */
void wk_shared_set_token(uint64_t values[WK_SHARED_KEYS], wkim_slice token);
struct wk_token wk_shared_token(const uint64_t values[WK_SHARED_KEYS]);
/* Whether the values have a token, and it is this one.  The time does not tell where they differ.
 */
bool wk_shared_token_is(const uint64_t values[WK_SHARED_KEYS], wkim_slice token);
#endif
