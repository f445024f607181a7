#include "http/memory.h"

#include "base/mem.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

struct wk_chunk {
    struct wk_chunk *next;
    size_t used, cap;
    max_align_t bytes[];
};

#define CHUNK_BYTES 4032u
#define CHUNK_BYTES_MAX ((size_t)1 << 20) /* malloc gives blocks of this size back to the system */
#define SPARE_CHUNKS_MAX 64 /* of CHUNK_BYTES, zeroed, kept by a thread for its next requests */
#define ALONE_DIVISOR 4 /* Below this part of the limit, the other requests hold little. */

static int memory_charge(struct wk_http *h, int64_t max, size_t cap, size_t spare)
{
    int64_t n = (int64_t)cap, most = max / 2 - (int64_t)spare;

    if (atomic_fetch_add_explicit(&h->memory, n, memory_order_relaxed) + n <= most)
        return 1;
    atomic_fetch_sub_explicit(&h->memory, n, memory_order_relaxed);
    return 0;
}

int wk_http_memory_charge(struct wk_http *h, size_t cap, size_t spare)
{
    return memory_charge(h, h->opt.memory_max, cap, spare);
}

/* The first chunk of a request counts for its connection, the others count against
 * limits.maxHttpMemory. */
int wk_req_memory_charge(struct wk_req *r, size_t cap, size_t spare)
{
    struct wk_http *h = r->thread->http;

    if (wk_http_memory_charge(h, cap, spare))
        return 1;
    int64_t others =
        atomic_load_explicit(&h->memory, memory_order_relaxed) - (int64_t)r->root_bytes;

    for (const struct wk_chunk *c = r->memory; c && c->next; c = c->next)
        others -= (int64_t)c->cap;
    return others <= h->opt.memory_max / ALONE_DIVISOR &&
           memory_charge(h, h->opt.alone_max, cap, spare);
}

static struct wk_chunk *memory_new_chunk(struct wk_req *r, size_t cap)
{
    struct wk_http_thread *t = r->thread;
    struct wk_chunk *c = r->away ? NULL : t->spare;

    if (r->memory && !wk_req_memory_charge(r, cap, 0))
        return NULL;
    if (cap == CHUNK_BYTES && c) {
        t->spare = c->next;
        t->n_spare--;
        return c;
    }
    c = wk_calloc(1, sizeof(*c) + cap);
    if (c)
        c->cap = cap;
    else if (r->memory)
        atomic_fetch_sub_explicit(&t->http->memory, (int64_t)cap, memory_order_relaxed);
    return c;
}

static void memory_free_chunk(struct wk_http_thread *t, struct wk_chunk *c)
{
    if (c->cap != CHUNK_BYTES || t->n_spare == SPARE_CHUNKS_MAX) {
        wk_free(c);
        return;
    }
    memset(c->bytes, 0, c->used);
    c->used = 0;
    c->next = t->spare;
    t->spare = c;
    t->n_spare++;
}

void wk_req_free_memory(struct wk_req *r)
{
    while (r->memory) {
        struct wk_chunk *next = r->memory->next;

        if (next)
            atomic_fetch_sub_explicit(&r->thread->http->memory, (int64_t)r->memory->cap,
                                      memory_order_relaxed);
        memory_free_chunk(r->thread, r->memory);
        r->memory = next;
    }
}

void wk_req_free_spare(struct wk_http_thread *t)
{
    while (t->spare) {
        struct wk_chunk *next = t->spare->next;

        wk_free(t->spare);
        t->spare = next;
    }
    t->n_spare = 0;
}

/* A request that needs many chunks gets larger and larger ones. */
static size_t memory_next_cap(const struct wk_chunk *last, size_t n)
{
    size_t cap = last && last->next ? 4 * last->cap : CHUNK_BYTES;

    if (cap > CHUNK_BYTES_MAX)
        cap = CHUNK_BYTES_MAX;
    return n > cap ? n : cap;
}

void *wk_req_alloc(struct wk_req *r, size_t n)
{
    struct wk_chunk *c = r->memory;

    if (n > SIZE_MAX / 4)
        return NULL;
    n = (n + sizeof(max_align_t) - 1) / sizeof(max_align_t) * sizeof(max_align_t);
    if (!c || c->cap - c->used < n) {
        c = memory_new_chunk(r, memory_next_cap(c, n));
        if (!c)
            return NULL;
        c->next = r->memory;
        r->memory = c;
    }
    void *p = (char *)c->bytes + c->used;

    c->used += n;
    return p;
}

/* ---- bodies ---------------------------------------------------------------------------------- */

static char *memory_map(struct wk_bytes *b, size_t cap)
{
    char *p = mmap(NULL, cap, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    if (p == MAP_FAILED)
        return p;
    if (b->n)
        memcpy(p, b->p, b->n);
    wk_free(b->p);
    b->mapped = 1;
    return p;
}

int wk_bytes_grow(struct wk_bytes *b, size_t cap, int whole)
{
#ifdef __SANITIZE_THREAD__
    whole = 1; /* TSan does not see mremap, and takes a reused address for a race */
#endif
    char *p = b->mapped ? mremap(b->p, b->cap, cap, MREMAP_MAYMOVE)
              : whole   ? wk_realloc(b->p, cap)
                        : memory_map(b, cap);

    if (!p || p == MAP_FAILED)
        return 0;
    b->p = p;
    b->cap = cap;
    return 1;
}

void wk_bytes_free(struct wk_bytes *b)
{
    if (b->mapped)
        (void)munmap(b->p, b->cap);
    else
        wk_free(b->p);
    *b = (struct wk_bytes){0};
}
