/* What the node does in its bucket, in terms of files.  One thread at a time; the calls block. */
#ifndef WK_NODE_FILES_OBJECTS_H
#define WK_NODE_FILES_OBJECTS_H
#include "node/task.h"

/* Set `task`, whose thread makes the calls, and leave the rest zero.  The node needs an owner. */
struct wk_file_objects {
    struct wk_task *task;
    struct wk_s3_client *client;
    wkim_slice spared; /* An erasure leaves the files whose ids stand here, one after the other. */
};
/* Ends the connection.  The next call opens another. */
void wk_objects_close(struct wk_file_objects *o);

/* Deletes the file with all its versions and delete markers, or fails. */
int wk_objects_delete(struct wk_file_objects *o, wkim_slice id, wkim_error *err);
/* The same for all files whose ids begin with the prefix.  Other objects stay. */
int wk_objects_erase(struct wk_file_objects *o, wkim_slice prefix, wkim_error *err);
/* 1 if the bucket has this file, 0, or an error. */
int wk_objects_has(struct wk_file_objects *o, wkim_slice id, wkim_error *err);
/* Whether the program has the HTTP client, without which all these calls fail. */
bool wk_objects_are_reachable(void);
/* 1 if the bucket has any file, 0, or an error. */
int wk_objects_have_file(struct wk_file_objects *o, wkim_error *err);

/* For a small object that is no file.  WKIM_ENOTFOUND if the bucket has none. */
int wk_objects_get(struct wk_file_objects *o, const char *name, struct wk_buf *out,
                   wkim_error *err);
/* It also deletes the earlier versions, if the bucket allows that. */
int wk_objects_replace(struct wk_file_objects *o, const char *name, wkim_slice text,
                       wkim_error *err);
#endif
