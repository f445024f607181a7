/* Reads only some of a slot's rows. */
#ifndef WK_STORE_PART_H
#define WK_STORE_PART_H
#include "store/store.h"

typedef bool (*wk_part_filter)(const void *user, uint8_t column, uint8_t table, wkim_slice value);
/* As wk_part_read.  The part also ends when much was skipped, so it may be empty and not the last.
 */
int wk_part_read_if(struct wk_part *p, struct wk_store *cut, uint32_t slot, wk_part_filter keep,
                    const void *user);
#endif
