/* The rows of user/plugin.c and user/kick.c. */
#ifndef WK_IM_USER_ROWS_H
#define WK_IM_USER_ROWS_H
#include "im/request.h"

/* A row of IM_TABLE_PLUGIN. */
#define IM_BINDING_FORMAT 1
#define IM_BINDING_ROW_FIELDS(X) X(u8, format) X(u64, bound_ms)
IM_REQUEST(im_binding_row, IM_BINDING_ROW_FIELDS)

/* A row of IM_TABLE_KICK.  index is that of the command in the log.  From level 10, it may have
 * the im_farewell of a sign-out. */
#define IM_KICK_ROW_FIELDS(X) X(varint, index) X(tag1_str, farewell) X(flag, quit)
IM_REQUEST(im_kick_row, IM_KICK_ROW_FIELDS)
#endif
