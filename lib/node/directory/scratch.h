/* A temporary store with the rows of a stopped node, to which its log is applied (scratch.c).  The
 * node's folder is never written.  Everything blocks. */
#ifndef WK_NODE_DIRECTORY_SCRATCH_H
#define WK_NODE_DIRECTORY_SCRATCH_H
#include <limits.h>
#include "store/store.h"
#include "wal/wal.h"
#include <wkim/error.h>

int wk_scratch_path(char out[PATH_MAX], const char *dir, const char *name, wkim_error *err);
/* parent NULL or empty: TMPDIR, or /tmp. */
int wk_scratch_create(char out[PATH_MAX], const char *parent, wkim_error *err);
/* Makes `scratch` a store with the content of the one in `state`, an absolute path. */
int wk_scratch_link_store(const char *scratch, const char *state, wkim_error *err);
int wk_scratch_open(struct wk_store **out, const char *scratch, bool linked, wkim_error *err);

/* Gets what wk_replay_slot has returned for a slot.  Any result but WKIM_OK ends the replay. */
typedef int (*wk_scratch_replayed)(void *user, uint32_t slot, int result);
int wk_scratch_replay(struct wk_store *rows, uint32_t slots, struct wk_wal *log,
                      wk_scratch_replayed replayed, void *user, wkim_error *err);
#endif
