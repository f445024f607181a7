/* Feature levels.  A cluster writes only log commands, rows, peer frames and store formats of its
 * level, so that nodes of two releases can work together.  The level never goes down. */
#ifndef WK_BASE_LEVEL_H
#define WK_BASE_LEVEL_H

#define WK_LEVEL_1 1u /* release 0.1 */
#define WK_LEVEL_2 2u /* release 0.2 */
#define WK_LEVEL_NEWEST WK_LEVEL_2
#endif
