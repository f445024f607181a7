/* What import and export need of the data directory. */
#ifndef WK_NODE_DATA_H
#define WK_NODE_DATA_H
#include <wkim/data.h>
#include "node/node.h"
#include "store/loss.h"

/* ---- numbers.c ------------------------------------------------------------------------------- */
/* In the slots that are `lost`, raises the last number of each channel to the highest that a row of
 * any slot names.  Commits by `t`. */
int wk_numbers_keep(struct wk_store *s, struct wk_txn *t, const bool *lost, uint32_t slots,
                    wkim_error *err);
/* Forgets the client_msg_nos of lost messages whose numbers will be given out again.  They would
 * stand in for those of the new messages, on the replicas that load them.  Commits by `t`. */
int wk_numbers_trim_fingerprints(struct wk_store *s, struct wk_txn *t, uint32_t slot);
/* A channel may have lost its sleepers, so the indexes of conversations are built again. */
void wk_indexes_drop(struct wk_txn *t, uint32_t slots);

/* ---- losses.c -------------------------------------------------------------------------------- */
struct wk_losses {
    struct wk_loss all; /* the caller frees it */
    bool repaired_before;
};
void wk_losses_find(struct wk_losses *out, const char *data_dir, bool tables_damaged);
/* Adds a slot's part to what the repaired store `s` has recorded.  skips_entries: the replica goes
 * on without some entries of its log, which could have changed any row. */
void wk_losses_put(const struct wk_losses *losses, struct wk_store *s, struct wk_txn *t,
                   uint32_t slot, bool skips_entries);

/* ---- mark.c: files that hold one number ------------------------------------------------------ */
#define WK_MARK_IMPORT "IMPORT"     /* an import is not finished; a hash of its sources' paths */
#define WK_MARK_MOVED_IN "MOVED_IN" /* Unix ms at which the import of version 2 ended */
/* 1; 0: it is not there, and *number is 0; WKIM_EIO. */
int wk_mark_read(const char *data_dir, const char *name, uint64_t *number, wkim_error *err);
/* Durable at the return.  number NULL: the file is deleted. */
int wk_mark_write(const char *data_dir, const char *name, const uint64_t *number, wkim_error *err);
/* WKIM_EDENIED while an import is not finished: half of the data would look like all of it. */
int wk_mark_check_import(const char *data_dir, wkim_error *err);

/* ---- node.c ---------------------------------------------------------------------------------- */
int wk_node_make_dirs(const char *data_dir, wkim_error *err);       /* with its parents */
int wk_node_start_for_import(struct wkim_node *n, wkim_error *err); /* also on half of the data */

/* ---- met.c ----------------------------------------------------------------------------------- */
bool wk_node_met_any(const char *data_dir); /* the data was ever linked with another node */
/* Before the log is opened.  WKIM_ECORRUPT: the node is a member, and its whole log is gone. */
int wk_node_met_check_log(const struct wkim_node *n, wkim_error *err);

/* ---- cluster.c ------------------------------------------------------------------------------- */
bool wk_node_has_peers(const struct wkim_node *n); /* by its configuration, or its cluster */

/* ---- data.c ---------------------------------------------------------------------------------- */
/* Keeps nodes off the folder until *fd is closed; close it after a failure too, unless it is -1.
 * WKIM_EBUSY: a node runs on it. */
int wk_data_lock_shared(const char *data_dir, int *fd, wkim_error *err);
struct wk_data_rows {
    struct wk_store *store; /* for gets and scans */
    uint32_t slots;
    const bool *here; /* by slot: the folder has a replica of it */
    const uint64_t *applied; /* by slot: the last log index in its rows; 0: none */
    const uint64_t *terms;   /* of those entries */
    bool member;      /* of a cluster with other nodes, which may have more */
    const char *cluster;  /* its id; "": none */
    uint32_t elsewhere;   /* slots that only other nodes have: tell() got a sentence for each */
};
/* Calls read() while the folder is locked, and changes nothing.  Before that tell() gets a sentence
 * for everything that the rows lack.  What read() returned, or as wkim_data_check. */
int wk_data_read(const char *data_dir, wkim_data_fn tell,
                 int (*read)(void *user, const struct wk_data_rows *rows), void *user,
                 wkim_error *err);

/* ---- stopped.c: the second half of wk_data_read ---------------------------------------------- */
struct wk_stopped {
    const char *dir;
    struct wk_store *look;
    struct wk_wal *log; /* NULL: it is missing */
    uint32_t slots;
    wkim_data_fn tell; /* may be NULL */
    void *user;
};
int wk_stopped_read(const struct wk_stopped *node,
                    int (*read)(void *user, const struct wk_data_rows *rows), wkim_error *err);
#endif
