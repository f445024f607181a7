/* Whatever is sent late is read again first: asks the leaders what has become of the messages in a
 * queued webhook, a dead letter or a repeated RECV. */
#ifndef WK_NODE_NOTIFY_REREAD_H
#define WK_NODE_NOTIFY_REREAD_H
#include <wkim/node.h>

#include "base/blob.h"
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
/* done runs later, on the shard.  Any thread. */
void wk_reread_start(struct wk_reread *r, struct wk_shard *shard,
                     void (*done)(struct wk_reread *r, void *user), void *user);
/* Starts it and blocks; not on a shard.  After an error, only wk_reread_free may follow. */
int wk_reread_wait(struct wk_reread *r);
/* *payload is borrowed, and NULL unless the message was edited or recalled. */
enum wk_copy_state wk_reread_state(const struct wk_reread *r, int64_t message_id,
                                   struct wk_blob **payload);
#endif
