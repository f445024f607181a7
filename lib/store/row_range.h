/* Scans of generic rows (wk_row_put) between two keys, in either direction. */
#ifndef WK_STORE_ROW_RANGE_H
#define WK_STORE_ROW_RANGE_H
#include "store/store.h"

struct wk_row_range {
    wkim_slice first, last; /* both are included */
    bool descending;
};
/* Calls each() until it returns non-zero, which is returned, or the range ends. */
int wk_row_scan_range(struct wk_store *s, uint32_t slot, uint8_t table,
                      const struct wk_row_range *range,
                      int (*each)(void *arg, wkim_slice key, wkim_slice value), void *arg);
#endif
