#ifndef WKIM_PROFILE_H
#define WKIM_PROFILE_H
#include <wkim/file.h>
#ifdef __cplusplus
extern "C" {
#endif
#define WKIM_PROFILE_NAME_MAX 100
#define WKIM_PROFILE_BYTES_MAX 2048
#define WKIM_PROFILES_MAX 4096
#define WKIM_BLOCKED_MAX 10000
#define WKIM_AVATAR_BYTES_MAX 10485760
typedef struct wkim_profile {
    size_t size;
    wkim_slice uid;
    wkim_slice channel_id;
    wkim_slice name;
    wkim_slice avatar;
    wkim_slice extra;
    uint8_t channel_type;
    uint8_t name_locked;
    uint8_t known_only;
    uint8_t reserved[5];
} wkim_profile;
enum wkim_profile_field {
    WKIM_PROFILE_NAME = 1,
    WKIM_PROFILE_AVATAR = 2,
    WKIM_PROFILE_EXTRA = 4,
    WKIM_PROFILE_NAME_LOCKED = 8,
    WKIM_PROFILE_KNOWN_ONLY = 16
};
WKIM_API int wkim_profile_set(wkim_node *n, wkim_slice login_uid, const wkim_profile *profile,
                              uint32_t fields, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_profiles_get(wkim_node *n, wkim_slice login_uid, const wkim_profile *wanted,
                               size_t n_wanted, wkim_queue *q, uint64_t tag);
WKIM_API const wkim_profile *wkim_reply_profile(const wkim_reply *r, size_t i);
WKIM_API int wkim_avatar_upload(wkim_node *n, wkim_slice login_uid, uint64_t bytes,
                                wkim_slice content_type, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_avatar_links(wkim_node *n, const wkim_slice *file_ids, size_t n_file_ids,
                               wkim_queue *q, uint64_t tag);
WKIM_API int wkim_user_block(wkim_node *n, wkim_slice login_uid, const wkim_slice *uids,
                             size_t n_uids, int on, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_user_presence(wkim_node *n, wkim_slice login_uid, const wkim_slice *uids,
                                size_t n_uids, wkim_queue *q, uint64_t tag);
WKIM_API int wkim_message_report(wkim_node *n, wkim_slice login_uid, wkim_slice channel_id,
                                 uint8_t channel_type, int64_t message_id, wkim_slice reason,
                                 wkim_queue *q, uint64_t tag);
WKIM_API int wkim_reports_get(wkim_node *n, wkim_slice cursor, uint32_t limit, wkim_queue *q,
                              uint64_t tag);
WKIM_API int wkim_reports_dismiss(wkim_node *n, const wkim_slice *ids, size_t n_ids, wkim_queue *q,
                                  uint64_t tag);
#ifdef __cplusplus
}
#endif
#endif
