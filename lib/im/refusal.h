/* Refused logins and SENDs: the cause decides which reason the client is told, and every refusal,
 * whoever made it, leaves its line in the log here. */
#ifndef WK_IM_REFUSAL_H
#define WK_IM_REFUSAL_H
#include "im/im.h"

enum im_refusal {
    IM_PERMITTED,
#define IM_REFUSAL(name, reason, text) IM_REFUSED_##name,
#include "im/refusal.def"
#undef IM_REFUSAL
    IM_REFUSALS
};
uint8_t im_refusal_reason(enum im_refusal why); /* IM_PERMITTED: WKIM_REASON_SUCCESS */
/* Into the answer of a call. */
static inline void im_refuse(struct wk_call *c, enum im_refusal why)
{
    c->cause = (uint16_t)why;
    c->reason = im_refusal_reason(why);
}
/* The same for a result of im_authenticate.  Without a verdict the call fails, with a cause that
 * older nodes know: WKIM_EAGAIN means ask again shortly, WKIM_ETIMEOUT that the client should. */
static inline void im_refuse_login(struct wk_call *c, enum im_refusal why)
{
    im_refuse(c, why);
    if (why == IM_REFUSED_JWT_PENDING || why == IM_REFUSED_JWT_PROVIDER) {
        c->code = why == IM_REFUSED_JWT_PENDING ? WKIM_EAGAIN : WKIM_ETIMEOUT;
        c->cause = IM_REFUSED_JWT_KEY;
    }
}

struct im_refused {
    enum im_refusal why;
    int code;                 /* without a cause: why the call failed */
    wkim_slice uid;
    wkim_slice channel_id;    /* as its sender names it */
    wkim_slice client_msg_no;
    int64_t message_id;       /* 0: none was made */
    uint8_t channel_type;
    uint8_t device_flag;      /* of a login */
    uint8_t reason;           /* what the client is told; 0: that of `why` */
};
uint8_t im_refused_reason(const struct im_refused *r);
const char *im_refused_cause(const struct im_refused *r);
/* Any thread.  Refused SENDs are remembered for IM_TRACE, too. */
void im_login_refused(struct im *im, const struct im_refused *r);
void im_send_refused(struct im *im, const struct im_refused *r);
/* The same for a SEND that came back refused or failed. */
void im_send_call_refused(struct im *im, const struct wk_call *c);
struct im_recent_item;
void im_refused_read(struct im_refused *out, uint64_t *no_hash, const struct im_recent_item *it);
/* Appends it as a JSON object. */
void im_refused_json(struct wk_buf *json, const struct im_refused *r, uint64_t wall_ms);
/* As wk_support_refusals describes it.  Any thread */
void im_refusals_of_sender(struct im *im, wkim_slice uid, uint32_t limit, struct wk_buf *json);
#endif
