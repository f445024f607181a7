/* Holds snapshots of this node's store for backups, and reads them for the node that asks. */
#ifndef WK_NODE_BACKUP_BACKUP_SOURCE_H
#define WK_NODE_BACKUP_BACKUP_SOURCE_H
#include "im/request.h"
#include "node/node.h"

#define WK_SNAPSHOT_LEASE_MS 120000 /* a snapshot that nobody asks for is released after this */

/* Requests to WK_RELAY_BACKUP. */
enum wk_snapshot_action {
    WK_SNAPSHOT_TAKE = 0, /* replaces the asker's snapshot -> u32 level, a wk_snapshot_slot each */
    WK_SNAPSHOT_READ = 1, /* -> wk_snapshot_part */
    WK_SNAPSHOT_RENEW = 2,
    WK_SNAPSHOT_RELEASE = 3, /* good_ms is the backup's time if it is complete and stored */
    WK_SNAPSHOT_WINDOW = 4   /* READ, limited by the wk_snapshot_window in `window` */
};
/* clang-format off */
#define WK_SNAPSHOT_REQUEST(X) X(u8, action) X(u16, asker) X(u64, backup_id) X(u64, good_ms) \
    X(u32, slot) X(u8, column) X(str, after) X(bytes, window)
#define WK_SNAPSHOT_WINDOW_FIELDS(X) X(str, to) X(u64, first) X(u64, last)
/* index 0: no usable replica.  first_effect: the oldest entry that has yet to change other slots */
#define WK_SNAPSHOT_SLOT(X) X(u64, index) X(u64, term) X(u64, mark) X(u64, first_effect)
#define WK_SNAPSHOT_PART(X) X(str, to) X(bytes, rows)
IM_REQUEST(wk_snapshot_request, WK_SNAPSHOT_REQUEST)
IM_REQUEST(wk_snapshot_window, WK_SNAPSHOT_WINDOW_FIELDS)
IM_REQUEST(wk_snapshot_slot, WK_SNAPSHOT_SLOT)
IM_REQUEST(wk_snapshot_part, WK_SNAPSHOT_PART)
/* clang-format on */

struct wk_snapshots {
    struct wkim_node *node;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    pthread_t thread; /* starts with the first request */
    bool running, stop;
    struct wk_list requests;
    struct wk_list held;      /* belongs to the thread */
    _Atomic uint64_t good_ms; /* of the cluster's newest good backup; kept in dataDir */
};
void wk_snapshots_start(struct wk_snapshots *s, struct wkim_node *n);
void wk_snapshots_stop(struct wk_snapshots *s); /* while the shards still run */
void wk_snapshots_fini(struct wk_snapshots *s);
#endif
