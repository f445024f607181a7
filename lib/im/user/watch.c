/* IM_LIVE_WATCH: has the nodes of a device's connections join or leave a live channel. */
#include "im/actor.h"
#include "im/live_requests.h"
#include "im/user/user.h"

/* number[1] counts the answers to come. */
static void watch_step(struct wk_call *c)
{
    if (--c->number[1] == 0)
        wk_call_finish(c);
}

static void watch_told(struct wk_call *tell)
{
    struct wk_call *c = tell->mark;

    if (tell->code != WKIM_OK || tell->reason == WKIM_REASON_SYSTEM_ERROR) {
        c->code = WKIM_EBUSY;
    } else if (tell->reason == WKIM_REASON_SUCCESS) {
        c->number[0]++;
    } else if (tell->reason != WKIM_REASON_KICK) { /* else that connection has ended */
        c->code = WKIM_EDENIED;
        c->reason = tell->reason;
    }
    wk_call_free(tell);
    watch_step(c);
}

enum wk_call_result im_live_watch_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_buf conns = WK_BUF_INIT; /* an answer from this node may change the logins */
    struct im_live_watch r;

    c->code = im_live_watch_decode(&r, wk_blob_slice(c->in));
    const struct im_user *u = c->code == WKIM_OK ? im_user_find(is, r.uid) : NULL;
    for (const struct wk_list *n = u ? u->logins.next : NULL; n && n != &u->logins; n = n->next) {
        const struct im_login *l = WK_CONTAINER(n, struct im_login, link);
        if (l->flag == r.device_flag && !l->kicked &&
            (!r.device_id.n || wk_slice_eq(r.device_id, im_login_device(l))))
            wk_buf_u64(&conns, l->conn);
    }
    if (conns.oom || (!conns.n && im_logins_may_be_unlisted(is, 0)))
        c->code = WKIM_EBUSY;
    c->number[0] = 0;
    c->number[1] = 1;
    for (struct wk_cursor at = wk_cursor(wk_buf_slice(&conns)); wk_cursor_left(&at) && !at.bad;) {
        struct wk_buf in = WK_BUF_INIT;

        r.conn = wk_cursor_u64(&at);
        im_live_watch_encode(&in, &r);
        c->number[1]++;
        if (!im_ask_node(is, im_conn_node(r.conn), IM_LIVE_TELL, &in, c, watch_told)) {
            c->code = WKIM_ENOMEM;
            c->number[1]--;
        }
    }
    wk_buf_fini(&conns);
    watch_step(c);
    return WK_CALL_PENDING;
}
