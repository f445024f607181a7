#include "cluster/report.h"

#include <string.h>

#include "base/cursor.h"

void wk_report_write(const struct wk_report *r, const struct wk_slow *syncs, struct wk_buf *out)
{
    size_t first = 0, end = WK_NODE_SET_BYTES;

    while (end > 0 && !r->connected[end - 1])
        end--;
    while (first < end && !r->connected[first])
        first++;
    wk_buf_u32(out, r->reached);
    wk_buf_u32(out, r->us[WK_RESOURCE_SYNC]);
    wk_buf_u8(out, r->sync_age_s);
    wk_buf_u8(out, r->compares);
    wk_buf_u8(out, r->declines);
    wk_buf_u32(out, syncs->own_us);
    wk_buf_u32(out, syncs->peers_us);
    wk_buf_u8(out, (uint8_t)first);
    wk_buf_str(out, wk_slice(r->connected + first, end - first));
    wk_buf_str(out, wk_buf_slice(&r->missing));
    wk_buf_u32(out, r->us[WK_RESOURCE_READ]);
    wk_buf_u32(out, r->us[WK_RESOURCE_SHARDS]);
    wk_buf_u32(out, r->path_us);
    wk_buf_u8(out, r->slow);
    wk_buf_u8(out, r->hung);
    wk_buf_u8(out, r->isolated);
    wk_buf_u32(out, r->worst_us);
    wk_buf_u32(out, r->paused_us);
    for (size_t i = 0; i < 2; i++) {
        wk_buf_u16(out, r->steady[i].node);
        wk_buf_u32(out, r->steady[i].worst_us);
    }
}

/* Later releases may append fields.  Those that are missing after the lists are read as 0. */
bool wk_report_read(struct wk_report *r, wkim_slice bytes)
{
    struct wk_cursor c = wk_cursor(bytes);

    r->reached = wk_cursor_u32(&c);
    r->us[WK_RESOURCE_SYNC] = wk_cursor_u32(&c);
    r->sync_age_s = wk_cursor_u8(&c);
    r->compares = wk_cursor_u8(&c);
    r->declines = wk_cursor_u8(&c);
    (void)wk_cursor_u64(&c);
    const size_t first = wk_cursor_u8(&c);
    const wkim_slice connected = wk_cursor_str(&c), missing = wk_cursor_str(&c);

    if (c.bad || first + connected.n > WK_NODE_SET_BYTES)
        return false;
    memset(r->connected, 0, sizeof(r->connected));
    if (connected.n)
        memcpy(r->connected + first, connected.p, connected.n);
    wk_buf_clear(&r->missing);
    wk_buf_bytes(&r->missing, missing.p, missing.n);
    r->us[WK_RESOURCE_READ] = wk_cursor_u32(&c);
    r->us[WK_RESOURCE_SHARDS] = wk_cursor_u32(&c);
    r->path_us = wk_cursor_u32(&c);
    r->slow = wk_cursor_u8(&c);
    r->hung = wk_cursor_u8(&c);
    r->isolated = wk_cursor_u8(&c);
    r->worst_us = wk_cursor_u32(&c);
    r->paused_us = wk_cursor_u32(&c);
    for (size_t i = 0; i < 2; i++) {
        r->steady[i].node = wk_cursor_u16(&c);
        r->steady[i].worst_us = wk_cursor_u32(&c);
    }
    return true;
}
