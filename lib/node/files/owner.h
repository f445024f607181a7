/* Keeps the cluster's claim to its folder or bucket (claim.c).  Any thread.  A node without either
 * has no n->file_owner, and all calls allow that. */
#ifndef WK_NODE_FILES_OWNER_H
#define WK_NODE_FILES_OWNER_H
#include "node/files/bucket.h"
#include "node/files/claim.h"
#include "node/jobs/runner.h"

/* Call the first after wk_file_dir_new, and the second once the node has started.  That also starts
 * the folder's job, which must know whether it may create the folder. */
int wk_file_owner_new(wkim_node *n, wkim_error *err);
void wk_file_owner_start(wkim_node *n);
/* Waits for the first decision about a folder.  All calls together wait two seconds at most. */
void wk_file_owner_await(wkim_node *n);
/* Call it after the jobs have ended, and the folder has been freed. */
void wk_file_owner_free(wkim_node *n);
/* Whether another cluster has marked the folder: 1, 0 or an error.  This is for an import, whose
 * node has no such job, so it reads the node's own store.  It blocks. */
int wk_file_owner_is_another(wkim_node *n, wkim_error *err);

/* ---- ownership.c ----------------------------------------------------------------------------- */

/* This is what the last look at the mark has found. */
struct wk_file_ownership {
    enum wk_claim_state state;
    bool is_bucket;
    enum wk_s3_versions versions; /* The strongest sign in all answers of the bucket. */
    bool is_decided;  /* The node has read the cluster's record, so may_create is known. */
    bool may_create;  /* as wk_claim_may_create */
    bool is_choosing; /* The operator has chosen this cluster, and `state` is from before. */
    uint64_t restore; /* This was im_restored_epoch before that look. */
    uint64_t wait_s;  /* With WK_CLAIM_WAITS, the lease ends after this time. */
    uint64_t id;      /* The cluster had this id, which changes whenever it takes a place. */
};
struct wk_file_ownership wk_file_ownership(const wkim_node *n);
void wk_file_owner_note_versions(wkim_node *n, enum wk_s3_versions sign);
/* Whether the last look has found that the cluster must not delete. */
bool wk_file_owner_holds_back(const wkim_node *n);

/* For the step of another job, before it deletes.  It reads the mark anew, and blocks.
 *   WKIM_EDENIED  the files are another cluster's, or the node has neither folder nor bucket
 *   WKIM_EAGAIN   that is not decided yet, and the verdict says why
 *   WKIM_EIO      the mark cannot be read */
int wk_file_owner_confirm(struct wk_task *t, wkim_error *err);
/* Returns WKIM_OK, or WKIM_EBUSY with the cause in wkim_last_error. */
int wk_file_owner_admit_upload(const wkim_node *n);

/* Says what the cluster gives up if it takes the place now, or returns NULL if it cannot. */
const char *wk_file_owner_offer(const wkim_node *n);
/* The operator has confirmed that offer. */
void wk_file_owner_choose(wkim_node *n);
#endif
