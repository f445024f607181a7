/* Inside im/owner only. */
#ifndef WK_IM_OWNER_INTERNAL_H
#define WK_IM_OWNER_INTERNAL_H
#include "im/internal.h"
#include "im/owner/owner.h"

/* The connections whose uids are in one slot. */
struct im_owner {
    struct im *im;
    struct wk_shard *shard;
    uint32_t slot;
    struct wk_map conns;   /* struct im_conn by number */
    uint64_t digest;       /* im_conn_mix of those online, added up */
    /* The leader asked for its clients at asked_ms, and knows what became of logins up to this
     * number: an older answer to a login is void (serve.c). */
    uint64_t asked_no, asked_ms;
    struct wk_list owed;   /* struct owner_name: goodbyes that the leader did not take yet */
    struct wk_timer again;
    struct wk_timer watch; /* with other nodes: whether this one is cut off */
};

/* owner.c */
size_t im_owner_close_all(struct im_owner *o, uint64_t cutoff); /* returns how many it closed */
#endif
