/* Tells the store about writes that it has not seen yet.  Any thread; takes no lock. */
#ifndef WK_STORE_EXPECT_H
#define WK_STORE_EXPECT_H
#include "store/store.h"

/* The node has accepted writes that will still take so many bytes of the disk, including those in
 * the memtables.  A compaction starts only if it leaves that room. */
void wk_store_expect(struct wk_store *s, uint64_t bytes);
#endif
