/* Inside im/owner only. */
#ifndef WK_IM_OWNER_INTERNAL_H
#define WK_IM_OWNER_INTERNAL_H
#include "im/internal.h"
#include "im/owner/owner.h"

/* How the leader knows a connection.  Made at the login, so that a goodbye can wait for memory.
 * It belongs to the connection while that is online, else to a call or to im_owner.owed. */
struct owner_name {
    struct wk_list link;
    struct im_owner *owner;
    uint64_t conn;
    uint8_t close; /* enum im_close */
    uint16_t uid_len;
    uint8_t uid[];
};

/* The connections whose uids are in one slot. */
struct im_owner {
    struct im *im;
    struct wk_shard *shard;
    uint32_t slot;
    struct wk_map conns;   /* struct im_conn by number */
    uint64_t digest;       /* im_conn_mix of those online, added up */
    /* The leader asked for its clients, and knows what became of logins up to this number: an older
     * answer to a login is void (serve.c). */
    uint64_t asked_no;
    struct wk_list owed;   /* struct owner_name: goodbyes that the leader did not take yet */
    struct wk_timer again;
    /* With other nodes (renewal.c).  The times are those of im_lease_now_ms. */
    uint64_t lease_ms;     /* when the lease ends; 0: there is none */
    struct wk_timer watch;
    struct wk_call renewal;
    uint64_t renewal_ms;   /* when that was sent */
    bool is_renewing;
    /* report.c */
    struct wk_list reports; /* those that wait for another try */
    uint64_t report_log_ms; /* no line about a lost one before */
};

/* renewal.c */
size_t im_owner_close_all(struct im_owner *o, uint64_t cutoff); /* returns how many it closed */
/* The leader has granted a request that was sent at asked_ms.  False: that is too long ago. */
bool im_owner_extend_lease(struct im_owner *o, uint64_t asked_ms);
/* report.c */
void im_owner_drop_reports(struct im_owner *o);
#endif
