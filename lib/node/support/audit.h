/* The files of the audit log.  They belong to the node, so that the calls of an embedding program
 * and the requests of the HTTP API share one log.  lib/http/manager reads it. */
#ifndef WK_NODE_SUPPORT_AUDIT_H
#define WK_NODE_SUPPORT_AUDIT_H
#include <pthread.h>
#include <stdbool.h>
#include <wkim/node.h>

struct json_t;

struct wk_audit {
    char *dir;            /* <rootDir>/audit */
    bool default_root;    /* only dataDir is set, so unrelated nodes may share that folder */
    pthread_mutex_t lock; /* of newest_us and of writing the files */
    uint64_t newest_us;   /* time of the newest entry */
};
bool wk_audit_init(struct wk_audit *a, const wkim_config *cfg); /* false: no memory */
void wk_audit_fini(struct wk_audit *a);                         /* also after that */

/* Anybody can cause attempts, so they have files of their own and cannot push actions out. */
enum wk_audit_file { WK_AUDIT_ACTIONS, WK_AUDIT_ATTEMPTS, WK_AUDIT_FILES };
const char *wk_audit_file_name(enum wk_audit_file file, bool previous);
/* Adds id, time and node to the entry and writes it.  Returns 0 or an errno.  Any thread. */
int wk_audit_append(wkim_node *n, enum wk_audit_file file, struct json_t *entry_take);
#endif
