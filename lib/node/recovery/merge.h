/* The steps of a repair that must understand messages (merge.c), for wk_verify_hooks. */
#ifndef WK_NODE_RECOVERY_MERGE_H
#define WK_NODE_RECOVERY_MERGE_H
#include <stdint.h>

int wk_merge_settle(void *node, uint32_t slot);
int wk_merge_put_back(void *node, uint32_t slot);
#endif
