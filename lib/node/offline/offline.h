/* The offline reader.  One thread at a time; everything blocks. */
#ifndef WK_NODE_OFFLINE_OFFLINE_H
#define WK_NODE_OFFLINE_OFFLINE_H
#include <limits.h>
#include <sys/types.h>
#include "base/limits.h"
#include "node/node.h"

struct wkim_store {
    wkim_store_info info;
    struct wk_store *rows;
    bool has_slot[WK_SLOT_COUNT_MAX];
    unsigned refs; /* the caller's, and one for each cursor */
    int lock_fd;   /* of the node's folder, or -1 */
    pid_t owner;
    char scratch[PATH_MAX]; /* empty until it exists */
};

/* scratch.c */
int wk_scratch_path(char out[PATH_MAX], const char *dir, const char *name, wkim_error *err);
int wk_scratch_create(char out[PATH_MAX], const char *parent, wkim_error *err);
/* Makes `scratch` a store with the content of the one in `state`, an absolute path. */
int wk_scratch_link_store(const char *scratch, const char *state, wkim_error *err);
#endif
