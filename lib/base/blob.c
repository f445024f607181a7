#include "base/blob.h"
#include "base/error.h"
#include "base/mem.h"

struct wk_blob *wk_blob_new(size_t n)
{
    if (n > UINT32_MAX)
        return NULL;
    struct wk_blob *b = wk_malloc(sizeof(*b) + n);
    if (!b)
        return NULL;
    atomic_init(&b->refs, 1);
    b->n = (uint32_t)n;
    return b;
}

struct wk_blob *wk_blob_copy(const void *p, size_t n)
{
    struct wk_blob *b = wk_blob_new(n);

    if (b && n > 0)
        memcpy(b->p, p, n);
    return b;
}

struct wk_blob *wk_blob_take(struct wk_buf *b)
{
    struct wk_blob *blob = b->oom ? NULL : wk_blob_copy(b->p, b->n);

    wk_buf_fini(b);
    return blob;
}

struct wk_blob *wk_blob_ref(struct wk_blob *b)
{
    const uint32_t before = atomic_fetch_add_explicit(&b->refs, 1, memory_order_relaxed);

    WK_ASSERT(before > 0 && before < UINT32_MAX);
    return b;
}

void wk_blob_unref(struct wk_blob *b)
{
    if (!b)
        return;
    /* Most blobs have one owner, who needs no locked instruction. */
    if (atomic_load_explicit(&b->refs, memory_order_acquire) == 1) {
        wk_free(b);
        return;
    }
    /* acq_rel: every thread is done with the bytes before the last one frees them. */
    const uint32_t before = atomic_fetch_sub_explicit(&b->refs, 1, memory_order_acq_rel);
    WK_ASSERT(before > 0);
    if (before == 1)
        wk_free(b);
}
