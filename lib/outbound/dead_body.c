#include "outbound/dead_body.h"

#include <stdlib.h>
#include <wkim/types.h>

#include "base/hash.h"
#include "base/json.h"
#include "base/mem.h"
#include "node/notify/push_json.h"
#include "node/notify/reread.h"
#include "proto/id.h"

/* Only in the letter of a command to a subscriber list, which has no channel_id.  Never sent. */
#define STORED_CHANNEL "stored_channel_id"

static json_int_t body_number(const json_t *message, const char *name)
{
    const json_t *v = json_object_get(message, name);

    return json_is_string(v) ? strtoll(json_string_value(v), NULL, 10) : json_integer_value(v);
}

/* A report has an id of its own, since several can be about one message. */
static int64_t body_id(const json_t *message)
{
    const wkim_slice id = wk_json_member(message, "id");

    return id.n ? (int64_t)wk_hash64(id.p, id.n, 0) : body_number(message, "message_id");
}

/* Undoes what hook/body.c does to the sender and the channel, whose id goes into *channel. */
static struct wk_record body_record(const json_t *message, struct wk_buf *channel)
{
    const bool command = body_number(json_object_get(message, "header"), "sync_once");
    const wkim_slice from = wk_json_member(message, "from_uid");
    const wkim_slice to = wk_json_member(message, "channel_id");
    struct wk_record r = { .channel_type = (uint8_t)body_number(message, "channel_type"),
                           .message_id = body_id(message),
                           .message_seq = (uint64_t)body_number(message, "message_seq"),
                           .timestamp_ms = (uint64_t)body_number(message, "timestamp") * 1000,
                           .expire_s = (uint32_t)body_number(message, "expire"),
                           .from_uid = from.n ? from : WK_LIT(WKIM_SYSTEM_UID) };

    if (json_object_get(message, "reporter")) { /* only an erasure withdraws a report */
        r.timestamp_ms = (uint64_t)body_number(message, "reported_ms");
        return r;
    }
    if (to.n)
        wk_channel_id_put(channel, r.channel_type, to, r.from_uid, command);
    r.channel_id = to.n ? wk_buf_slice(channel) : wk_json_member(message, STORED_CHANNEL);
    return r;
}

/* 1: a msg.push has the devices that still qualify; without any, it has left the array. */
static int body_recheck(wkim_node *node, json_t *messages, uint32_t *items)
{
    json_t *message = json_array_get(messages, 0), *devices = json_object_get(message, "devices");
    struct wk_buf channel = WK_BUF_INIT;
    const struct wk_record r = body_record(message, &channel);
    const int rc = channel.oom ? WKIM_ENOMEM : wk_push_recheck(node, &r, devices);

    wk_buf_fini(&channel);
    *items = (uint32_t)json_array_size(devices);
    if (!*items)
        (void)json_array_clear(messages);
    return rc == WKIM_OK ? 1 : rc;
}

static void body_add(struct wk_reread *reread, const json_t *message)
{
    struct wk_buf channel = WK_BUF_INIT;
    const struct wk_record r = body_record(message, &channel);

    if (!channel.oom)
        wk_reread_add(reread, &r, wk_json_member(message, "reporter"));
    wk_buf_fini(&channel);
}

static bool body_set_payload(json_t *message, wkim_slice payload)
{
    struct wk_buf text = WK_BUF_INIT;

    wk_json_base64(&text, payload);
    wk_buf_u8(&text, 0);
    const bool ok =
        !text.oom && !json_object_set_new(message, "payload", json_string((char *)text.p));
    wk_buf_fini(&text);
    return ok;
}

/* 1: the array has changed, 0: not, or an error. */
static int body_update(wkim_node *node, json_t *messages, bool recall_removes)
{
    const size_t n = json_array_size(messages);
    struct wk_reread *reread = wk_reread_new(node, n, true);
    struct wk_blob *payload;

    for (size_t i = 0; reread && i < n; i++)
        body_add(reread, json_array_get(messages, i));
    int rc = reread ? wk_reread_wait(reread) : WKIM_ENOMEM;
    for (size_t i = n; rc >= 0 && i > 0; i--) {
        json_t *message = json_array_get(messages, i - 1);
        const enum wk_copy_state state = wk_reread_state(reread, body_id(message), &payload);

        if (state == WK_COPY_UNKNOWN)
            rc = WKIM_ENOLEADER;
        else if (state == WK_COPY_REMOVED || (recall_removes && state == WK_COPY_RECALLED))
            rc = json_array_remove(messages, i - 1) == 0;
        else if (payload)
            rc = body_set_payload(message, wk_blob_slice(payload)) ? 1 : WKIM_ENOMEM;
    }
    wk_reread_free(reread);
    return rc;
}

/* Asks who of `uids` is told of the letter's messages.  Free *reread also after an error. */
static int body_ask_users(wkim_node *node, enum wk_told_of what, const json_t *messages,
                          const struct wk_buf *uids, struct wk_reread **reread)
{
    struct wk_record records[WK_TOLD_MESSAGES_MAX];
    struct wk_buf channel = WK_BUF_INIT;
    size_t n = 0;

    /* All messages are of one channel, and only the first one's id is used. */
    for (; n < json_array_size(messages) && n < WK_TOLD_MESSAGES_MAX; n++) {
        struct wk_buf unused = WK_BUF_INIT;
        records[n] = body_record(json_array_get(messages, n), n ? &unused : &channel);
        wk_buf_fini(&unused);
    }
    *reread = channel.oom || uids->oom ? NULL : wk_reread_new(node, 1, true);
    if (*reread)
        wk_reread_add_users(*reread, what, records, n, wk_buf_slice(uids));
    wk_buf_fini(&channel);
    return *reread ? wk_reread_wait(*reread) : WKIM_ENOMEM;
}

/* Keeps the messages of which the reminder's user is still told. */
static int body_recheck_reminder(wkim_node *node, json_t *reminder)
{
    json_t *messages = json_object_get(reminder, "messages");
    struct wk_buf uid = WK_BUF_INIT;
    struct wk_reread *reread = NULL;
    struct wk_told_user told;
    struct wk_cursor users;

    wk_buf_str(&uid, wk_json_member(reminder, "uid"));
    int rc = body_ask_users(node, WK_TOLD_OF_REMINDER, messages, &uid, &reread);
    const enum wk_told_state state = rc ? WK_TOLD_UNASKED : wk_reread_users(reread, 0, &users);
    if (state == WK_TOLD_KNOWN) {
        (void)wk_told_next(&told, &users);
        for (size_t i = json_array_size(messages); i > 0; i--) {
            if (i > WK_TOLD_MESSAGES_MAX || !(told.messages >> (i - 1) & 1))
                (void)json_array_remove(messages, i - 1);
        }
        const size_t named = json_array_size(messages);
        (void)json_integer_set(json_object_get(reminder, "unread"),
                               (json_int_t)(told.unread > named ? told.unread : named));
    } else if (state != WK_TOLD_UNASKED) {
        rc = WKIM_ENOLEADER;
    }
    wk_reread_free(reread);
    wk_buf_fini(&uid);
    return rc;
}

/* Replaces the list of a msg.offline by the users who are told. */
static int body_set_recipients(json_t *message, struct wk_cursor users)
{
    json_t *uids = json_array();
    struct wk_told_user told;
    bool ok = json_object_set_new(message, "to_uids", uids) == 0;

    for (struct wk_cursor at = users; ok && wk_told_next(&told, &at);)
        ok = !json_array_append_new(uids, json_stringn((const char *)told.uid.p, told.uid.n));
    return ok ? 1 : WKIM_ENOMEM;
}

/* 1: a msg.offline has lost recipients; without any, it has left the array.  0: it has not. */
static int body_recheck_offline(wkim_node *node, json_t *messages, uint32_t *items)
{
    json_t *message = json_array_get(messages, 0);
    const json_t *named = json_object_get(message, "to_uids");
    struct wk_buf uids = WK_BUF_INIT;
    struct wk_reread *reread = NULL;
    struct wk_told_user told;
    struct wk_cursor users = wk_cursor(WK_LIT(""));
    uint32_t n_told = 0;

    for (size_t i = 0; i < json_array_size(named); i++) {
        const json_t *uid = json_array_get(named, i);
        wk_buf_str(&uids, wk_slice(json_string_value(uid), json_string_length(uid)));
    }
    int rc = body_ask_users(node, WK_TOLD_OF_OFFLINE, messages, &uids, &reread);
    const enum wk_told_state state = rc ? WK_TOLD_UNASKED : wk_reread_users(reread, 0, &users);
    for (struct wk_cursor at = users; wk_told_next(&told, &at);)
        n_told++;
    if (state == WK_TOLD_KNOWN && n_told != json_array_size(named)) {
        *items = n_told;
        rc = n_told ? body_set_recipients(message, users) : json_array_clear(messages) == 0;
    } else if (state != WK_TOLD_KNOWN && state != WK_TOLD_UNASKED) {
        rc = WKIM_ENOLEADER;
    }
    wk_reread_free(reread);
    wk_buf_fini(&uids);
    return rc;
}

/* As body_update, for the items of msg.unread.  A reminder goes with its last message. */
static int body_update_reminders(wkim_node *node, json_t *reminders)
{
    for (size_t i = json_array_size(reminders); i > 0; i--) {
        json_t *reminder = json_array_get(reminders, i - 1);
        json_t *messages = json_object_get(reminder, "messages");
        int rc = body_update(node, messages, true);

        if (rc >= 0 && json_array_size(messages))
            rc = body_recheck_reminder(node, reminder);
        if (rc < 0)
            return rc;
        if (!json_array_size(messages))
            (void)json_array_remove(reminders, i - 1);
    }
    return 1;
}

int wk_dead_get_current(struct wk_dead *d, wkim_node *node, uint64_t id,
                        struct wk_dead_item *letter, char **body)
{
    struct wk_buf text = WK_BUF_INIT;

    *body = NULL;
    int rc = wk_dead_get(d, id, letter, body);
    if (rc != WKIM_OK || strncmp(letter->event, "msg.", 4) != 0)
        return rc;
    json_t *root = wk_json_load(wk_slice(*body, letter->bytes), 0, NULL);
    const bool push = !json_is_array(root); /* msg.offline and msg.push have one message */
    json_t *messages = push ? json_pack("[O]", root) : json_incref(root);
    /* A recalled message is not worth a push, and it has no stream any more. */
    const bool recall_removes = push || strcmp(letter->event, "msg.stream") == 0;

    if (!messages)
        rc = WKIM_ECORRUPT;
    else if (strcmp(letter->event, "msg.unread") == 0)
        rc = body_update_reminders(node, messages);
    else
        rc = body_update(node, messages, recall_removes);
    if (rc >= 0 && letter->target == WKIM_HOOK_PUSH)
        rc = body_recheck(node, messages, &letter->items);
    if (rc >= 0 && json_array_size(json_object_get(json_array_get(messages, 0), "to_uids")) &&
        wk_reread_judges_offline(node)) {
        const int changed = body_recheck_offline(node, messages, &letter->items);
        rc = changed ? changed : rc;
    }
    if (rc >= 0 && json_object_del(root, STORED_CHANNEL) == 0)
        rc = 1;
    if (rc == 1) {
        if (!push || !json_array_size(messages))
            letter->items = (uint32_t)json_array_size(messages);
        if (push && !letter->items)
            (void)json_object_clear(root);
        wk_json_dump(&text, root, 0);
        if (text.oom) {
            wk_buf_fini(&text);
            rc = WKIM_ENOMEM;
        }
    }
    if (rc != 0) {
        wk_free(*body);
        *body = (char *)text.p;
        letter->bytes = text.n;
    }
    json_decref(messages);
    json_decref(root);
    return rc < 0 ? rc : WKIM_OK;
}
