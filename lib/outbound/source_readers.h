/* Threads that hand long answers of the data source to the node.  It takes about a second for a
 * million uids, and other answers must not wait for that.
 *
 * Threads: one starts, puts and stops at a time. */
#ifndef WK_SERVER_OUT_SOURCE_READERS_H
#define WK_SERVER_OUT_SOURCE_READERS_H

#include <wkim/hook.h>

struct wk_source_readers;

/* WKIM_OK, or a code that is also in err; *out must be stopped then, too. */
int wk_source_readers_start(struct wk_source_readers **out, wkim_error *err);
/* An answer with status 200.  0: takes reply, and body, which is from malloc; -1: no memory.
 * At most datasource.maxRequests of them wait; one that is `minor` lets all others pass. */
int wk_source_readers_put(struct wk_source_readers *r, wkim_reply *reply, char *body, size_t n,
                          int minor);
/* What is not read yet counts as failed.  NULL allowed. */
void wk_source_readers_stop(struct wk_source_readers *r);

#endif
