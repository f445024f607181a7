/* The generated console credentials of this node and of the other members of its cluster.
 * service/signin.c exchanges them.  Threads: any. */
#ifndef WK_HTTP_AUTH_KEYRING_H
#define WK_HTTP_AUTH_KEYRING_H

#include <pthread.h>
#include <stddef.h>

#define WK_CREDENTIAL_CHARS 64U
#define WK_KEYRING_NODES 128U /* the most members of a cluster */

enum wk_credential { WK_CREDENTIAL_PASSWORD, WK_CREDENTIAL_SIGNING_KEY, WK_CREDENTIALS };

/* Padded with zeros.  A text is empty if the node's configuration sets it: those are not shared. */
struct wk_credentials {
    char text[WK_CREDENTIALS][WK_CREDENTIAL_CHARS + 1];
};

struct wk_keyring {
    pthread_mutex_t lock;
    struct wk_credentials own, others[WK_KEYRING_NODES];
    size_t n_others;
};

#endif
