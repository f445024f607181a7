#ifndef WKIM_ID_H
#define WKIM_ID_H
#include <wkim/types.h>
#ifdef __cplusplus
extern "C" {
#endif
#define WKIM_SYSTEM_UID "____system"
enum wkim_id_check {
    WKIM_ID_FINE = 0,
    WKIM_ID_BLANK = 1,
    WKIM_ID_SPECIAL = 2,
    WKIM_ID_RESERVED = 3,
    WKIM_ID_LONG = 4
};
WKIM_API int wkim_uid_check(wkim_slice uid);
WKIM_API int wkim_channel_name_check(wkim_slice name);
typedef struct wkim_channel_id {
    wkim_slice stored;
    wkim_slice base;
    wkim_slice uids[2];
    uint8_t channel_type;
    uint8_t command;
    uint8_t n_uids;
    uint8_t reserved[5];
} wkim_channel_id;
WKIM_API void wkim_channel_id_read(wkim_channel_id *out, uint8_t channel_type, wkim_slice stored);
WKIM_API wkim_slice wkim_channel_id_peer(const wkim_channel_id *id, wkim_slice uid);
#ifdef __cplusplus
}
#endif
#endif
