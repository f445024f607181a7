/* The rows that have a revision, and its index.  Their keys are in im/update/README. */
#ifndef WK_IM_CHANNEL_REVISION_ROWS_H
#define WK_IM_CHANNEL_REVISION_ROWS_H
#include "im/request.h"

/* A row of IM_TABLE_UPDATE.  counts is (im_reaction_count)*.  edits is (im_recent_edit)*, newest
 * first (update/update.h), or for a removed message one byte, its wkim_change_kind. */
#define IM_UPDATE_ROW_FIELDS(X) X(u64, revision) X(str, counts) X(bytes, edits)
IM_REQUEST(im_update_row, IM_UPDATE_ROW_FIELDS)
#define IM_REACTION_COUNT_FIELDS(X) X(str, emoji) X(u32, count)
IM_REQUEST(im_reaction_count, IM_REACTION_COUNT_FIELDS)

#define IM_RECEIPT_ROW_FIELDS(X) X(u64, seq) X(u64, revision)
IM_REQUEST(im_receipt_row, IM_RECEIPT_ROW_FIELDS)

/* A row of IM_TABLE_REVISION_INDEX.  Only that of a receipt has a uid. */
#define IM_REVISION_ENTRY_FIELDS(X) X(u64, seq) X(bytes, uid)
IM_REQUEST(im_revision_entry, IM_REVISION_ENTRY_FIELDS)
#endif
