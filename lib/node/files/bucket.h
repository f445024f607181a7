/* Requests to the bucket, which only an import makes.  Defined in outbound/bucket.c, which
 * libwkim-node lacks.  One thread at a time; the calls block, and repeat what may succeed later. */
#ifndef WK_NODE_FILES_BUCKET_H
#define WK_NODE_FILES_BUCKET_H
#include <wkim/node.h>

struct wk_s3_client;
int wk_s3_client_new(struct wk_s3_client **out, wkim_node *n,
                     wkim_error *err); /* free it in any case */
void wk_s3_client_free(struct wk_s3_client *b);
/* For the signed URL of a download: 1 if the object is there, 0, or an error. */
int wk_s3_client_has(struct wk_s3_client *b, const char *url, wkim_error *err);
/* Sends the file to the signed URL of an upload.  WKIM_OK also if the object is there already. */
int wk_s3_client_put(struct wk_s3_client *b, const char *url, wkim_slice content_type, int fd,
                     uint64_t bytes, wkim_error *err);
#endif
