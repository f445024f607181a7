/* SENDACK and SUBACK.  They may free room for input that was kept, which is read then. */
#include "session/state.h"
#include "base/error.h"

int wk_session_sendack(struct wk_session *s, uint64_t ack, int64_t message_id,
                       uint64_t message_seq, uint8_t reason)
{
    struct wk_ack a;
    if (!wk_acks_take(s, ack, &a))
        return WKIM_EINVAL;
    if (s->state != WK_SESSION_OPEN) {
        wk_free(a.text);
        return WKIM_OK;
    }
    const bool json = s->wire == WK_WIRE_JSON;
    struct wk_packet p = { .type = WK_PACKET_SENDACK,
                           .flags = a.flags,
                           .u.sendack = { .message_id = message_id,
                                          .client_seq = a.client_seq,
                                          .message_seq = message_seq,
                                          .reason = reason } };
    if (!json && s->version < 6 && message_seq > UINT32_MAX) {
        p.u.sendack.message_seq = 0;
        p.u.sendack.reason = WKIM_REASON_SYSTEM_ERROR;
    }
    const wkim_slice text = wk_slice(a.text, a.n);
    if (!json)
        p.u.sendack.client_msg_no = text;
    const int rc = wk_session_queue(s, &p, a.has_id, text);
    wk_free(a.text);
    if (rc) {
        s->state = WK_SESSION_CLOSING;
        return rc;
    }
    wk_session_pump(s);
    return WKIM_OK;
}

void wk_session_suback(struct wk_session *s, uint8_t reason)
{
    if (wk_subs_run(s, reason) == WKIM_OK)
        wk_session_pump(s);
}
