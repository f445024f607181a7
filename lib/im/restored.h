/* A slot's restore state, and the requests of an online restore (backup/README). */
#ifndef WK_IM_RESTORED_H
#define WK_IM_RESTORED_H
#include "im/request.h"

#define IM_SKIP_MAX 1000000000u /* of all restores together: the client protocol has 32 bits */
#define IM_INDEX_OFFSET_MAX (UINT64_C(1) << 46)

/* Stored.  In all but the first, the slot is closed. */
enum im_restore_phase {
    IM_RESTORE_OPEN,
    IM_RESTORE_CLAIMED, /* no row has changed yet */
    IM_RESTORE_LOADING,
    IM_RESTORE_WHOLE /* all slots have all rows, and some may be open */
};

/* serial         counts the changes of slot 0's state, of which other slots get copies
 * owner          a random id of the run that made the change; 0: the cluster itself goes on
 * fence          the serial that RESTORE_ROWS and RESTORE_DELETE must name
 * backup         a hash of the backup's head; 0: the slots have to be cleared
 * frames, digest how many of its frames are stored, and their checksum
 * epoch          the content epoch that the slot opens with; 0: it keeps its own
 * index_offset   added to log indexes in command ids, so that they follow those in restored rows
 * skip           the sequence numbers that each channel has to skip in all (skipped.h) */
/* clang-format off */
#define IM_RESTORE_STATE(X) X(u8, phase) X(u64, serial) X(u64, owner) X(u64, fence) X(u64, backup) \
    X(u64, frames) X(u32, digest) X(u64, epoch) X(u64, index_offset) X(u64, skip)
/* untold: linked nodes that have yet to hear of slot 0's state */
#define IM_RESTORE_STATUS(X) X(u32, slot_count) X(flag, has_data) X(u64, next_epoch) \
    X(u32, untold) X(bytes, state)
/* rows: (str key, str value)*, as in a wk_part */
#define IM_RESTORE_PART(X) X(u64, fence) X(u8, column) X(bytes, rows)
/* A position among a slot's rows.  An answer has the keys up to it, as rows without values. */
#define IM_RESTORE_PAGE(X) X(u8, column) X(str, after) X(flag, more) X(bytes, rows)
IM_REQUEST(im_restore_state, IM_RESTORE_STATE)
IM_REQUEST(im_restore_status, IM_RESTORE_STATUS)
IM_REQUEST(im_restore_part, IM_RESTORE_PART)
IM_REQUEST(im_restore_page, IM_RESTORE_PAGE)
/* clang-format on */

/* The restore has left the rest to the cluster, which opens when its waiting erasures have removed
 * their rows (node/removal/eraser.c). */
static inline bool im_restore_is_erasing(const struct im_restore_state *s)
{
    return s->phase == IM_RESTORE_WHOLE && !s->owner;
}

struct im_slot;
struct im_restored {
    struct im_restore_state state;
    bool loaded;
    bool changed;          /* in this round, so all that is cached may be out of date */
    bool paused;           /* the leader's work on stored rows */
    bool erases;           /* The leader does only the part of it that an erasure waits for. */
    _Atomic uint64_t skip; /* state.skip, for reader threads */
};

/* On the slot's shard. */
int im_restored_load(struct im_slot *is); /* fills is->restored */
void im_restored_save(struct im_slot *is, struct wk_txn *txn, const struct im_restore_state *s);
/* WKIM_EAGAIN if the slot is closed to this operation. */
int im_restored_admit(struct im_slot *is, uint16_t op);

/* Appends the request of RESTORE_SET that marks the slot after a recovery: it gets this content
 * epoch, and its channels skip so many more numbers.  Appends nothing if that would change nothing,
 * or if the slot is closed.  With a skip, the slot may have entries left to apply. */
int im_restored_mark(struct wk_slot *slot, uint64_t epoch, uint64_t skip, struct wk_buf *out);

/* Any thread. */
/* Turns a stored state into the request of RESTORE_SET that skips so many more numbers. */
void im_restore_state_skip(struct im_restore_state *s, uint64_t skip);
int im_restored_get(struct wk_store *store, uint32_t slot, struct im_restore_state *out);
void im_restored_put(struct wk_txn *txn, uint32_t slot, const struct im_restore_state *s);
/* Whether a row of a wk_part belongs to the running cluster: a restore leaves it as it is. */
bool im_restore_keeps(wkim_slice key);
/* 1 if the rows of a wk_part have the state, 0, or WKIM_ECORRUPT. */
int im_restored_find(uint8_t column, wkim_slice rows, struct im_restore_state *out);
/* Finds the next file in such rows that im_file_is_needed, and returns false at their end. */
bool im_restored_next_needed(uint8_t column, struct wk_cursor *rows, wkim_slice *id,
                             uint64_t *bytes);

/* What this node knows of the whole cluster.  States may be noted in any order. */
void im_restore_note(struct im *im, uint32_t slot, const struct im_restore_state *s);
void im_restore_note_stored(struct im *im);
bool im_is_restoring(const struct im *im);
uint64_t im_restored_epoch(const struct im *im);
#endif
