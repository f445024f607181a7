#include "heap.h"

#ifdef WKIM_JEMALLOC
#include <jemalloc/jemalloc.h>
#include <stdint.h>

/* Read by jemalloc at its start; MALLOC_CONF overrides it.  A thread of its own gives free memory
 * back to the system within a second, also when the node is idle after a flood. */
__attribute__((visibility("default"))) const char *malloc_conf =
    "background_thread:true,max_background_threads:1,dirty_decay_ms:1000,muzzy_decay_ms:0";

size_t wk_heap_bytes(void)
{
    uint64_t epoch = 1; /* writing it refreshes the statistics */
    size_t bytes = 0, size = sizeof(bytes);

    (void)mallctl("epoch", NULL, NULL, &epoch, sizeof(epoch));
    (void)mallctl("stats.allocated", &bytes, &size, NULL, 0);
    return bytes;
}
#else
size_t wk_heap_bytes(void)
{
    return 0;
}
#endif
