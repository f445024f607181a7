/* A file in dataDir says when a release first opened data that it had not made.  A default that is
 * new in that release, and deletes by age, counts its time from then.  Earlier ones ignore it.
 *
 * It holds one line, with Unix milliseconds, or with 0 if the data began under that release.  A
 * backup does not say which release made it, so a restore counts as such a first start. */
#ifndef WK_CONFIG_FIRST_START_H
#define WK_CONFIG_FIRST_START_H
#include <stdbool.h>
#include <stdint.h>

enum wk_start_of {
    WK_START_0_10, /* FIRST_START, for retention */
    WK_START_0_11  /* FIRST_START_0.11, for files.deleteAfter */
};

/* False if the file is missing or cannot be understood. */
bool wk_first_start_read(const char *data_dir, enum wk_start_of release, uint64_t *ms);
/* Call this before a new store is made.  It writes the file if it is missing, and returns its time,
 * which is never after now_ms.  In doubt the data counts as older, which keeps the most. */
uint64_t wk_first_start_note(const char *data_dir, enum wk_start_of release, uint64_t now_ms);
#endif
