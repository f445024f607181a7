/* The feature level of a store.  Its FORMAT file records it, so that a release which does not
 * support the level refuses to open the store. */
#ifndef WK_STORE_LEVEL_H
#define WK_STORE_LEVEL_H
#include "base/level.h"
#include "store/store.h"

#define WK_STORE_FORMAT_OF(level) ((level) + 2u)
_Static_assert(WK_STORE_FORMAT == WK_STORE_FORMAT_OF(WK_LEVEL_NEWEST), "one format per level");

/* Formats 1 and 2 are older than feature levels and count as level 1. */
static inline uint32_t wk_store_level_of(uint32_t format)
{
    return format > WK_STORE_FORMAT_OF(1) ? format - WK_STORE_FORMAT_OF(0) : 1;
}

/* The level of the store in dir, or the newest if its file cannot be read. */
uint32_t wk_format_level(const char *dir);
/* A new store is at level 1.  Any thread. */
uint32_t wk_store_level(const struct wk_store *s);
/* Durable on return; does nothing if the store has reached the level.  One thread at a time. */
int wk_store_raise_level(struct wk_store *s, uint32_t level, struct wkim_error *err);
#endif
