/* Checks one table file, and lets a compaction read past its damaged blocks. */
#ifndef WK_STORE_ROCKS_DAMAGE_H
#define WK_STORE_ROCKS_DAMAGE_H
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif
struct rocksdb_t;

/* Called before each read.  It may sleep; false cancels. */
struct wk_table_pace {
    bool (*read)(void *user, size_t bytes);
    void *user;
};

/* The damaged blocks of a table. */
struct wk_gaps;
struct wk_gaps *wk_gaps_new(void);
void wk_gaps_free(struct wk_gaps *g);
bool wk_gaps_touch(const struct wk_gaps *g, uint32_t slot); /* they may hold rows of it */
bool wk_gaps_hold_values(const struct wk_gaps *g);          /* in the family of wk_value_put */
void wk_gaps_skip(const struct wk_gaps *g); /* this thread reads them as empty, until NULL */

/* As in damage.h.  NULL or the error (rocksdb_free). */
char *wk_rocks_table_check(struct rocksdb_t *db, uint64_t table, const struct wk_table_pace *pace,
                           struct wk_gaps *gaps);
uint64_t wk_rocks_table_before(struct rocksdb_t *db, uint64_t table);
#ifdef __cplusplus
}
#endif
#endif
