/* Feature levels.  A cluster writes only log commands, rows, peer frames and store formats of its
 * level, so that nodes of two releases can work together.  The level never goes down.
 *
 * The floor is the level of the previous release.  No code serves, writes or speaks below it.  Data
 * of a lower level is raised to the floor at the start, and no further, so that a rollback stays
 * possible.  That converts no row, because every decoder and every apply stays. */
#ifndef WK_BASE_LEVEL_H
#define WK_BASE_LEVEL_H
#include <wkim/version.h>

#define WK_LEVEL_FLOOR 9u
#define WK_LEVEL_FLOOR_RELEASE "0.10.0" /* the first release that supports the floor */
#define WK_LEVEL_FLOOR_MANUAL "docs/operations/upgrade.md#below-the-floor"
#define WK_LEVEL_10 10u /* release 0.11 */
#define WK_LEVEL_NEWEST ((unsigned)WKIM_FEATURE_LEVEL)

/* A release as nodes tell it to each other.  It is only displayed; the level decides. */
#define WK_RELEASE(major, minor, patch) ((major) << 16 | (minor) << 8 | (patch))
#define WK_RELEASE_THIS WK_RELEASE(WKIM_VERSION_MAJOR, WKIM_VERSION_MINOR, WKIM_VERSION_PATCH)
#endif
