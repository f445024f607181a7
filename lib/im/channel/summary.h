/* Cached summaries of channels, from which totals and incremental lists are answered without
 * reading the store (history/summaries.c).  apply keeps them current.  Each shard
 * has one cache, apart from the channel objects, so that reads evict no busy channel.
 * @shard of the slot.  A summary is valid until the next call of a function below. */
#ifndef WK_IM_CHANNEL_SUMMARY_H
#define WK_IM_CHANNEL_SUMMARY_H
#include "im/channel/bounds.h"
#include "im/channel/red_dots.h"

struct im_summary {
    uint64_t serial;         /* part of its users' keys, so a new one drops their summaries */
    uint64_t version;        /* grows with every change: what was read before it is not cached */
    uint64_t read_ms;        /* the time of the last read that went into it */
    uint64_t appended_ms;    /* the first expiry of a message that was appended to it */
    uint64_t changed_ms;     /* it has changed at or after this time */
    uint64_t revised_ms;     /* ... by a revision */
    uint64_t settings_ms;    /* when its flags or lists have last changed, if has_row */
    uint64_t checked_ms;     /* revised_ms has every revision from this time on; 0: not known */
    uint64_t until_ms;       /* with checked_ms: then a message may expire, which is a revision */
    uint64_t newest_seq;     /* the newest message that is shown, if has_newest; 0: none */
    struct im_bounds bounds; /* if has_row */
    struct im_red_dots red_dots;
    bool has_row, has_newest;
    bool neutral;      /* im_check_row_is_neutral */
    bool never_folded; /* the row is known to have no folded revision */
};

/* Of one user in one channel. */
struct im_user_summary {
    uint64_t own, sent;   /* as im_sent_get says, if has_own */
    uint64_t first_seq;   /* earlier messages are hidden, if has_access */
    uint64_t after, gaps; /* im_gaps_count plus im_sent_count ... */
    uint64_t forced;      /* ... with this term ... */
    uint64_t until_ms;    /* ... before this time; 0: not known */
    uint64_t own_after;   /* im_sent_count above this number, where no gaps were, has found ... */
    uint32_t own_count, own_leading; /* ... these; a count of 0: not known */
    bool has_own, has_access, denied;
};

/* NULL if there is none.  With `add`, an empty one is made unless memory is short. */
struct im_summary *im_summary_get(struct im_slot *is, const struct wk_channel_key *key, bool add);
/* s: what im_summary_get has just returned for the key.  Without `add`, an empty summary may come
 * in place of NULL. */
struct im_user_summary *im_user_summary_get(struct im_slot *is, struct im_summary *s,
                                            const struct wk_channel_key *key, wkim_slice uid,
                                            bool add);
/* im_cache_enter on im_shard.summaries, for the rows of a user (conversation/account.c). */
struct im_cached *im_summary_enter_account(struct im_slot *is, wkim_slice uid, size_t value_bytes);
/* The same for a further entry of an account, under a number from im_shard.summary_serial. */
struct im_cached *im_summary_enter_part(struct im_slot *is, uint64_t number, size_t value_bytes);
void im_summary_clear(struct im_slot *is, struct im_summary *s); /* and its users' */
void im_summaries_reset(struct im_slot *is); /* drops all that is cached of the slot */

/* For apply.  Every change of a channel's row, lists, messages or senders needs one of these. */
void im_summary_drop(struct im_slot *is, const struct wk_channel_key *key);
void im_summary_revised(struct im_slot *is, const struct wk_channel_key *key, uint64_t at_ms);
void im_summary_appended(struct im_slot *is, const struct wk_channel_key *key,
                         const struct wk_record *r);
#endif
