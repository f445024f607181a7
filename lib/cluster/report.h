/* The health report that each node sends to its peers once a second (survey.h).  No I/O.
 *
 * A report (WK_WIRE_REPORT) is:
 *   u32 slots whose leader the node reaches
 *   u32 us of its latest syncs, u8 their age in seconds, u8 whether it wants fresh ones from all
 *   u8 whether it declines to lead, u32 own us and u32 peers' us when its syncs were found slow
 *   u8 bytes left out, str rest of the bitmap of the members to which it has a working connection
 *   str for each member to which it has none: u16 node, u16 relay, u8 enum lack
 *   u32 us of its reads, of its shards, and of its best path
 *   u8 bits of its slow resources, u8 of those that hang, u8 whether it is isolated
 *   u32 us of the longest recent wait for its reads or shards, u32 us of a pause just ended
 *   twice, for its two steadiest direct paths: u16 node or 0, u32 us of the worst recent delay */
#ifndef WK_CLUSTER_REPORT_H
#define WK_CLUSTER_REPORT_H
#include "cluster/slow.h"
#include "cluster/vitals.h"

#define WK_NODE_SET_BYTES (WK_NODES_MAX / 8)

struct wk_report {
    uint8_t age_ticks;
    uint32_t reached;
    uint32_t us[WK_RESOURCES], path_us; /* 0: unknown */
    uint8_t sync_age_s;
    bool compares; /* its syncs are slow, or look so */
    bool declines;
    bool isolated; /* none of its paths works, while others do */
    uint8_t slow, hung;
    uint32_t worst_us, paused_us;
    struct wk_steady_path {
        uint16_t node;
        uint32_t worst_us;
    } steady[2];
    uint8_t connected[WK_NODE_SET_BYTES];
    struct wk_buf missing; /* as on the wire */
};

void wk_report_write(const struct wk_report *r, const struct wk_slow *syncs, struct wk_buf *out);
/* False: it is malformed. */
bool wk_report_read(struct wk_report *r, wkim_slice bytes);
#endif
