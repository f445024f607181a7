#include "outbound/job.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/mem.h"
#include "crypto/crypto.h"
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

static void job_sign(char out[WK_OUT_SIGNATURE_MAX], const char *secret, const char *timestamp,
                     wkim_slice body)
{
    const wkim_slice parts[] = { wk_str(timestamp), wk_str(*timestamp ? "." : ""), body };
    uint8_t mac[32];
    char hex[2 * sizeof(mac) + 1] = "";

    wk_hmac_sha256(mac, wk_str(secret), parts, sizeof(parts) / sizeof(parts[0]));
    wk_hex_lower(hex, mac, sizeof(mac));
    (void)snprintf(out, WK_OUT_SIGNATURE_MAX, "sha256=%s", hex);
}

int wk_out_sign(struct wk_out_signatures *out, struct im_secret *secret, wkim_slice body,
                bool timed)
{
    /* Copies, so that a long body does not keep the other transports waiting for the lock. */
    (void)pthread_mutex_lock(&secret->lock);
    const bool signs = *secret->text, changes = signs && *secret->previous;
    char *current = signs ? wk_strdup(changes ? secret->previous : secret->text) : NULL;
    char *next = changes ? wk_strdup(secret->text) : NULL;
    (void)pthread_mutex_unlock(&secret->lock);

    const bool failed = (signs && !current) || (changes && !next);

    out->current[0] = out->next[0] = out->timestamp[0] = '\0';
    if (signs && timed)
        (void)snprintf(out->timestamp, sizeof(out->timestamp), "%llu",
                       (unsigned long long)(wk_wall_ms() / 1000));
    if (current)
        job_sign(out->current, current, out->timestamp, body);
    if (next)
        job_sign(out->next, next, out->timestamp, body);
    wk_free(current);
    wk_free(next);
    return failed ? -1 : 0;
}
