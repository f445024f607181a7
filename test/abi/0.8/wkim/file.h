#ifndef WKIM_FILE_H
#define WKIM_FILE_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
#define WKIM_FILE_LINKS_MAX 100
#define WKIM_FILE_NAME_BYTES_MAX 1024
#define WKIM_FILE_PREFIX_BYTES 34
typedef struct wkim_file {
    size_t size;
    wkim_slice file_id;
    wkim_slice url;
    uint64_t expires_ms;
} wkim_file;
WKIM_API const wkim_file *wkim_reply_file(const wkim_reply *r, size_t i);
WKIM_API int wkim_file_upload(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                              uint8_t channel_type, uint64_t bytes, wkim_slice content_type,
                              wkim_queue *q, uint64_t tag);
WKIM_API int wkim_file_links(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                             uint8_t channel_type, const wkim_slice *file_ids, size_t n_file_ids,
                             wkim_queue *q, uint64_t tag);
WKIM_API int wkim_file_links_named(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                   uint8_t channel_type, const wkim_slice *file_ids,
                                   size_t n_file_ids, const wkim_slice *names, size_t n_names,
                                   wkim_queue *q, uint64_t tag);
WKIM_API void wkim_file_prefix(wkim_slice uid, char *out);
#ifdef __cplusplus
}
#endif
#endif
