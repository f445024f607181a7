/* How often passwords may be tried: ten wrong ones a minute from one address, and one a second for
 * an account that is guessed at from many.  Somebody who has logged in to an account from an
 * address before has a counter of his own there, so that guesses of others do not lock him out.
 *
 * Threads: any. */
#ifndef WK_HTTP_AUTH_ATTEMPTS_H
#define WK_HTTP_AUTH_ATTEMPTS_H

#include <pthread.h>
#include <wkim/types.h>

#define WK_ATTEMPTS_ADDRESS 10 /* wrong ones of one address in a minute */
#define WK_ATTEMPTS_ACCOUNT 20 /* wrong ones for one account in a minute, before they are slowed */
#define WK_ATTEMPTS_DOORS 1024u

struct wk_attempts_door {
    int64_t since_s, last_s;
    unsigned wrong;
};

/* Names and addresses are counted by their keyed hash, so several may share a counter. */
struct wk_attempts {
    pthread_mutex_t lock;
    uint64_t key;
    struct wk_attempts_door addresses[WK_ATTEMPTS_DOORS], accounts[WK_ATTEMPTS_DOORS];
    uint64_t known[WK_ATTEMPTS_DOORS]; /* address and account of logins that were right */
};

void wk_attempts_init(struct wk_attempts *a);
void wk_attempts_fini(struct wk_attempts *a);
/* 1: a password may be tried.  It counts as wrong until wk_attempts_right says otherwise. */
int wk_attempts_take(struct wk_attempts *a, const char *address, wkim_slice account, int64_t now_s);
void wk_attempts_right(struct wk_attempts *a, const char *address, wkim_slice account);

#endif
