/* /channel/thread/summaries */
#include "http/answer.h"
#include "http/api/coded.h"
#include "http/api/enforce.h"
#include "http/api/epoch.h"
#include "http/decode.h"
#include "http/message_json.h"
#include "http/render.h"
#include "http/route.h"
#include "node/service/threads.h"
#include "proto/thread_id.h"

struct summaries_body {
    wkim_slice login_uid, channel_id;
    struct wk_strs root_message_ids;
    int64_t include_last_reply;
    uint8_t channel_type;
};

#define F(name, kind) WK_FIELD(struct summaries_body, name, kind)
static const struct wk_field summaries_fields[] = {
    F(login_uid, STR),         F(channel_id, STR),         F(channel_type, U8),
    F(root_message_ids, STRS), F(include_last_reply, I64),
};
#undef F
WK_BODY(thread_summaries, "threadSummariesReq", summaries_fields);

static void thread_put_summary(struct wk_jsonbuf *out, const struct wk_req *r,
                               const wkim_message *newest, const wkim_thread *counts)
{
    const struct summaries_body *b = r->state;
    const struct wk_reader reader = { b->login_uid, wk_req_is_version3(r) };
    struct wk_thread_id id = { .root_id = 0 };
    struct wk_thread_name name;

    (void)wk_thread_id_read(&id, newest->channel_type, newest->channel_id);
    wk_jsonbuf_lit_u64(out, "{\"root_message_id\":\"", id.root_id);
    wk_jsonbuf_lit(out, "\",\"thread_channel_id\":");
    wk_jsonbuf_str(
        out, wk_thread_name_for(&name, newest->channel_type, newest->channel_id, b->login_uid));
    wk_jsonbuf_lit_u64(out, ",\"thread_channel_type\":", newest->channel_type);
    wk_jsonbuf_lit_u64(out, ",\"reply_count\":", counts->count);
    wk_jsonbuf_lit_u64(out, ",\"last_reply_seq\":", counts->last_seq);
    if (b->include_last_reply) {
        wk_jsonbuf_lit(out, ",\"last_reply\":");
        wk_message_json_for(out, newest, reader);
    }
    wk_jsonbuf_lit(out, "},");
}

static void thread_render(struct wk_jsonbuf *out, const struct wk_http_call *c,
                          const wkim_reply *reply)
{
    wk_jsonbuf_lit(out, "{\"summaries\":[");
    for (size_t i = 0; i < wkim_reply_count(reply); i++)
        thread_put_summary(out, c->req, wkim_reply_message(reply, i), wkim_reply_thread(reply, i));
    wk_jsonbuf_chop(out, ',');
    wk_jsonbuf_lit(out, "]}");
}

static void thread_on_summaries(struct wk_http_call *c, const wkim_reply *reply)
{
    if (!wk_coded_failed(c, reply))
        wk_render_answer(c, reply, thread_render);
}

/* Returns the number of different ids, or 0 if the list is invalid. */
static size_t thread_read_roots(uint64_t *ids, struct wk_strs texts)
{
    size_t n = 0;

    if (texts.n > WK_THREAD_ROOTS_MAX)
        return 0;
    for (size_t i = 0; i < texts.n; i++) {
        size_t first = 0;

        ids[n] = wk_thread_root_read(texts.p[i]);
        if (!ids[n])
            return 0;
        while (ids[first] != ids[n])
            first++;
        n += first == n;
    }
    return n;
}

void wk_api_thread_summaries(struct wk_req *r)
{
    uint64_t ids[WK_THREAD_ROOTS_MAX];

    if (!wk_epoch_ready(r))
        return;
    struct summaries_body *b = r->state = wk_req_alloc(r, sizeof(*b));

    if (!b) {
        wk_answer_code(r, WKIM_ENOMEM, NULL);
        return;
    }
    if (wk_decode_object(r, &wk_body_thread_summaries, b) != WKIM_OK)
        return;
    const struct wk_thread_roots roots = { .login_uid = b->login_uid,
                                           .channel_id = b->channel_id,
                                           .channel_type = b->channel_type,
                                           .with_last_reply = b->include_last_reply,
                                           .ids = ids,
                                           .n_ids = thread_read_roots(ids, b->root_message_ids) };

    if (!wk_coded_require(r, roots.n_ids,
                          "root_message_ids must have 1 to 200 message ids as decimal strings") ||
        !wk_coded_require(r, b->include_last_reply == roots.with_last_reply,
                          "include_last_reply must be 0 or 1"))
        return;
    wk_coded_call(r, thread_on_summaries,
                  wk_thread_summaries(wk_req_node(r), &roots, wk_req_queue(r), WKIM_TAG(&r->call)));
}
