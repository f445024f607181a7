/* The handlers of the calls that read the records of attachments.  @shard */
#ifndef WK_IM_FILES_CALLS_CALLS_H
#define WK_IM_FILES_CALLS_CALLS_H
#include "im/internal.h"

/* files.c */
enum wk_call_result im_files_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_file_get_handle(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_files_ended_handle(struct im_slot *is, struct wk_call *c);
/* file_list.c */
enum wk_call_result im_file_list_handle(struct im_slot *is, struct wk_call *c);
/* file_due.c */
enum wk_call_result im_files_due_handle(struct im_slot *is, struct wk_call *c);
#endif
