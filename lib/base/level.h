/* Feature levels.  A cluster writes only log commands, rows, peer frames and store formats of its
 * level, so that nodes of two releases can work together.  The level never goes down.
 *
 * The floor is the level of the previous release.  No code serves, writes or speaks below it.  Data
 * of a lower level is raised to the floor at the start, and no further, so that a rollback stays
 * possible.  That converts no row, because every decoder and every apply stays. */
#ifndef WK_BASE_LEVEL_H
#define WK_BASE_LEVEL_H
#include <wkim/version.h>

#define WK_LEVEL_1 1u /* release 0.1 */
#define WK_LEVEL_2 2u /* release 0.2 */
#define WK_LEVEL_3 3u /* release 0.3 */
#define WK_LEVEL_4 4u /* release 0.4 */
#define WK_LEVEL_5 5u /* release 0.5 */
#define WK_LEVEL_6 6u /* release 0.6 */
#define WK_LEVEL_7 7u /* release 0.7 */
#define WK_LEVEL_8 8u /* release 0.9 */
#define WK_LEVEL_FLOOR 8u
#define WK_LEVEL_FLOOR_RELEASE "0.9.0" /* the first release that supports the floor */
#define WK_LEVEL_FLOOR_MANUAL "docs/operations/upgrade.md#from-080-or-earlier"
#define WK_LEVEL_NEWEST ((unsigned)WKIM_FEATURE_LEVEL)

/* A release as nodes tell it to each other.  It is only displayed; the level decides. */
#define WK_RELEASE(major, minor, patch) ((major) << 16 | (minor) << 8 | (patch))
#define WK_RELEASE_THIS WK_RELEASE(WKIM_VERSION_MAJOR, WKIM_VERSION_MINOR, WKIM_VERSION_PATCH)
#endif
