/* Adds reaction counts to a page of history, for requests with `include`. */
#ifndef WK_HTTP_API_REACTIONS_H
#define WK_HTTP_API_REACTIONS_H

#include "http/decode.h"

#include <wkim/update.h>

/* Words of `include` that the update cursor does not take.  Its own bits fit into one byte. */
enum { WK_INCLUDE_THREADS = 0x100, WK_INCLUDE_JOINING = 0x200 };
/* The WKIM_INCLUDE_* and WK_INCLUDE_* bits of the words in the list. */
unsigned wk_include_bits(const struct wk_strs *include);

/* Zeroed at first; the request's state_free must call wk_reactions_fini. */
struct wk_reactions {
    struct wk_http_call call; /* first */
    struct wk_http_call *history_call;
    wkim_reply *history, *reply; /* owned */
    const wkim_updates *counts;  /* NULL: not fetched */
};

/* Call from the continuation of a successful wkim_message_sync.  Returns 0 if there is nothing left
 * to fetch, or an error.  Returns 1 if the counts are being fetched: the continuation then runs
 * again, with the same page or with the failure. */
int wk_reactions_fetch(struct wk_reactions *x, struct wk_http_call *c,
                       const struct wk_strs *include, wkim_slice login_uid, wkim_slice channel_id,
                       uint8_t channel_type);
void wk_reactions_fini(struct wk_reactions *x);

#endif
