#ifndef WKIM_FILE_H
#define WKIM_FILE_H
#include <wkim/node.h>
#ifdef __cplusplus
extern "C" {
#endif
#define WKIM_FILE_LINKS_MAX 100
#define WKIM_FILE_NAME_BYTES_MAX 1024
#define WKIM_FILE_PREFIX_BYTES 34
#define WKIM_FILE_ID_BYTES 99
#define WKIM_FILE_PAGE_MAX 100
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
typedef struct wkim_upload {
    size_t size;
    wkim_slice login_uid, channel_id, content_type;
    uint64_t bytes;
    uint8_t channel_type;
    uint8_t for_message;
    uint8_t reserved[6];
} wkim_upload;
WKIM_API int wkim_file_upload_with(wkim_node *n, const wkim_upload *upload, wkim_queue *q,
                                   uint64_t tag);
WKIM_API int wkim_file_links(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                             uint8_t channel_type, const wkim_slice *file_ids, size_t n_file_ids,
                             wkim_queue *q, uint64_t tag);
WKIM_API int wkim_file_links_named(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                   uint8_t channel_type, const wkim_slice *file_ids,
                                   size_t n_file_ids, const wkim_slice *names, size_t n_names,
                                   wkim_queue *q, uint64_t tag);
WKIM_API void wkim_file_prefix(wkim_slice uid, char *out);
enum wkim_file_kind {
    WKIM_FILE_ANY = 0,
    WKIM_FILE_IMAGE = 1,
    WKIM_FILE_VIDEO = 2,
    WKIM_FILE_AUDIO = 3,
    WKIM_FILE_OTHER = 4
};
enum wkim_file_state {
    WKIM_FILE_UNRECORDED = 0,
    WKIM_FILE_UPLOADED = 1,
    WKIM_FILE_DECLARED = 2,
    WKIM_FILE_CARRIED = 3,
    WKIM_FILE_ENDED = 4,
    WKIM_FILE_DELETING = 5,
    WKIM_FILE_DELETED = 6
};
typedef struct wkim_file_info {
    size_t size;
    wkim_slice file_id, content_type;
    uint64_t bytes;
    wkim_slice from_uid;
    int64_t message_id;
    uint64_t message_seq, timestamp_ms;
    wkim_slice url;
    uint64_t expires_ms;
    uint8_t state;
    uint8_t reserved[7];
} wkim_file_info;
WKIM_API const wkim_file_info *wkim_reply_file_info(const wkim_reply *r, size_t i);
WKIM_API int wkim_file_list(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                            uint8_t channel_type, uint8_t kind, wkim_slice cursor, uint32_t limit,
                            wkim_queue *q, uint64_t tag);
WKIM_API int wkim_file_get(wkim_node *n, wkim_slice file_id, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_file_delete(wkim_node *n, wkim_slice file_id, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_file_store(wkim_node *n, const wkim_upload *upload, const void *data,
                             char *file_id);
WKIM_API wkim_ssize wkim_file_read(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                   uint8_t channel_type, wkim_slice file_id, uint64_t offset,
                                   void *out, size_t cap);
#ifdef __cplusplus
}
#endif
#endif
