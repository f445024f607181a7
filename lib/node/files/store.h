/* What the jobs do in the place of the attachments: a folder, a bucket, or the bucket of a
 * simulation.  The calls are for a job's thread, and block. */
#ifndef WK_NODE_FILES_STORE_H
#define WK_NODE_FILES_STORE_H
#include "node/files/claim.h"
#include "node/files/objects.h"

struct wk_file_store {
    const struct wk_file_store_calls *calls;
    struct wk_task *task;
    struct wk_file_objects bucket; /* Only a real bucket uses this. */
};

struct wk_file_store_calls {
    /* Sets has_mark and mark, and for a folder is_new and filled. */
    int (*read_mark)(struct wk_file_store *s, struct wk_claim_facts *f, wkim_error *err);
    int (*write_mark)(struct wk_file_store *s, const struct wk_owner_mark *mark, wkim_error *err);
    /* Returns 1 if the place has any file or cannot tell, 0, or an error. */
    int (*has_file)(struct wk_file_store *s, wkim_error *err);
    /* These two also succeed if nothing is there.  `prefix` is a wkim_file_prefix, and the
     * files stay whose ids `spared` has, one after the other. */
    int (*delete_file)(struct wk_file_store *s, wkim_slice id, wkim_error *err);
    int (*erase)(struct wk_file_store *s, const char *prefix, wkim_slice spared, wkim_error *err);
};

/* A node without a folder gets the calls of a bucket.  They fail if it has none either. */
struct wk_file_store wk_file_store_open(struct wk_task *t);
void wk_file_store_close(struct wk_file_store *s);
bool wk_file_store_is_bucket(const wkim_node *n);
bool wk_file_store_is_missing(const wkim_node *n); /* The node has neither a folder nor a bucket. */
#endif
