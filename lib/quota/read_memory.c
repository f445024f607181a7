#include "quota/read_memory.h"

#include "base/error.h"

#define SPARE_FACTOR 32 /* a read leaves so many times its size free */
#define ALONE_SHARE 16  /* below this share of the limit, the others hold next to nothing */

/* In eighths of the limit.  The rest is for reads that were admitted after waiting, which may
 * exceed these, and for what the allocator keeps. */
#define SHORT_READS_FILL 6
#define BACKEND_READS_FILL 4
#define USER_READS_FILL 3

static size_t read_memory_ceiling(size_t max, enum wk_class cls, size_t total)
{
    const size_t highest = max / 8 * SHORT_READS_FILL;
    const size_t lowest =
        max / 8 * (cls == WK_CLASS_BACKEND ? BACKEND_READS_FILL : USER_READS_FILL);

    return total < (highest - lowest) / SPARE_FACTOR ? highest - total * SPARE_FACTOR : lowest;
}

bool wk_read_memory_fits(const struct wk_read_memory *m, enum wk_class cls, size_t held,
                         size_t total)
{
    if (total <= WK_READ_SMALL_BYTES || total <= held)
        return true;
    const size_t max = atomic_load_explicit(&m->max, memory_order_relaxed);
    const size_t used = atomic_load_explicit(&m->used, memory_order_relaxed);
    const size_t others = used > held ? used - held : 0;

    return !max || others <= max / ALONE_SHARE ||
           others + total <= read_memory_ceiling(max, cls, total);
}

void wk_read_memory_set(struct wk_read_memory *m, size_t *held, size_t bytes)
{
    if (bytes == *held)
        return;
    const size_t before = atomic_fetch_add_explicit(&m->used, bytes - *held, memory_order_relaxed);

    WK_ASSERT(before >= *held);
    *held = bytes;
}
