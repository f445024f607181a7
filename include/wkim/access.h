/* The access rule: what a user may do in a channel.  Call rules: node.h.  Channels are named as in
 * message.h.
 *
 * Participants and subscribers may read a channel, unless they are on its deny list or it is
 * disbanded.  They do not see other people's private stream lanes, messages from before they last
 * deleted the conversation, nor, with WKIM_CHANNEL_FLAG_HISTORY_JOINED, from before they joined.
 *
 * A call that names a user as login_uid, or as the uid of conversations, has that user's rights.
 * Where it has an `enforce`, that is one of:
 *
 *     0                  the user's rights if one is named, and otherwise the back-end's
 *     1                  the user's rights, and WKIM_EINVAL if none is named
 *     WKIM_ENFORCE_OFF   the back-end's rights
 *
 * Without a login_uid, name a direct chat by both users, as "a@b".  The from_uid of a send or an
 * event is only the sender that others see: a send has that user's rights with `enforce` 1.
 *
 * A refusal is WKIM_EDENIED with the wkim_reply_refusal "channel_not_accessible"; lists of
 * conversations leave the channel out instead.  WKIM_EBUSY: the data source has given no answer. */
#ifndef WKIM_ACCESS_H
#define WKIM_ACCESS_H

#include <wkim/node.h>

#ifdef __cplusplus
extern "C" {
#endif

enum wkim_action {
    WKIM_ACTION_READ = 0,   /* also read receipts, and recalling one's own message */
    WKIM_ACTION_SEND = 1,   /* as a client */
    WKIM_ACTION_UPDATE = 2, /* editing and reacting, which need both of the above */
    /* As reading, but its first_seq ignores deleted_to_seq, which wkim_conversation_channels gives
     * for all channels. */
    WKIM_ACTION_SEARCH = 3
};

/* Names the user for whom a call acts.  Many calls take an empty login_uid or from_uid for the
 * back-end, which may do everything.  So pass every uid that comes from a request through here:
 *
 *     wkim_profile_set(node, wkim_as_user(uid), &profile, WKIM_PROFILE_NAME, q, tag);
 *     send.from_uid = wkim_as_user(uid);
 *     send.enforce = 1;
 *
 * Returns uid, unless it is empty or no user can have it, like the system account's.  Then every
 * call that gets the result returns WKIM_EINVAL.  Any thread. */
WKIM_API wkim_slice wkim_as_user(wkim_slice uid);

typedef struct wkim_access {
    size_t size;
    uint64_t first_seq; /* earlier messages are hidden from the user; at least 1 */
} wkim_access;
/* Owned by the reply; NULL unless wkim_access_check has succeeded. */
WKIM_API const wkim_access *wkim_reply_access(const wkim_reply *r);
/* Asks whether login_uid may do this (enum wkim_action).  Answers wkim_access or WKIM_EDENIED. */
WKIM_API int wkim_access_check(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                               uint8_t channel_type, int action, wkim_queue *q, uint64_t tag);

/* Checks a stored token or JWT as the client API does: as a login would, but without admission
 * (admit.h), and refusing visitors and the manager.  Answers WKIM_OK, or WKIM_EDENIED with the
 * reason WKIM_REASON_AUTH_FAIL or WKIM_REASON_BAN.  Any other code says nothing about the token;
 * WKIM_ECONFIG: tokenAuthOn is off. */
WKIM_API int wkim_token_check(wkim_node *n, wkim_slice uid, wkim_slice token, uint8_t device_flag,
                              wkim_queue *q, uint64_t tag);

#ifdef __cplusplus
}
#endif
#endif
