/* The readers of a chat differ in how far back they see, and in whether they want receipts.
 *
 * A page goes only to those who may read the oldest message in it (message/tell.h), so it never has
 * more than their own update cursor would.  If others could see a part of it, an empty page tells
 * them that they have missed one, and they read the cursor.
 *
 * Connections without receipts get no page that has nothing else.  Their next one begins where
 * their last one ended, so that they find no gap. */
#include "im/update/chat_page.h"
#include "base/json_write.h"
#include "im/deliver/deliver.h"
#include "im/message/tell.h"
#include "proto/hints.h"

struct telling {
    struct im_subject about;
    enum wk_audience audience;
    wkim_slice fields;
};

bool im_chat_readers_are_known(struct im_slot *is, const struct wk_channel_key *key)
{
    static const int questions[] = { IM_SOURCE_SUBSCRIBERS, IM_SOURCE_DENY, IM_SOURCE_INFO };
    const struct im_options *o = &is->im->opt;
    const size_t n = o->source.info ? 3 : 2;

    for (size_t i = 0; i < n && im_source_owns(is->im, key->type); i++) {
        if (!o->source.knows(o->user, wk_slot_id(is->slot), questions[i], key->type, key->id))
            return false;
    }
    return true;
}

static void chat_tell_as(struct im_slot *is, const struct telling *t, wkim_slice name,
                         wkim_slice only)
{
    struct wk_buf id = WK_BUF_INIT, data = WK_BUF_INIT;

    wk_target_put(&id, t->audience, t->about.key.type, name);
    wk_buf_printf(&data, "{\"channel_id\":");
    wk_json_string(&data, name);
    wk_buf_printf(&data, ",\"channel_type\":%u", t->about.key.type);
    wk_buf_bytes(&data, t->fields.p, t->fields.n);
    wk_buf_u8(&data, '}');
    const struct wk_event event = { .timestamp = (int64_t)im_wall_ms(is->im),
                                    .id = wk_buf_slice(&id),
                                    .type = WK_LIT(WK_HINTS_CHANGES),
                                    .data = wk_buf_slice(&data) };
    if (!id.oom && !data.oom)
        (void)im_tell_readers(is, &t->about, only, &event);
    wk_buf_fini(&id);
    wk_buf_fini(&data);
}

/* Frees `fields`.  seq: the recipients must be able to read this message; 0: any reader will do. */
static void chat_tell(struct im_slot *is, const struct wk_channel_key *key, uint64_t seq,
                      enum wk_audience audience, struct wk_buf *fields)
{
    const struct telling t = { { .key = *key, .seq = seq }, audience, wk_buf_slice(fields) };
    const wkim_channel_id id = im_key_id(key);

    WK_ASSERT(key->type == WKIM_CHANNEL_PERSON || key->type == WKIM_CHANNEL_GROUP);
    if (!fields->oom && key->type == WKIM_CHANNEL_GROUP)
        chat_tell_as(is, &t, key->id, WK_LIT(""));
    for (uint8_t i = 0; !fields->oom && key->type == WKIM_CHANNEL_PERSON && i < id.n_uids; i++)
        chat_tell_as(is, &t, wkim_channel_id_peer(&id, id.uids[i]), id.uids[i]);
    wk_buf_fini(fields);
}

static void chat_tell_page(struct im_slot *is, const struct wk_channel_key *key,
                           const struct im_page *page, uint64_t seq, enum wk_audience audience)
{
    struct wk_buf fields = WK_BUF_INIT;

    (void)im_page_put_json(&fields, page, SIZE_MAX);
    chat_tell(is, key, seq, audience, &fields);
}

bool im_chat_page_send(struct im_slot *is, const struct wk_channel_key *key,
                       const struct im_page *page, uint64_t messages_from)
{
    const struct im_page_contents has = im_page_contents(page);
    const bool for_all = has.first_seq || has.general;
    const bool same_for_all = for_all && !has.receipts && messages_from == page->from;
    const bool concerns_every_reader = has.receipts || has.general;

    WK_ASSERT(page->with_receipts && messages_from <= page->from);
    chat_tell_page(is, key, page, has.first_seq,
                   same_for_all ? WK_TO_SHOWING : WK_TO_SHOWING_RECEIPTS);
    if (for_all && !same_for_all) {
        struct im_page messages = *page;

        messages.with_receipts = false;
        messages.from = messages_from;
        chat_tell_page(is, key, &messages, has.first_seq, WK_TO_SHOWING_MESSAGES);
    }
    if (has.first_seq && (concerns_every_reader || has.first_seq < has.last_seq)) {
        struct wk_buf fields = WK_BUF_INIT;

        im_page_put_range(&fields, page->revision, page->revision);
        chat_tell(is, key, concerns_every_reader ? 0 : has.last_seq, WK_TO_SHOWING, &fields);
    }
    return for_all;
}

void im_chat_page_send_empty(struct im_slot *is, const struct wk_channel_key *key,
                             struct wk_buf *fields)
{
    chat_tell(is, key, 0, WK_TO_SHOWING, fields);
}
