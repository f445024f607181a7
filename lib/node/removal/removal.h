/* The one rule for removed text: it has left every file of a node after retention.purgeAfter,
 * whether a recall, an edit, an expiry, a limit, a deletion or an erasure removed it.
 *
 * All of these only replace or delete rows.  The log, the tables and the search index keep the old
 * bytes until they are rewritten.  None of them knows why a row went, and each takes the time at
 * which it must begin to rewrite from here. */
#ifndef WK_NODE_REMOVAL_REMOVAL_H
#define WK_NODE_REMOVAL_REMOVAL_H
#include <stdint.h>
#include <wkim/config.h>

/* How long each kind of file may keep removed bytes before its rewrite begins.  None is 0. */
struct wk_removal {
    uint64_t log_ms, tables_s, index_s;
};
struct wk_removal wk_removal_of(const wkim_config *c);

/* After the first start on older data, expiry leaves alone for this long what the earlier release
 * would have kept. */
#define WK_REMOVAL_GRACE_MS (7 * UINT64_C(86400000))
#endif
