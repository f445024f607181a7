#include "outbound/job.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "node/node.h"

void wk_out_inbox_init(struct wk_out_inbox *b)
{
    (void)pthread_mutex_init(&b->lock, NULL);
    b->head = NULL;
    b->tail = &b->head;
}

int wk_out_inbox_put(struct wk_out_inbox *b, struct wk_out_job *job)
{
    int empty;

    job->next = NULL;
    (void)pthread_mutex_lock(&b->lock);
    empty = !b->head;
    *b->tail = job;
    b->tail = &job->next;
    (void)pthread_mutex_unlock(&b->lock);
    return empty;
}

struct wk_out_job *wk_out_inbox_take(struct wk_out_inbox *b)
{
    struct wk_out_job *all;

    (void)pthread_mutex_lock(&b->lock);
    all = b->head;
    b->head = NULL;
    b->tail = &b->head;
    (void)pthread_mutex_unlock(&b->lock);
    return all;
}

void wk_out_inbox_fini(struct wk_out_inbox *b)
{
    struct wk_out_job *job = wk_out_inbox_take(b), *next;

    for (; job; job = next) {
        next = job->next;
        job->done(job, 0, "the server stops");
    }
    (void)pthread_mutex_destroy(&b->lock);
}

static int job_sign(char out[WK_OUT_SIGNATURE_MAX], const char *secret, wkim_slice body)
{
    unsigned char mac[EVP_MAX_MD_SIZE];
    unsigned n = 0;
    int at = snprintf(out, WK_OUT_SIGNATURE_MAX, "sha256=");

    if (!HMAC(EVP_sha256(), secret, (int)strlen(secret), body.p, body.n, mac, &n))
        return -1;
    for (unsigned i = 0; i < n; i++)
        at += snprintf(out + at, WK_OUT_SIGNATURE_MAX - (size_t)at, "%02x", mac[i]);
    return 0;
}

int wk_out_sign(struct wk_out_signatures *out, struct im_secret *secret, wkim_slice body)
{
    /* Copies, so that a long body does not keep the other transports waiting for the lock. */
    (void)pthread_mutex_lock(&secret->lock);
    const bool signs = *secret->text, changes = signs && *secret->previous;
    char *current = signs ? wk_strdup(changes ? secret->previous : secret->text) : NULL;
    char *next = changes ? wk_strdup(secret->text) : NULL;
    (void)pthread_mutex_unlock(&secret->lock);

    out->current[0] = out->next[0] = '\0';
    const bool failed = (signs && (!current || job_sign(out->current, current, body) != 0)) ||
                        (changes && (!next || job_sign(out->next, next, body) != 0));

    wk_free(current);
    wk_free(next);
    return failed ? -1 : 0;
}
