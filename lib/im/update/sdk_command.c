/* The commands that the mobile SDKs obey: unreadClear with the new count, and conversationDelete.
 * Only the channel's slot knows which applies, so the conversation is listed first. */
#include "im/update/update.h"
#include "im/actor.h"
#include <inttypes.h>
#include <wkim/conversation.h>
#include "im/conversation/conversation.h"
#include "proto/jsonrpc.h"

struct lookup {
    struct wk_call call;
    struct im *im;
    struct wk_row_conversation row; /* when the lookup began; zeros: there was none */
};

static struct wk_row_conversation command_row(struct im_slot *is, wkim_slice uid,
                                              const struct wk_channel_key *key)
{
    struct wk_row_conversation row;

    return im_conv_get(is, uid, key, &row) == WKIM_OK ? row : (struct wk_row_conversation){ 0 };
}

static void command_send(const struct im *im, wkim_slice uid, const struct im_conv_row *listed)
{
    const bool live = listed->state & WKIM_CONVERSATION_LIVE;
    struct wk_buf text = WK_BUF_INIT;

    wk_buf_printf(&text, "{\"type\":99,\"cmd\":\"%s\",\"param\":{\"channel_id\":",
                  live ? "unreadClear" : "conversationDelete");
    wk_json_string(&text, listed->channel_id);
    wk_buf_printf(&text, ",\"channel_type\":%u", listed->type);
    if (live)
        wk_buf_printf(&text, ",\"unread\":%" PRIu64, listed->unread);
    wk_buf_printf(&text, "}}");
    if (!text.oom)
        im->opt.on_hint_command(im->opt.user, uid, wk_buf_slice(&text));
    wk_buf_fini(&text);
}

/* Lookups can overtake each other.  One whose row has changed again leaves it to the later one. */
static void command_listed(struct wk_call *c)
{
    struct lookup *l = WK_CONTAINER(c, struct lookup, call);
    struct im_slot *is = im_slot_of(wk_cluster_slot(l->im->opt.cluster, c->slot));
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in)), out = wk_cursor(wk_buf_slice(&c->out));
    const wkim_slice uid = wk_cursor_str(&in);
    struct im_conv_row listed;

    (void)wk_cursor_str(&out);
    if (is && c->code == WKIM_OK && im_conv_row_take(&listed, &out) &&
        listed.state != WKIM_CONVERSATION_UNRESOLVED) {
        const struct wk_row_conversation now =
            command_row(is, uid, &(struct wk_channel_key){ listed.type, listed.stored_id });
        if (!im_conv_differs(&l->row, &now))
            command_send(l->im, uid, &listed);
    }
    wk_call_fini(c);
    wk_free(l);
}

void im_sdk_command_send(struct im_slot *is, wkim_slice uid, const struct wk_channel_key *key)
{
    struct lookup *l = wk_malloc(sizeof(*l));
    struct wk_buf in = WK_BUF_INIT;

    if (!l)
        return;
    wk_buf_str(&in, uid);
    wk_buf_u32(&in, 1);
    wk_buf_u64(&in, 0);
    im_channel_key_encode(&in, 0, WK_LIT(""));
    wk_buf_varint(&in, 1);
    im_channel_key_encode(&in, key->type, key->id);
    l->im = is->im;
    l->row = command_row(is, uid, key);
    im_ask(is->im, wk_slot_shard(is->slot), &l->call, IM_CONV_LIST_AS, wk_slot_id(is->slot), &in,
           command_listed);
}
