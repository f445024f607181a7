/* The file_ids of a send or an edit. */
#ifndef WK_NODE_FILES_FILE_IDS_H
#define WK_NODE_FILES_FILE_IDS_H
#include "node/node.h"

/* Checks that the ids are those of files in this stored channel, and appends them in the form of
 * wk_record.file_ids.  Sets the thread's error.  Any thread. */
int wk_file_ids_put(struct wk_buf *out, const struct wk_channel_key *key, const wkim_slice *ids,
                    size_t n_ids);
#endif
