/* The file FIRST_START in dataDir says when this release first opened data that it had not made.
 * A default that is new, and deletes by age, counts its time from then.  0.9.0 ignores the file.
 *
 * It holds one line, with Unix milliseconds, or with 0 if the data began under this release.  A
 * backup does not say which release made it, so a restore counts as such a first start. */
#ifndef WK_CONFIG_FIRST_START_H
#define WK_CONFIG_FIRST_START_H
#include <stdbool.h>
#include <stdint.h>

/* False if the file is missing or cannot be understood. */
bool wk_first_start_read(const char *data_dir, uint64_t *ms);
/* Call this before a new store is made.  It writes the file if it is missing, and returns its time,
 * which is never after now_ms.  In doubt the data counts as older, which keeps the most. */
uint64_t wk_first_start_note(const char *data_dir, uint64_t now_ms);
#endif
