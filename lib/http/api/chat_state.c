/* To open a chat, a client needs its conversation, an update cursor, its receipts and a page.  Each
 * request pays for HTTP, a proxy and a token check, so one request can ask for all of them.
 *
 * The parts are read one after the other, and before the page.  So the cursor is never newer than
 * the receipts or the page, and no change can fall between them.
 *
 * A part that cannot be read is left out, and the route that has it alone says why.  The route's
 * own work decides about access: if that is refused, no part is shown. */
#include "http/api/chat_state.h"

#include <wkim/access.h>
#include <wkim/conversation.h>
#include <wkim/update.h>

#include "http/answer.h"
#include "http/reply_json.h"
#include "http/text.h"

static const char *const names[] = {
    [WK_STATE_CONVERSATION] = "conversation",
    [WK_STATE_CURSOR] = "update_cursor",
    [WK_STATE_READS] = "reads",
    [WK_STATE_MAY_SEND] = "may_send",
};

void wk_chat_state_choose(struct wk_chat_state *s, const struct wk_strs *words, size_t offered)
{
    for (size_t i = 0; i < words->n; i++) {
        for (size_t part = 0; part < WK_STATE_PARTS; part++) {
            if (part < offered && wk_text_equal(words->p[i], names[part]))
                s->missing |= 1U << part;
        }
    }
    s->asked = s->missing != 0;
}

static int state_ask(struct wk_chat_state *s, size_t part)
{
    wkim_node *node = wk_req_node(s->call.req);
    wkim_queue *queue = wk_req_queue(s->call.req);
    const uint64_t tag = WKIM_TAG(&s->call);

    if (part == WK_STATE_MAY_SEND)
        return wkim_access_check(node, s->chat.uid, s->chat.channel_id, s->chat.channel_type,
                                 WKIM_ACTION_SEND, queue, tag);
    if (part == WK_STATE_READS)
        return wkim_receipts_get(node, s->chat.uid, s->chat.channel_id, s->chat.channel_type, queue,
                                 tag);
    if (part == WK_STATE_CURSOR) {
        /* A first cursor comes without messages, so it need not ask what the user has cleared. */
        const wkim_updates_query query = { .size = sizeof(query),
                                           .login_uid = s->chat.uid,
                                           .channel_id = s->chat.channel_id,
                                           .channel_type = s->chat.channel_type,
                                           .enforce = WKIM_ENFORCE_OFF };

        return wkim_updates_sync(node, &query, queue, tag);
    }
    const wkim_channel_pos chat = { .channel_id = s->chat.channel_id,
                                    .channel_type = s->chat.channel_type };
    const wkim_conversation_page page = { .size = sizeof(page),
                                          .uid = s->chat.uid,
                                          .channels = &chat,
                                          .n_channels = 1,
                                          .enforce = s->chat.enforce ? 1 : WKIM_ENFORCE_OFF };

    return wkim_conversation_list(node, &page, queue, tag);
}

static void state_put_conversation(struct wk_jsonbuf *b, const struct wk_req *r,
                                   const wkim_reply *reply)
{
    const wkim_conversation *c = wkim_reply_conversation(reply, 0);

    if (!c || c->state != WKIM_CONVERSATION_LIVE)
        return;
    const wkim_message *last = wkim_reply_recent(reply, 0, 0);
    const uint64_t mention = wkim_reply_conversation_mention(reply, 0)->message_seq;

    wk_jsonbuf_lit_u64(b, "\"conversation\":{\"read_seq\":", c->readed_to_msg_seq);
    wk_jsonbuf_member_u64(b, "deleted_to_seq", c->deleted_to_seq);
    wk_jsonbuf_member_u64(b, "last_msg_seq", last ? last->message_seq : 0);
    wk_jsonbuf_lit(b, ",\"unread\":");
    wk_jsonbuf_i64(b, c->unread);
    if (mention && wk_req_options(r)->shows_mentions)
        wk_jsonbuf_member_u64(b, "mention_seq", mention);
    wk_jsonbuf_lit(b, "},");
}

static void state_put_part(struct wk_chat_state *s, size_t part, const wkim_reply *reply)
{
    struct wk_jsonbuf *b = &s->members;

    if (part == WK_STATE_CONVERSATION) {
        state_put_conversation(b, s->call.req, reply);
        return;
    }
    if (part == WK_STATE_CURSOR) {
        wk_jsonbuf_lit(b, "\"update_cursor\":");
        wk_jsonbuf_str(b, wkim_reply_updates(reply)->cursor);
    } else if (part == WK_STATE_MAY_SEND) {
        wk_jsonbuf_lit(b, wkim_reply_access(reply) ? "\"may_send\":true" : "\"may_send\":false");
    } else {
        wk_reply_json_reads(b, wkim_reply_updates(reply));
    }
    wk_jsonbuf_char(b, ',');
}

static void state_on_part(struct wk_http_call *c, const wkim_reply *reply);

static void state_next(struct wk_chat_state *s)
{
    for (size_t part = 0; part < WK_STATE_PARTS; part++) {
        if (!(s->missing & 1U << part))
            continue;
        s->missing &= ~(1U << part);
        s->call.index = part;
        if (wk_req_try(&s->call, state_on_part, state_ask(s, part)) == WKIM_OK)
            return;
    }
    if (s->members.failed)
        wk_answer_code(s->call.req, WKIM_ENOMEM, NULL);
    else
        s->then(s->call.req);
}

static void state_on_part(struct wk_http_call *c, const wkim_reply *reply)
{
    struct wk_chat_state *s = (struct wk_chat_state *)c;
    const int code = wkim_reply_code(reply);

    if (code == WKIM_OK || (code == WKIM_EDENIED && c->index == WK_STATE_MAY_SEND))
        state_put_part(s, c->index, reply);
    state_next(s);
}

void wk_chat_state_read(struct wk_req *r, struct wk_chat_state *s, const struct wk_chat *chat,
                        void (*then)(struct wk_req *r))
{
    /* Visitors may read the pages of a room, but have no right to the rest. */
    if (chat->channel_type == WKIM_CHANNEL_LIVE)
        s->missing = 0;
    s->call.req = r;
    s->chat = *chat;
    s->then = then;
    state_next(s);
}

void wk_chat_state_put(struct wk_jsonbuf *b, const struct wk_chat_state *s)
{
    if (!s->asked)
        return;
    wk_jsonbuf_lit(b, ",\"state\":{");
    if (s->members.n)
        wk_jsonbuf_raw(b, s->members.p, s->members.n - 1); /* without the last comma */
    wk_jsonbuf_char(b, '}');
}

void wk_chat_state_fini(struct wk_chat_state *s)
{
    wk_jsonbuf_fini(&s->members);
}
