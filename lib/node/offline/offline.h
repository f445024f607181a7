/* The offline reader.  One thread at a time; everything blocks. */
#ifndef WK_NODE_OFFLINE_OFFLINE_H
#define WK_NODE_OFFLINE_OFFLINE_H
#include <limits.h>
#include <sys/types.h>
#include "base/limits.h"
#include "node/node.h"
#include "node/directory/scratch.h"

struct wkim_store {
    wkim_store_info info;
    struct wk_store *rows;
    bool has_slot[WK_SLOT_COUNT_MAX];
    unsigned refs; /* the caller's, and one for each cursor */
    int lock_fd;   /* of the node's folder, or -1 */
    pid_t owner;
    char scratch[PATH_MAX]; /* empty until it exists */
};
#endif
