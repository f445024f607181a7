/* Chooses an up-to-date snapshot of every slot, here or on its leader, and reads it.  All calls
 * block, and belong to the thread of one backup. */
#ifndef WK_NODE_BACKUP_BACKUP_GATHER_H
#define WK_NODE_BACKUP_BACKUP_GATHER_H
#include "backup/backup.h"
#include "node/node.h"

struct wk_backup_gather {
    struct wkim_node *node;
    uint64_t id;
    _Atomic bool cancelled; /* any thread may set it */
    struct wk_backup_head head;
    bool may_retry; /* a read met damage: after another wk_gather_begin it uses another replica */
    /* Private. */
    wkim_queue *answers;
    bool remote;      /* there are other nodes to ask */
    uint32_t pending; /* requests of this round without an answer */
    uint64_t round, renewed_ms;
    uint64_t wanted[WK_SLOT_COUNT_MAX];  /* applied by the leader */
    uint16_t source[WK_SLOT_COUNT_MAX];  /* the node that is read; 0: the slot is left out */
    uint16_t instead[WK_SLOT_COUNT_MAX]; /* the node to try after an unusable replica; 0: none */
};
/* Fills g->head.  Call wk_gather_end also after a failure. */
int wk_gather_begin(struct wk_backup_gather *g, wkim_error *err);
int wk_gather_read(struct wk_backup_gather *g, uint32_t slot, const struct wk_backup_window *window,
                   struct wk_part *p, wkim_error *err);
/* Keeps the snapshots; call it while waiting.  WKIM_ESTOPPED: the backup must end. */
int wk_gather_renew(struct wk_backup_gather *g);
/* Releases the snapshots.  good: the backup is complete and stored, which all nodes are told. */
void wk_gather_end(struct wk_backup_gather *g, bool good);
/* backup.c: whether this node's latest backup with files has failed, and none has succeeded since
 * on any node.  Any thread. */
bool wk_node_backup_has_failed(const struct wkim_node *n, wkim_error *why);
/* Takes what the reader of a stream has found, before it closes that: why it has failed, and the
 * name of the last backup of an earlier cluster.  That is empty for none, and NULL if unknown. */
void wk_node_backup_note(wkim_node *n, uint64_t id, wkim_slice error,
                         const wkim_slice *predecessor);
bool wk_node_backup_has_predecessor(const struct wkim_node *n, char *name, size_t cap);
#endif
