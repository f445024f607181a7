/* One line of a file of dead letters. */
#ifndef WK_SERVER_OUT_DEAD_LINE_H
#define WK_SERVER_OUT_DEAD_LINE_H

#include "outbound/dead.h"

#define WK_DEAD_HEAD_MAX 256 /* bytes before the body */
#define WK_DEAD_TAIL "}\n"   /* behind it */

/* Writes the part of the line before the body.  Its length, or -1. */
int wk_dead_head_put(char out[WK_DEAD_HEAD_MAX], uint64_t id, uint64_t time_s,
                     const wkim_hook_request *r);
/* Reads that part from `head`, which ends with a NUL and need not hold the body.  Returns where the
 * body starts; 0: it is no such line.  Leaves out->bytes and out->marked unchanged. */
size_t wk_dead_head_get(const char *head, struct wk_dead_item *out);

#endif
