/* What the job of owner.c shares with the questions of ownership.c. */
#ifndef WK_NODE_FILES_OWNER_STATE_H
#define WK_NODE_FILES_OWNER_STATE_H
#include "node/files/owner.h"
#include "node/files/store.h"

struct wk_file_owner {
    wkim_node *node;
    uint8_t place; /* enum im_tenure_place */
    _Atomic uint64_t await_until_ms;
    _Atomic bool has_signed;
    /* These belong to the step. */
    struct wk_file_store store; /* A bucket's connection is kept between steps. */
    uint64_t inode, started_ms, held_id;
    bool is_moved, has_renewed, has_read_mark;
    struct {
        uint64_t id, beat, since_ms; /* The cluster had this id when the beat was first read. */
        uint64_t period_ms;
    } watch;

    pthread_mutex_t lock; /* It guards what follows. */
    struct wk_file_ownership shown;
    bool is_asked, is_chosen;
    wkim_error result; /* of the last look, apart from a failed write */
};
#endif
