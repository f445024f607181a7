/* One console sign-in for the cluster.
 *
 * Each node publishes the admin password and signing key of its rootDir, and accepts those of all
 * current members.  A credential is therefore valid as long as some member's file holds it.  A new
 * node first replaces the files that it has just generated with a member's, so that a new cluster
 * has a single password.
 *
 * Threads: the one that uses the service. */
#ifndef WK_SERVICE_SIGNIN_H
#define WK_SERVICE_SIGNIN_H

#include <stdatomic.h>
#include <stdbool.h>
#include <wkim/wkim.h>

#include "http/auth/keyring.h"

struct wk_signin {
    struct wk_keyring keyring;
    bool is_new[WK_CREDENTIALS]; /* the file did not exist before this start */
    wkim_queue *queue;
    uint64_t tag; /* of the call that is awaited */
    pthread_t thread;
    bool running;
    atomic_bool stopping;
};

/* Call before HTTP first starts, which generates the missing files. */
void wk_signin_prepare(wkim_service *s);
/* Exchanges credentials once, waiting three seconds at most, then repeats it in the background. */
int wk_signin_start(wkim_service *s);
void wk_signin_stop(wkim_service *s);

#endif
