/* Whatever is sent late is read again first: asks the leaders what has become of the messages in a
 * queued webhook, a dead letter or a repeated RECV, and who is still told of them. */
#ifndef WK_NODE_NOTIFY_REREAD_H
#define WK_NODE_NOTIFY_REREAD_H
#include <wkim/node.h>

#include "base/blob.h"
#include "base/cursor.h"
#include "proto/record.h"

struct wk_reread;
struct wk_shard;

enum wk_copy_state {
    WK_COPY_UNKNOWN, /* the leader did not answer: do not send it now */
    WK_COPY_VALID,
    WK_COPY_EDITED,
    WK_COPY_RECALLED,
    WK_COPY_REMOVED
};

/* For up to `max` copies; NULL without memory.  A copy outlives the expiry of its message only
 * with retention.on: false, and its removal by a limit only with `outlives_retention`.  It outlives
 * neither if the message was changed or deleted before. */
struct wk_reread *wk_reread_new(wkim_node *n, size_t max, bool outlives_retention);
void wk_reread_free(struct wk_reread *r); /* NULL allowed */
/* Keeps nothing of *copy, whose payload it ignores.  A copy without a channel can only be erased,
 * with its sender or, if it is a report, with its reporter. */
void wk_reread_add(struct wk_reread *r, const struct wk_record *copy, wkim_slice reporter);
enum wk_told_of {
    WK_TOLD_OF_REMINDER,
    WK_TOLD_OF_OFFLINE,
    WK_TOLD_OF_FRESH_OFFLINE /* The access rule has just made its list. */
};
#define WK_TOLD_MESSAGES_MAX 8 /* A reminder has fewer. */
/* Asks which of `uids`, (str uid)*, are told of the messages, which are of the first one's channel.
 * A question counts as a copy.  Add the questions first: they are numbered from 0. */
void wk_reread_add_users(struct wk_reread *r, enum wk_told_of what,
                         const struct wk_record *messages, size_t n_messages, wkim_slice uids);
/* done runs later, on the shard.  Any thread. */
void wk_reread_start(struct wk_reread *r, struct wk_shard *shard,
                     void (*done)(struct wk_reread *r, void *user), void *user);
/* Starts it and blocks; not on a shard.  After an error, only wk_reread_free may follow. */
int wk_reread_wait(struct wk_reread *r);
/* *payload is borrowed, and NULL unless the message was edited or recalled. */
enum wk_copy_state wk_reread_state(const struct wk_reread *r, int64_t message_id,
                                   struct wk_blob **payload);

enum wk_told_state {
    WK_TOLD_UNKNOWN, /* The channel's leader did not answer. */
    WK_TOLD_PARTLY,  /* Some users' slots did not, so these users are listed without their facts. */
    WK_TOLD_KNOWN,
    WK_TOLD_UNASKED /* The channel's leader is another node, perhaps of the previous release. */
};
/* Whether users are told of msg.offline by the one rule.  The dialects name whoever was away. */
bool wk_reread_judges_offline(const wkim_node *n);
/* The answer to a question.  *users borrows those who are told, for wk_told_next. */
enum wk_told_state wk_reread_users(const struct wk_reread *r, size_t question,
                                   struct wk_cursor *users);
struct wk_told_user {
    wkim_slice uid;
    uint64_t messages; /* It has a bit for each message of which they are told. */
    uint64_t unread;   /* A reminder has this count. */
};
/* False, with zeros in *out, if nobody is left. */
bool wk_told_next(struct wk_told_user *out, struct wk_cursor *users);
#endif
