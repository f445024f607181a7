#include "quota/factors.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <wkim/error.h>

#include "base/mem.h"
#include "base/slice.h"

struct factor {
    wkim_slice uid;
    uint64_t times;
};

struct wk_factors {
    pthread_rwlock_t lock;
    char *text;
    struct factor *sorted; /* the uids borrow from text */
    _Atomic size_t n;      /* 0 spares the readers the lock */
};

struct wk_factors *wk_factors_new(void)
{
    struct wk_factors *f = wk_calloc(1, sizeof(*f));

    if (f)
        pthread_rwlock_init(&f->lock, NULL);
    return f;
}

void wk_factors_free(struct wk_factors *f)
{
    if (!f)
        return;
    pthread_rwlock_destroy(&f->lock);
    wk_free(f->text);
    wk_free(f->sorted);
    wk_free(f);
}

static int factors_compare(const void *a, const void *b)
{
    return wk_slice_cmp(((const struct factor *)a)->uid, ((const struct factor *)b)->uid);
}

/* A uid may contain colons and blanks, so an item ends only where a number does. */
static size_t factors_parse(struct factor *out, const char *text)
{
    size_t n = 0;

    for (const char *colon = strchr(text, ':'); colon; colon = strchr(colon + 1, ':')) {
        const char *end = colon + 1 + strspn(colon + 1, "0123456789");

        if (end == colon + 1 || (*end && *end != ' '))
            continue;
        out[n++] = (struct factor){ wk_slice(text, (size_t)(colon - text)),
                                    strtoull(colon + 1, NULL, 10) };
        text = end + (*end == ' ');
    }
    return n;
}

int wk_factors_set(struct wk_factors *f, const char *items)
{
    char *text = wk_strdup(items);
    struct factor *sorted = wk_calloc(strlen(items) / 2 + 1, sizeof(*sorted));

    if (!text || !sorted) {
        wk_free(text);
        wk_free(sorted);
        return WKIM_ENOMEM;
    }
    const size_t n = factors_parse(sorted, text);
    qsort(sorted, n, sizeof(*sorted), factors_compare);
    pthread_rwlock_wrlock(&f->lock);
    wk_free(f->text);
    wk_free(f->sorted);
    f->text = text;
    f->sorted = sorted;
    f->n = n;
    pthread_rwlock_unlock(&f->lock);
    return WKIM_OK;
}

uint64_t wk_factors_apply(struct wk_factors *f, wkim_slice uid, uint64_t limit)
{
    if (!limit || !f || !f->n)
        return limit;
    pthread_rwlock_rdlock(&f->lock);
    const struct factor *own =
        bsearch(&(struct factor){ .uid = uid }, f->sorted, f->n, sizeof(*own), factors_compare);
    const uint64_t times = own ? own->times : 1;
    pthread_rwlock_unlock(&f->lock);
    return times > UINT64_MAX / limit ? UINT64_MAX : limit * times;
}
