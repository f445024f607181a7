/* An entry of a shard's copy of the system accounts, which user/system.c keeps up to date. */
#ifndef WK_IM_SYSTEM_UIDS_H
#define WK_IM_SYSTEM_UIDS_H
#include "im/internal.h"

struct im_system_uid {
    struct wk_map_entry entry;
    bool removed; /* the data source may say otherwise */
    uint16_t n;
    uint8_t uid[];
};
#endif
