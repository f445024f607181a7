#include "im/refusal.h"
#include <stdio.h>
#include "im/internal.h"
#include "proto/codec.h"
#include "proto/jsonrpc.h"

#define TEXT_MAX 512u /* of a uid or channel id that is remembered */

static const struct {
    uint8_t reason;
    const char *text;
} refusals[] = {
    [IM_PERMITTED] = { WKIM_REASON_SUCCESS, "" },
#define IM_REFUSAL(name, why, words) [IM_REFUSED_##name] = { WKIM_REASON_##why, words },
#include "im/refusal.def"
#undef IM_REFUSAL
};

uint8_t im_refusal_reason(enum im_refusal why)
{
    return refusals[why].reason;
}

uint8_t im_refused_reason(const struct im_refused *r)
{
    if (r->reason)
        return r->reason;
    return r->why ? refusals[r->why].reason : WKIM_REASON_SYSTEM_ERROR;
}

const char *im_refused_cause(const struct im_refused *r)
{
    return r->why ? refusals[r->why].text : wkim_strerror(r->code);
}

/* reason=4 name=ReasonInBlacklist cause="..." */
static const char *refusal_put_why(char *out, size_t cap, const struct im_refused *r)
{
    const uint8_t reason = im_refused_reason(r);

    snprintf(out, cap, "reason=%u name=%s cause=\"%s\"", reason, wk_reason_name(reason),
             im_refused_cause(r));
    return out;
}

void im_login_refused(struct im *im, const struct im_refused *r)
{
    char uid[160], why[320];

    if (!wk_log_wants(im->opt.log, WK_LOG_DEBUG))
        return;
    wk_log(im->opt.log, WK_LOG_DEBUG, "im", "login_refused", "uid=%s device_flag=%u %s",
           wk_log_quote(uid, sizeof(uid), r->uid.p, r->uid.n), r->device_flag,
           refusal_put_why(why, sizeof(why), r));
}

static wkim_slice refusal_at_most(wkim_slice s, size_t n)
{
    return wk_slice(s.p, s.n < n ? s.n : n);
}

/* id, hash of the client_msg_no, cause with reason, type and lengths, code, uid, channel id */
static void refusal_remember(struct im *im, const struct im_refused *r)
{
    const wkim_slice uid = refusal_at_most(r->uid, TEXT_MAX),
                     id = refusal_at_most(r->channel_id, TEXT_MAX);
    uint64_t item[IM_RECENT_WORDS_MAX];

    if (!im->refused.words)
        return;
    item[1] = (uint64_t)r->message_id;
    item[2] = im_recent_no(r->client_msg_no);
    item[3] = (uint64_t)id.n << 40 | (uint64_t)uid.n << 24 | (uint64_t)r->channel_type << 16 |
              (uint64_t)r->reason << 56 | (uint64_t)r->why;
    item[4] = (uint64_t)(int64_t)r->code;
    uint32_t n = im_recent_text(item, 5, uid);
    n = im_recent_text(item, n, id);
    item[0] = im_recent_head(IM_RECENT_REFUSED, n, im_wall_ms(im));
    pthread_mutex_lock(&im->refused_lock);
    im_recent_put(&im->refused, item, n);
    pthread_mutex_unlock(&im->refused_lock);
}

void im_refused_read(struct im_refused *out, uint64_t *no_hash, const struct im_recent_item *it)
{
    const size_t uid_n = it->more[1] >> 24 & 0xffff, id_n = it->more[1] >> 40 & 0xffff;
    const uint64_t *text = it->more + 3;

    *no_hash = it->more[0];
    *out = (struct im_refused){ .why = it->more[1] & 0xffff,
                                .reason = (uint8_t)(it->more[1] >> 56),
                                .code = (int)(int64_t)it->more[2],
                                .message_id = it->message_id,
                                .channel_type = (uint8_t)(it->more[1] >> 16),
                                .uid = wk_slice(text, uid_n),
                                .channel_id = wk_slice(text + (uid_n + 7) / 8, id_n) };
}

void im_refused_json(struct wk_buf *json, const struct im_refused *r, uint64_t wall_ms)
{
    const uint8_t reason = im_refused_reason(r);

    wk_buf_printf(json, "{\"at_ms\":%llu,\"message_id\":%lld,\"uid\":", (unsigned long long)wall_ms,
                  (long long)r->message_id);
    wk_json_string(json, r->uid);
    wk_buf_printf(json, ",\"channel_id\":");
    wk_json_string(json, r->channel_id);
    wk_buf_printf(json, ",\"channel_type\":%u,\"reason\":%u,\"reason_name\":\"%s\"",
                  r->channel_type, reason, wk_reason_name(reason));
    wk_buf_printf(json, ",\"cause\":");
    wk_json_string(json, wk_str(im_refused_cause(r)));
    wk_buf_u8(json, '}');
}

struct of_sender {
    wkim_slice uid;
    struct wk_buf rows; /* repeated str, each a JSON object */
    struct wk_buf row;
    uint32_t total;
};

static void refusal_take_of_sender(void *arg, const struct im_recent_item *it)
{
    struct of_sender *s = arg;
    struct im_refused r;
    uint64_t no_hash;

    im_refused_read(&r, &no_hash, it);
    if (!wk_slice_eq(r.uid, s->uid))
        return;
    wk_buf_clear(&s->row);
    im_refused_json(&s->row, &r, it->wall_ms);
    s->row.n -= !s->row.oom; /* The object gets one more member. */
    wk_buf_printf(&s->row, ",\"client_msg_no_hash\":%lld}", (long long)no_hash);
    wk_buf_str(&s->rows, wk_buf_slice(&s->row));
    s->rows.oom |= s->row.oom;
    s->total++;
}

void im_refusals_of_sender(struct im *im, wkim_slice uid, uint32_t limit, struct wk_buf *json)
{
    struct of_sender s = { .uid = refusal_at_most(uid, TEXT_MAX) };
    const uint64_t since_ms = im_recent_each(&im->refused, refusal_take_of_sender, &s);
    struct wk_cursor rows = wk_cursor(wk_buf_slice(&s.rows));

    wk_buf_printf(json, "{\"total\":%u,\"known_since_ms\":%llu,\"items\":[", s.total,
                  (unsigned long long)since_ms);
    for (uint32_t left = s.total; left; left--) {
        const wkim_slice row = wk_cursor_str(&rows);

        if (left > limit)
            continue;
        wk_buf_bytes(json, row.p, row.n);
        if (left > 1)
            wk_buf_u8(json, ',');
    }
    wk_buf_printf(json, "]}");
    json->oom |= s.rows.oom;
    wk_buf_fini(&s.rows);
    wk_buf_fini(&s.row);
}

void im_send_refused(struct im *im, const struct im_refused *r)
{
    char uid[160], channel[160], no[160], why[320];

    refusal_remember(im, r);
    if (!wk_log_wants(im->opt.log, WK_LOG_DEBUG))
        return;
    wk_log(im->opt.log, WK_LOG_DEBUG, "im", "send_refused",
           "uid=%s channel=%s type=%u %s message_id=%lld client_msg_no=%s",
           wk_log_quote(uid, sizeof(uid), r->uid.p, r->uid.n),
           wk_log_quote(channel, sizeof(channel), r->channel_id.p, r->channel_id.n),
           r->channel_type, refusal_put_why(why, sizeof(why), r), (long long)r->message_id,
           wk_log_quote(no, sizeof(no), r->client_msg_no.p, r->client_msg_no.n));
}

void im_send_call_refused(struct im *im, const struct wk_call *c)
{
    struct im_refused r = { .why = c->cause,
                            .code = c->code,
                            .reason = (uint8_t)(c->cause ? c->reason : 0) };
    struct im_send_head h;
    struct wk_record m;
    wkim_channel_id id;

    if (im_send_decode(&h, wk_blob_slice(c->in)) == WKIM_OK &&
        wk_record_decode(&m, h.record) == WKIM_OK) {
        wkim_channel_id_read(&id, m.channel_type, m.channel_id);
        const wkim_slice peer = wkim_channel_id_peer(&id, m.from_uid);
        r.uid = m.from_uid;
        r.channel_id = peer.n ? peer : id.base;
        r.channel_type = m.channel_type;
        r.client_msg_no = m.client_msg_no;
        r.message_id = m.message_id;
    }
    im_send_refused(im, &r);
}
