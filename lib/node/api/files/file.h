/* What the calls of wkim/file.h share; for this folder only. */
#ifndef WK_NODE_API_FILES_FILE_H
#define WK_NODE_API_FILES_FILE_H
#include <wkim/file.h>

#include "node/api/target.h"
#include "node/files/signing.h"

/* WKIM_OK if the node can sign URLs, or the error.  Without needs_address, they may lead nowhere.
 */
int wk_file_ready(const wkim_node *n, bool needs_address);
int wk_file_check_id(wkim_slice id);
/* As wkim_file_upload_with and wkim_file_links, for a caller that has no use for the URL. */
int wk_file_admit_store(wkim_node *n, const wkim_upload *upload, wkim_queue *q);
int wk_file_admit_read(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                       uint8_t channel_type, wkim_slice id, wkim_queue *q);
/* From the done() of a call that has succeeded: it goes on with another request, which is taken.
 * If that cannot be sent, `done` gets the error. */
void wk_file_call_next(struct wk_api_call *a, uint16_t op, uint32_t slot, struct wk_buf *in_take,
                       void (*done)(struct wk_call *c));
#endif
