/* A row of IM_TABLE_LEFT (left.c) is a head and any number of entries, newest first. */
#ifndef WK_IM_CONVERSATION_LEFT_ROW_H
#define WK_IM_CONVERSATION_LEFT_ROW_H
#include "im/stored_key.h"

/* dropped_ms is the time of the newest entry that had to make room. */
#define IM_LEFT_FORMAT 1
#define IM_LEFT_HEAD_FIELDS(X) X(u8, format) X(u64, dropped_ms)
IM_REQUEST(im_left_head, IM_LEFT_HEAD_FIELDS)
#define IM_LEFT_ENTRY_FIELDS(X) X(u8, type) X(str, id) X(u64, left_ms)
IM_REQUEST(im_left_entry, IM_LEFT_ENTRY_FIELDS)
#endif
