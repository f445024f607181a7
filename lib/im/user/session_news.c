/* Writes an item of user.session.status. */
#include "im/user/session_news.h"

#include "im/device_rows.h"
#include "im/owner/owner.h"
#include "proto/jsonrpc.h"

static const char *const close_names[IM_CLOSES] = {
    [IM_CLOSE_LOST] = "node_lost",
    [IM_CLOSE_PEER] = "peer_closed",
    [IM_CLOSE_KICKED] = "kicked",
    [IM_CLOSE_REPLACED] = "replaced",
    [IM_CLOSE_IDLE] = "idle_timeout",
    [IM_CLOSE_EXPIRED] = "token_expired",
    [IM_CLOSE_PROTOCOL] = "protocol_error",
    [IM_CLOSE_POLICY] = "policy_violation",
    [IM_CLOSE_OVERFLOW] = "outbound_overflow",
    [IM_CLOSE_RESYNC] = "resync",
    [IM_CLOSE_STOP] = "server_stop",
    [IM_CLOSE_ERROR] = "server_error",
};

static void news_put_number(struct wk_buf *out, const char *before, uint64_t value)
{
    wk_buf_lit(out, before);
    wk_buf_decimal(out, value);
}

static void news_put_close(struct wk_buf *out, const struct im_session_news *news)
{
    struct im_farewell farewell;

    wk_buf_printf(out, ",\"close_reason\":\"%s\"",
                  close_names[news->close < IM_CLOSES ? news->close : IM_CLOSE_LOST]);
    if (im_farewell_decode(&farewell, news->farewell) != WKIM_OK)
        return;
    news_put_number(out, ",\"reason_code\":", farewell.code);
    if (!farewell.text.n)
        return;
    wk_buf_lit(out, ",\"reason\":");
    wk_json_string(out, farewell.text);
}

void im_session_json(struct wk_buf *out, const struct im_status_entry *e)
{
    wk_buf_lit(out, "{\"uid\":");
    wk_json_string(out, e->uid);
    news_put_number(out, ",\"device_flag\":", e->flag);
    wk_buf_lit(out, ",\"device_id\":");
    wk_json_string(out, e->news.device_id);
    news_put_number(out, ",\"session_id\":", e->conn);
    news_put_number(out, ",\"node_id\":", e->node);
    wk_buf_lit(out, e->online ? ",\"online\":true" : ",\"online\":false");
    news_put_number(out, ",\"device_online_count\":", e->device_count);
    news_put_number(out, ",\"total_online_count\":", e->user_count);
    if (!e->online)
        news_put_close(out, &e->news);
    news_put_number(out, ",\"timestamp_ms\":", e->now_ms);
    wk_buf_u8(out, '}');
}
