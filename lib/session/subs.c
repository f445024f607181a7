/* SUBs wait in a queue and go to on_sub one at a time, so their answers keep their order. */
#include "session/state.h"
#include "base/cursor.h"
#include "base/error.h"

int wk_subs_run(struct wk_session *s, uint8_t reason)
{
    while (s->subs.n && s->state == WK_SESSION_OPEN) {
        struct wk_cursor c = wk_cursor(wk_buf_slice(&s->subs));
        struct wk_packet p = { .type = WK_PACKET_SUBACK };
        struct wk_suback *ack = &p.u.suback;
        const wkim_slice id = wk_cursor_str(&c);

        ack->sub_no = wk_cursor_str(&c);
        ack->channel_id = wk_cursor_str(&c);
        ack->channel_type = wk_cursor_u8(&c);
        ack->action = wk_cursor_u8(&c);
        ack->reason = reason ? reason : s->ev->on_sub(s->user, ack);
        if (!ack->reason)
            return WKIM_OK;
        const int rc = wk_session_queue(s, &p, true, id);
        if (rc != WKIM_OK)
            return wk_session_die(s, rc, wkim_strerror(rc));
        wk_buf_consume(&s->subs, s->subs.n - wk_cursor_left(&c));
        reason = 0;
    }
    wk_buf_fini(&s->subs);
    return WKIM_OK;
}

int wk_session_sub(struct wk_session *s, const struct wk_sub *sub, wkim_slice id)
{
    const bool waits = s->subs.n;

    wk_buf_str(&s->subs, id);
    wk_buf_str(&s->subs, sub->sub_no);
    wk_buf_str(&s->subs, sub->channel_id);
    wk_buf_u8(&s->subs, sub->channel_type);
    wk_buf_u8(&s->subs, sub->action);
    if (s->subs.oom)
        return wk_session_die(s, WKIM_ENOMEM, "out of memory");
    return waits ? WKIM_OK : wk_subs_run(s, 0);
}
