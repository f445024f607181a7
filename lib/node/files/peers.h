/* What the nodes of a cluster ask each other about files.dir. */
#ifndef WK_NODE_FILES_PEERS_H
#define WK_NODE_FILES_PEERS_H
#include "members/members.h"
#include "node/files/layout.h"
#include "node/task.h"

/* The other members that this node can reach. */
struct wk_file_peers {
    size_t n;
    struct wk_file_peer {
        uint16_t node;
        bool lacks_folder;
        struct wk_file_beacon beacon; /* Its count is 0 if the peer has named none. */
    } of[WK_MEMBERS_NODES_MAX];
};

/* A peer that does not share this node's folder. */
struct wk_file_mismatch {
    unsigned node; /* This is 0 if all peers share it. */
    bool has_folder;
};

/* The messages of WK_RELAY_FILES.  Without an uploader to erase, it asks only for the beacon. */
#define WK_FILE_QUESTION_FIELDS(X) X(str, uploader) X(u64, until_ms)
IM_REQUEST(wk_file_question, WK_FILE_QUESTION_FIELDS)
/* From level 10, the ids of the files that an erasure spares may follow the question. */

enum wk_erasing { WK_ERASING_DONE, WK_ERASING_RUNS, WK_ERASING_FAILED };
#define WK_FILE_ANSWER_FIELDS(X) X(flag, has_folder) X(u64, run) X(u64, count) X(u8, erasing)
IM_REQUEST(wk_file_answer, WK_FILE_ANSWER_FIELDS)

/* These are for the thread of the task. */
void wk_file_peers_ask(struct wk_task *t, struct wk_file_peers *out);
struct wk_file_mismatch wk_file_peers_compare(const struct wk_file_peers *peers, const char *root);
/* Deletes the files of a wkim_file_prefix on every node that runs, this one included.  It returns
 * WKIM_EIO if the folder of one cannot be used. */
int wk_file_peers_erase(struct wk_task *t, const char *prefix, wkim_slice spared);
#endif
