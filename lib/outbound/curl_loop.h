/* The one libcurl set-up: a loop, usually with a thread of its own, and its requests.
 *
 * Threads: wk_curl_loop_wake may be called by any thread, everything else by the thread that starts
 * and stops it.  In between, `multi` belongs to the loop's thread. */
#ifndef WK_SERVER_OUT_CURL_LOOP_H
#define WK_SERVER_OUT_CURL_LOOP_H

#include <curl/curl.h>
#include <pthread.h>
#include <wkim/error.h>

#include "base/buf.h"
#include "base/list.h"
#include "outbound/names.h"

struct wk_out_signatures;
struct wk_out_tls;

struct wk_curl_loop { /* zeroed: nothing to end */
    CURLM *multi;
    struct wk_out_tls *tls;
    struct wk_list active; /* struct wk_curl */
    bool resolving;        /* some of them may wait for an address */
    pthread_t thread;
    int running;
    _Atomic int stop; /* the thread's function returns soon after it is set */
};

/* A request, which must not move in memory.  Zeroed: nothing to end. */
struct wk_curl {
    struct wk_list link; /* in loop->active while under way */
    struct wk_curl_loop *loop;
    CURL *easy;
    struct curl_slist *headers, *addresses, *route;
    char name[WK_NAME_BYTES]; /* "host:port" to resolve; empty: that is left to libcurl */
    long timeout_ms;          /* 0: none */
    long resolve_ms;          /* a shorter limit for finding the address; 0: none */
    uint64_t began_ms;
    bool resolving; /* libcurl has not got the request */
    struct wk_buf body; /* of the response; more than body_max is CURLE_FILESIZE_EXCEEDED */
    size_t body_max;
    bool done;
    CURLcode result;
    long status;                 /* 0: no response */
    char error[CURL_ERROR_SIZE]; /* describes result in one printable line */
};
typedef void wk_curl_done(struct wk_curl *c);

/* Opens at most `connections` connections to one host.  0, or -1 without memory. */
int wk_curl_loop_init(struct wk_curl_loop *l, struct wk_out_tls *tls, long connections);
/* WKIM_OK, or WKIM_EBUSY and a text in err that begins with `who`. */
int wk_curl_loop_start(struct wk_curl_loop *l, void *(*run)(void *), void *user, const char *who,
                       wkim_error *err);
void wk_curl_loop_prefetch(struct wk_curl_loop *l, const char *url); /* starts its DNS lookup */
void wk_curl_loop_wake(struct wk_curl_loop *l);
void wk_curl_loop_stop(struct wk_curl_loop *l); /* the thread ends; multi stays */
void wk_curl_loop_fini(struct wk_curl_loop *l);
/* Advances all requests and gives the finished ones to `done`, if it is not NULL. */
void wk_curl_loop_step(struct wk_curl_loop *l, wk_curl_done *done);
/* Waits until a request can advance, the loop is woken, or fd (-1: none) is readable. */
void wk_curl_loop_wait(struct wk_curl_loop *l, int fd, int timeout_ms);
void wk_curl_loop_abort(struct wk_curl_loop *l, wk_curl_done *done); /* all requests fail */

/* HTTP/1.1 without proxy or redirects; timeout 0: none.  These six return false without memory. */
bool wk_curl_init(struct wk_curl *c, struct wk_curl_loop *l, const char *url, long timeout_ms);
bool wk_curl_set_url(struct wk_curl *c, const char *url);
/* Connects to this "host:port" instead.  The URL still gives the name for TLS and for Host. */
bool wk_curl_connect_to(struct wk_curl *c, const char *address);
bool wk_curl_header(struct wk_curl *c, const char *line);
bool wk_curl_start(struct wk_curl *c);
/* Starts a POST; signatures may be NULL.  json is borrowed until it is done. */
bool wk_curl_post(struct wk_curl *c, wkim_slice json, const struct wk_out_signatures *signatures);
CURLcode wk_curl_perform(struct wk_curl *c); /* blocks until it is done or the loop stops */
void wk_curl_reset(struct wk_curl *c); /* drops headers and response, keeps the costly handle */
void wk_curl_fini(struct wk_curl *c);

#endif
