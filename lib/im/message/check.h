/* Applies the access rule (im_may) to anything but a SEND.  It collects what the rule needs from
 * the user's slot, the peer's slot, the data source and the store.  @shard of the channels' slot */
#ifndef WK_IM_MESSAGE_CHECK_H
#define WK_IM_MESSAGE_CHECK_H
#include "im/access_requests.h"
#include "im/internal.h"
#include "im/refusal.h"

/* Not a public action: changing what belongs to a group with an owner, such as its profile. */
#define IM_ACTION_ADMINISTER ((enum wkim_action)(WKIM_ACTION_SEARCH + 1))
#define IM_ACTION_WATCH ((enum wkim_action)(WKIM_ACTION_SEARCH + 3)) /* joining a live channel */
/* Pinning outside a direct chat: as WKIM_ACTION_UPDATE, but only for admins and the owner. */
#define IM_ACTION_PIN ((enum wkim_action)(WKIM_ACTION_SEARCH + 4))
/* im_may from the stored lists.  Apply may ask for reading and IM_ACTION_ADMINISTER, and must fail
 * on IM_REFUSED_LIST_UNREADABLE.  IM_REFUSED_ROLE: a reader lacks the role. */
enum im_refusal im_may_here(struct im_slot *is, struct im_channel *ch, wkim_slice uid,
                            enum wkim_action action);

struct im_verdict {
    int code;           /* WKIM_OK, WKIM_EDENIED, or why it is not known */
    uint16_t why;       /* enum im_refusal, if the rule of the channel denies a write */
    bool open;          /* a live channel that anybody may read: it shows no list of people */
    uint64_t first_seq; /* earlier messages are hidden */
    /* The same for pinned messages, which the join position does not hide. */
    uint64_t pinned_from;
    uint64_t erased_to; /* the last message from before the erasure of this uid; 0: none */
    uint64_t members;
    struct im_members *from_source; /* the subscribers, if a data source supplies them */
};

struct im_check {
    wkim_slice uid;
    wkim_slice keys; /* starts with n_keys encoded keys; like uid, it borrows from the call */
    size_t n_keys;   /* more than one only for reading without hide_deleted */
    enum wkim_action action;
    bool hide_deleted; /* also hide what the user deleted with the conversation (level 3) */
    bool asks_ban;     /* refuse a banned user, which hide_deleted and every write do anyway */
    /* Not 0: the entry node has asked the user's slot for this request (node/service/checks.h).  No
     * ban stands against the action, and the user has cleared the messages below this number. */
    uint64_t checked;
    /* Takes the call back, and borrows one verdict for each key. */
    void (*then)(struct im_slot *is, struct wk_call *c, const struct im_verdict *v, size_t n);
};
/* Returns what the handler of c returns.  A failure of the whole check finishes the call. */
enum wk_call_result im_check_start(struct im_slot *is, struct wk_call *c,
                                   const struct im_check *check);

/* Whether uid may read a channel that no data source owns: WKIM_OK, WKIM_EDENIED or an error.
 * It denies a thread, because callers keep the answer until the channel itself changes.
 * Reader thread. */
int im_check_stored(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid,
                    uint64_t *first_seq);
/* The same for one that the data source owns, from its cached answers alone; WKIM_EAGAIN without
 * them.  WKIM_OK is final only if the channel's row is neutral. */
int im_check_cached(struct im_slot *is, const struct wk_channel_key *key, wkim_slice uid);
/* Whether the row neither denies reading nor hides history.  Any thread. */
bool im_check_row_is_neutral(const struct im *im, const struct wk_row_channel *row);

/* For a chat whose id names its users: whether it has been made, or has had a message since the
 * last erasure of one of them.  Any thread. */
bool im_chat_has_begun(const struct wk_row_channel *row, uint64_t subscribers, uint64_t last_seq);

/* The oldest message of a room that visitors may read.  On failure, *out hides them all. */
int im_visitor_first_seq(struct im_slot *is, const struct wk_channel_key *key, uint64_t last_seq,
                         uint64_t *out);
#endif
