/* What the thread of owner.c shares with the questions of ownership.c. */
#ifndef WK_NODE_FILES_OWNER_STATE_H
#define WK_NODE_FILES_OWNER_STATE_H
#include "node/files/objects.h"
#include "node/files/owner.h"

struct wk_file_owner {
    wkim_node *node;
    uint8_t place; /* enum im_tenure_place */
    struct wk_task task;
    pthread_mutex_t asking; /* The thread holds it while it calls the node. */
    _Atomic bool has_signed;
    /* These belong to the thread. */
    struct wk_file_objects bucket;
    uint64_t inode, started_ms, held_id;
    bool is_moved, has_renewed;
    struct {
        uint64_t id, beat, since_ms; /* The cluster had this id when the beat was first read. */
        uint64_t period_ms;
    } watch;

    pthread_mutex_t lock; /* It guards what follows. */
    pthread_cond_t stepped;
    struct wk_file_ownership shown;
    uint64_t begun, ended; /* These count the looks. */
    uint64_t await_until_ms, failing_since_ms;
    bool is_asked, is_chosen, is_stopped;
    wkim_error result; /* of the last look, apart from a failed write */
};
#endif
