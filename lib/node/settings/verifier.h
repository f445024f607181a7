/* The node's verifier of client JWTs, which a reload replaces while shards use it. */
#ifndef WK_NODE_SETTINGS_VERIFIER_H
#define WK_NODE_SETTINGS_VERIFIER_H
#include <pthread.h>
#include "im/verifier.h"

struct wkim_node;

struct wk_node_verifier {
    struct im_verifier front; /* what the slots call; forwards to `current` */
    pthread_rwlock_t lock;
    struct im_verifier *_Atomic current; /* owned; NULL: no keys are configured */
};

void wk_node_verifier_init(struct wkim_node *n);
/* Takes v, which may be NULL, and frees the previous one.  Any thread. */
void wk_node_verifier_set(struct wkim_node *n, struct im_verifier *v);
/* As im_verifier.problem. */
bool wk_node_verifier_problem(struct wkim_node *n, char *text, size_t cap);
/* As im_verifier.report.  Without a verifier it is an empty object. */
struct json_t *wk_node_verifier_report(struct wkim_node *n);
#endif
