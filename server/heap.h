/* The allocator of the process: jemalloc, or that of a sanitizer. */
#ifndef WK_SERVER_HEAP_H
#define WK_SERVER_HEAP_H

#include <stddef.h>

size_t wk_heap_bytes(void); /* in use; 0 under a sanitizer.  Any thread */

#endif
