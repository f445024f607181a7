/* The generated console credentials of this node and of the other members of its cluster.
 * service/signin.c exchanges them.  Threads: any. */
#ifndef WK_HTTP_AUTH_KEYRING_H
#define WK_HTTP_AUTH_KEYRING_H

#include <pthread.h>
#include <stddef.h>

#include "base/buf.h"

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
    struct wk_buf sign_outs; /* owned */
};

/* keyring.c.  `shared` is the value of node/peers/secrets.h, whose end lists the ended logins. */
struct wk_login {
    uint64_t account, token; /* a digest and an id.  token 0: all that expire until then */
    uint64_t expires_s;
};
wkim_slice wk_sign_outs_of(wkim_slice shared);
/* Appends `shared` with one more ended login, and without those that have expired. */
void wk_sign_outs_add(struct wk_buf *out, wkim_slice shared, struct wk_login login, uint64_t now_s);
int wk_keyring_take_sign_outs(struct wk_keyring *k,
                              wkim_slice shared); /* unless it has newer ones */
bool wk_keyring_has_ended(struct wk_keyring *k, struct wk_login login);

#endif
