/* What the leaders of slots ask of the node that has the clients. */
#include "im/owner/internal.h"
#include "im/cutoff.h"
#include "im/lease.h"
#include "im/level.h"
#include "im/owner/viewers.h"

/* ---- who is here ----------------------------------------------------------------------------- */

void im_owner_list(const struct im *im, uint32_t slot, struct wk_buf *out)
{
    const struct im_owner *o = &im->owners[slot];

    for (struct wk_map_entry *e = NULL; (e = wk_map_next(&o->conns, e));) {
        const struct im_conn *c = WK_CONTAINER(e, struct im_conn, entry);
        if (!c->online)
            continue;
        wk_buf_str(out, c->uid);
        wk_buf_u64(out, c->conn);
        wk_buf_u64(out, c->login_no);
        wk_buf_u64(out, c->login_index);
        wk_buf_u8(out, c->device_flag);
        wk_buf_u8(out, c->level);
        const bool claims = c->claim && im_level(im) >= WK_LEVEL_10;
        wk_buf_u8(out, (uint8_t)(c->kicked | c->send_ban << 1 | c->any_flag << 2 | claims << 3));
        wk_buf_str(out, c->device_id);
        if (claims)
            wk_buf_str(out, wk_blob_slice(c->claim));
    }
}

static void serve_close_all(struct im_owner *o, uint64_t cutoff)
{
    const size_t closed = im_owner_close_all(o, cutoff);

    if (closed)
        wk_log(o->im->opt.log, WK_LOG_WARN, "im", "clients_closed",
               "slot=%u clients=%zu reason=\"they may lack messages, and sync when they are back\"",
               o->slot, closed);
}

bool im_owner_is_over(const struct im *im, uint32_t slot, uint64_t login_no)
{
    return login_no >> 32 < im->owners[slot].asked_no >> 32;
}

enum wk_call_result im_gather_handle(struct im *im, struct wk_call *c)
{
    struct im_owner *o = &im->owners[c->slot];
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    const uint64_t login_no = wk_cursor_u64(&cur);
    const enum im_gather how = wk_cursor_u8(&cur);
    const uint64_t digest = wk_cursor_u64(&cur);

    c->code = cur.bad                                   ? WKIM_EPROTO
              : im_owner_is_over(im, c->slot, login_no) ? WKIM_ENOTLEADER
                                                        : WKIM_OK;
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    /* A comparison ends no login: answers of this leader that it has overtaken still count. */
    const uint64_t void_to = how == IM_GATHER_COMPARE ? login_no >> 32 << 32 : login_no;
    if (void_to > o->asked_no)
        o->asked_no = void_to;
    if (im_level(im) < WK_LEVEL_10) /* A leader of release 0.10 does not know IM_LEASE. */
        (void)im_owner_extend_lease(o, im_lease_now_ms(im, o->shard));
    c->number[0] = how;
    if (how == IM_GATHER_CLOSE)
        serve_close_all(o, im_cutoff_take(&cur, im));
    else if (how == IM_GATHER_LIST)
        im_owner_list(im, c->slot, &c->out);
    else
        c->number[1] = digest == o->digest;
    if (c->out.oom)
        c->code = WKIM_ENOMEM;
    return WK_CALL_DONE;
}

/* ---- single connections ---------------------------------------------------------------------- */

enum wk_call_result im_tell_handle(struct im *im, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    const uint64_t login_no = wk_cursor_u64(&cur), conn = wk_cursor_u64(&cur);
    const enum im_tell what = wk_cursor_u8(&cur);
    const uint32_t delay_ms = wk_cursor_u32(&cur);
    const wkim_slice text = wk_cursor_str(&cur);
    const uint8_t reason = wk_cursor_left(&cur) ? wk_cursor_u8(&cur) : WKIM_REASON_KICK;

    c->code = cur.bad ? WKIM_EPROTO : WKIM_OK;
    if (cur.bad || im_owner_is_over(im, c->slot, login_no))
        return WK_CALL_DONE;
    switch (what) {
    case IM_TELL_KICK:
    case IM_TELL_KICK_SILENT:
        im_owner_kick(im, c->slot, conn, reason, text, delay_ms, what == IM_TELL_KICK_SILENT);
        break;
    case IM_TELL_BAN:
    case IM_TELL_NO_BAN:
        im_owner_ban(im, c->slot, conn, what == IM_TELL_BAN, login_no);
        break;
    case IM_TELL_REFUSE:
        im_owner_refuse(im, c->slot, conn);
        break;
    case IM_TELL_CLOSE:
        im_owner_close(im, c->slot, conn);
        break;
    }
    return WK_CALL_DONE;
}

enum wk_call_result im_report_handle(struct im *im, struct wk_call *c)
{
    c->code = im->opt.on_report ? im->opt.on_report(im->opt.user, &c->out) : WKIM_EUNSUPPORTED;
    return WK_CALL_DONE;
}

enum wk_call_result im_relay_handle(struct im *im, struct wk_call *c)
{
    const int rc = im->opt.on_relay ? im->opt.on_relay(im->opt.user, c) : WKIM_EUNSUPPORTED;

    if (rc == WKIM_OK)
        return WK_CALL_PENDING;
    c->code = rc;
    return WK_CALL_DONE;
}

enum wk_call_result im_live_tell_handle(struct im *im, struct wk_call *c)
{
    struct im_live_watch r;

    c->code = im_live_watch_decode(&r, wk_blob_slice(c->in));
    struct im_conn *conn = c->code == WKIM_OK ? im_owner_find(im, c->slot, r.conn) : NULL;
    c->reason = conn ? im_viewer_set(im, conn, r.channel_id, r.on, c) : WKIM_REASON_KICK;
    return c->reason ? WK_CALL_DONE : WK_CALL_PENDING;
}
