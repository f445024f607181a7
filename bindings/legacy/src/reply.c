/* Presents today's typed replies as the old numbers, strings and copied structs. */
#include "adapter.h"
#include <string.h>

/* The old enum wkim_number. */
enum {
    MESSAGE_ID,
    MESSAGE_SEQ,
    MORE,
    TOTAL,
    DEVICE_FLAG,
    ONLINE,
    CONN_ID,
    DEVICE_COUNT,
    USER_COUNT,
    NUMBERS
};

#define ROW_NUMBERS 3
struct row {
    wkim_slice text;
    int64_t numbers[ROW_NUMBERS];
};

int wkim_legacy_reply_kind(const legacy_reply *r)
{
    return wkim_reply_kind(r->reply);
}

void *wkim_legacy_reply_user(const legacy_reply *r)
{
    return r->call.user;
}

int wkim_legacy_reply_code(const legacy_reply *r)
{
    return old_code(wkim_reply_code(r->reply));
}

int wkim_legacy_reply_reason(const legacy_reply *r)
{
    return wkim_reply_reason(r->reply);
}

const char *wkim_legacy_reply_text(const legacy_reply *r)
{
    return wkim_reply_error(r->reply);
}

int64_t wkim_legacy_reply_number(const legacy_reply *r, int which)
{
    const wkim_sent *sent = wkim_reply_sent(r->reply);
    const wkim_newest *newest = wkim_reply_newest(r->reply);
    const wkim_deleted *deleted = wkim_reply_deleted(r->reply);
    const wkim_history *history = wkim_reply_history(r->reply);
    const wkim_channel_info *channel = wkim_reply_channel_info(r->reply);
    const wkim_presence *presence = wkim_reply_presence(r->reply);
    const wkim_page *page = wkim_reply_page(r->reply);
    uint64_t numbers[NUMBERS] = { 0 };

    if (sent) {
        numbers[MESSAGE_ID] = (uint64_t)sent->message_id;
        numbers[MESSAGE_SEQ] = sent->message_seq;
    } else if (newest && r->call.kind == CALL_MESSAGE_OWN) {
        numbers[MESSAGE_SEQ] = newest->own_seq;
        numbers[TOTAL] = newest->message_seq;
    } else if (newest) {
        numbers[MESSAGE_SEQ] = newest->message_seq;
    } else if (deleted) {
        numbers[MESSAGE_SEQ] = deleted->through_seq;
        numbers[TOTAL] = deleted->count ? deleted->count : deleted->newest_seq;
    } else if (history) {
        numbers[ONLINE] = history->enforced != 0;
    } else if (channel) {
        numbers[TOTAL] = channel->subscribers;
        numbers[MORE] = channel->flags;
    } else if (presence) {
        numbers[DEVICE_FLAG] = presence->device_flag;
        numbers[ONLINE] = presence->online;
        numbers[CONN_ID] = (uint64_t)presence->conn_id;
        numbers[DEVICE_COUNT] = presence->device_count;
        numbers[USER_COUNT] = presence->user_count;
    } else if (page) {
        numbers[MORE] = page->more != 0;
        numbers[TOTAL] = r->call.kind == CALL_MESSAGE_SYNC ? wkim_reply_count(r->reply) : 0;
    }
    return which >= 0 && which < NUMBERS ? (int64_t)numbers[which] : 0;
}

static struct row limits_row(const char *name, int64_t age_s, int64_t messages, int64_t bytes)
{
    return (struct row){ wkim_str(name),
                         { swap_limit(age_s), swap_limit(messages), swap_limit(bytes) } };
}

static struct row history_row(const wkim_history *h, size_t i)
{
    if (i == 0)
        return limits_row("own", h->own_age_s, h->own_messages, h->own_bytes);
    if (i == 1)
        return limits_row("used", h->used_age_s, h->used_messages, h->used_bytes);
    return (struct row){ wkim_str("history"),
                         { (int64_t)h->first_seq, (int64_t)h->newest_seq, (int64_t)h->removing } };
}

/* Fills in element i of a list and returns the list's length, or 0 if there is no such element. */
static size_t list_row(const wkim_reply *reply, size_t i, struct row *out)
{
    const wkim_member *member = wkim_reply_member(reply, i);
    const wkim_device *device = wkim_reply_device(reply, i);
    const wkim_channel_name *channel = wkim_reply_channel(reply, i);
    const wkim_plugin *plugin = wkim_reply_plugin(reply, i / 2);
    const wkim_slice name = wkim_reply_name(reply, i);

    if (member)
        *out = (struct row){ member->uid,
                             { (int64_t)member->row, (int64_t)member->created_ms,
                               (int64_t)member->updated_ms } };
    else if (device)
        *out = (struct row){ device->uid, { device->device_flag } };
    else if (channel)
        *out = (struct row){ channel->stored_id, { channel->channel_type } };
    else if (plugin)
        *out =
            (struct row){ i % 2 ? plugin->plugin_no : plugin->uid, { (int64_t)plugin->bound_ms } };
    else if (name.p)
        *out = (struct row){ .text = name };
    else
        return 0;
    return wkim_reply_count(reply) * (plugin ? 2 : 1);
}

/* Fills in string i, which exists if the result exceeds i.  For i = 0 the result is their count. */
static size_t get_row(const legacy_reply *r, size_t i, struct row *out)
{
    const wkim_sent *sent = wkim_reply_sent(r->reply);
    const wkim_presence *presence = wkim_reply_presence(r->reply);
    const wkim_history *history = wkim_reply_history(r->reply);
    const wkim_coverage *coverage = wkim_reply_coverage(r->reply);

    if (sent || presence) {
        *out = (struct row){ .text = sent ? sent->client_msg_no : presence->uid };
        return 1;
    }
    if (r->call.kind == CALL_JSON && wkim_reply_code(r->reply) == WKIM_OK) {
        *out = (struct row){ .text = wkim_reply_json(r->reply) };
        return 1;
    }
    if (history) {
        *out = history_row(history, i);
        return 3;
    }
    if (coverage) {
        if (i == 0)
            *out = (struct row){ .text = wkim_reply_page(r->reply)->cursor };
        else
            *out = (struct row){ wkim_str(r->coverage),
                                 { (int64_t)coverage->deleted_since_ms, coverage->reset } };
        return 2;
    }
    return list_row(r->reply, i, out);
}

size_t wkim_legacy_reply_strings(const legacy_reply *r)
{
    struct row row;

    return get_row(r, 0, &row);
}

int wkim_legacy_reply_string(const legacy_reply *r, size_t i, wkim_slice *out)
{
    struct row row = { 0 };

    if (i >= get_row(r, i, &row))
        return WKIM_ENOTFOUND;
    *out = row.text;
    return WKIM_OK;
}

int wkim_legacy_reply_string_number(const legacy_reply *r, size_t i, int which, int64_t *out)
{
    struct row row = { 0 };

    if (which < 0 || which >= ROW_NUMBERS || i >= get_row(r, i, &row))
        return WKIM_ENOTFOUND;
    *out = row.numbers[which];
    return WKIM_OK;
}

static int copy_message(void *out, const wkim_message *message)
{
    if (!message)
        return WKIM_ENOTFOUND;
    memcpy(out, (const char *)message + offsetof(wkim_message, message_id),
           OLD_SIZE(wkim_message, message_id, events));
    return WKIM_OK;
}

size_t wkim_legacy_reply_messages(const legacy_reply *r)
{
    return wkim_reply_message(r->reply, 0) ? wkim_reply_count(r->reply) : 0;
}

int wkim_legacy_reply_message(const legacy_reply *r, size_t i, void *out)
{
    return copy_message(out, wkim_reply_message(r->reply, i));
}

size_t wkim_legacy_reply_conversations(const legacy_reply *r)
{
    if (r->call.kind == CALL_NO_CONVERSATIONS || !wkim_reply_conversation(r->reply, 0))
        return 0;
    return wkim_reply_count(r->reply);
}

int wkim_legacy_reply_conversation(const legacy_reply *r, size_t i, void *out)
{
    if (i >= wkim_legacy_reply_conversations(r))
        return WKIM_ENOTFOUND;
    wkim_conversation conversation = *wkim_reply_conversation(r->reply, i);
    if (r->call.kind == CALL_NO_RECENTS) { /* everything that comes from the newest message */
        conversation.n_recents = conversation.last_msg_seq = conversation.timestamp_ms = 0;
        conversation.last_client_msg_no = (wkim_slice){ 0 };
        conversation.version = conversation.updated_ms / 1000 * 1000000000;
    }
    memcpy(out, (char *)&conversation + offsetof(wkim_conversation, channel_id),
           OLD_SIZE(wkim_conversation, channel_id, active_ms));
    return WKIM_OK;
}

int wkim_legacy_reply_recent(const legacy_reply *r, size_t conversation, size_t i, void *out)
{
    if (r->call.kind == CALL_NO_RECENTS || r->call.kind == CALL_NO_CONVERSATIONS)
        return WKIM_ENOTFOUND;
    return copy_message(out, wkim_reply_recent(r->reply, conversation, i));
}

int wkim_legacy_reply_hook(legacy_reply *r, wkim_hook_request *out)
{
    if (!r || wkim_reply_kind(r->reply) != WKIM_EVENT_HOOK || !out ||
        out->size < offsetof(wkim_hook_request, items))
        return WKIM_EINVAL;
    const wkim_hook_request *request = wkim_reply_hook(r->reply);
    if (!request)
        return WKIM_ENOMEM;
    const size_t size = out->size;
    memcpy(out, request, size < request->size ? size : request->size);
    out->size = size;
    return WKIM_OK;
}
