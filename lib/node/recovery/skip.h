#ifndef WK_NODE_RECOVERY_SKIP_H
#define WK_NODE_RECOVERY_SKIP_H
#include <stdbool.h>
#include <wkim/error.h>

/* Lets the channels of the `lost` slots skip sequence numbers.  `lost` has WK_SLOT_COUNT_MAX
 * entries.  The data directory must be locked, whole again, and that of a node alone.  Blocks. */
int wk_repair_skip_numbers(const char *data_dir, const bool *lost, wkim_error *err);
#endif
