#include "node/send/message_call.h"
#include "node/files/file_ids.h"
#include <stdio.h>
#include "base/hash.h"
#include "base/hex.h"
#include "base/level.h"
#include "base/limits.h"
#include "base/map.h"
#include "config/compat.h"
#include "crypto/crypto.h"
#include "node/peers/clock.h"
#include "node/node.h"
#include "node/peers/level.h"
#include "node/send/send_rules.h"
#include "node/service/threads.h"
#include "proto/routing.h"
#include "proto/thread_id.h"

static int message_make_msg_no(const struct wkim_node *n, char out[34])
{
    uint8_t b[16];

    if (wk_clock_random(n->clock, b, sizeof(b)) != WKIM_OK)
        return WKIM_EIO;
    wk_hex_lower(out, b, sizeof(b));
    out[32] = '0'; /* version 2's form: 32 hex digits and a node digit */
    out[33] = 0;
    return WKIM_OK;
}

int64_t wk_message_next_id(struct wkim_node *n)
{
    pthread_mutex_lock(&n->api_lock);
    const bool settled = n->time.clocks && wk_clocks_is_settled(n->time.clocks);
    struct wk_snowflake *ids = settled ? &n->api_ids : &n->early_ids;
    int64_t id = wk_node_clock_id(n, ids, wk_clock_wall_ms(n->clock));
    pthread_mutex_unlock(&n->api_lock);
    return id;
}

/* The name that version 2 gives a list is a hash for which anybody can find a second list, whose
 * receivers would then sync the commands of the first.  So only its dialect uses that name. */
static bool message_list_is_plain(const struct wkim_node *n, const wkim_send *s)
{
    if (!wk_preset(n->cfg, WK_PRESET_WUKONGIM2))
        return false;
    for (size_t i = 0; i < s->n_subscribers; i++) {
        const wkim_slice uid = s->subscribers[i];
        if (im_is_visitor(n->im, uid) || (uid.n && memchr(uid.p, ',', uid.n)))
            return false;
    }
    return true;
}

/* The stored channel for a list of receivers.  Commands for online users share one channel, others
 * get one per list. */
void wk_message_list_channel(struct wkim_node *n, const wkim_send *s, struct wk_buf *sid)
{
    struct wk_buf joined = WK_BUF_INIT;
    uint8_t digest[32];
    char name[33] = "";

    if (s->flags & WKIM_FLAG_NO_PERSIST) {
        wk_buf_bytes(sid, n->online_cmd, strlen(n->online_cmd));
        return;
    }
    const bool plain = message_list_is_plain(n, s);
    for (size_t i = 0; i < s->n_subscribers; i++) {
        if (!plain)
            wk_buf_varint(&joined, s->subscribers[i].n);
        else if (i)
            wk_buf_u8(&joined, ',');
        wk_buf_bytes(&joined, s->subscribers[i].p, s->subscribers[i].n);
    }
    const wkim_slice list = wk_buf_slice(&joined);
    if (plain) {
        snprintf(name, sizeof(name), "%llu", (unsigned long long)wk_fnv1a64(list));
    } else {
        wk_hmac_sha256(digest, WK_LIT("subscribers"), &list, 1);
        wk_hex_lower(name, digest, sizeof(name) / 2);
    }
    wk_channel_id_put(sid, WKIM_CHANNEL_TEMP, wk_str(name), wk_slice(NULL, 0), true);
    if (joined.oom)
        sid->oom = true;
    wk_buf_fini(&joined);
}

/* Every receiver of the list once, so that nobody gets the message twice. */
static int message_put_receivers(const wkim_send *s, struct wk_buf *out)
{
    struct wk_map seen;
    uint64_t seed;

    if (wk_random_bytes(&seed, sizeof(seed)) != WKIM_OK)
        return WKIM_EIO;
    struct wk_map_entry *v = wk_calloc(s->n_subscribers, sizeof(*v));
    int rc = v ? WKIM_OK : WKIM_ENOMEM;
    wk_map_init(&seen, seed);
    for (size_t i = 0; rc == WKIM_OK && i < s->n_subscribers; i++) {
        if (wk_map_get(&seen, s->subscribers[i]))
            continue;
        rc = wk_map_put(&seen, &v[i], s->subscribers[i]);
        wk_buf_str(out, s->subscribers[i]);
    }
    wk_map_fini(&seen);
    wk_free(v);
    return rc;
}

/* In a person channel the sender is a part of the id, so it must be a valid uid; elsewhere it may
 * be any text. */
static bool message_may_speak(const wkim_send *s)
{
    struct wk_thread_id thread;
    const bool is_thread = wk_thread_id_read(&thread, s->channel_type, s->channel_id);
    const uint8_t type = is_thread ? thread.parent_type : s->channel_type;

    return (type != WKIM_CHANNEL_PERSON && type != WKIM_CHANNEL_AGENT) ||
           wk_slice_blank(s->from_uid) || wkim_uid_check(s->from_uid) == WKIM_ID_FINE;
}

static int message_check_names(const struct wkim_node *n, const wkim_send *s)
{
    const bool is_pair = n->set.version3 && wk_names_agent_pair(s->channel_type, s->channel_id);
    const int name = is_pair ? WKIM_ID_FINE : wkim_channel_name_check(s->channel_id);

    if (name == WKIM_ID_LONG)
        return wk_api_check_bytes("channel_id", s->channel_id.n, WK_CHANNEL_ID_BYTES_MAX);
    if (name != WKIM_ID_FINE)
        return wk_refuse(WKIM_EINVAL,
                         "channel_id is no name that clients may use (wkim_channel_name_check)");
    return message_may_speak(s)
               ? WKIM_OK
               : wk_refuse(WKIM_EINVAL,
                           "from_uid is no name that a user may have (wkim_uid_check)");
}

int wk_message_check_enforced(const wkim_send *s)
{
    if (!s->enforce)
        return WKIM_OK;
    if (s->n_subscribers)
        return wk_refuse(WKIM_EINVAL, "enforce needs channel_id: users cannot send to subscribers");
    if (wk_slice_blank(s->from_uid) || wkim_uid_check(s->from_uid) != WKIM_ID_FINE ||
        !wk_name_is_unambiguous(s->from_uid) || wk_slice_eq(s->from_uid, WK_LIT(WKIM_SYSTEM_UID)))
        return wk_refuse(WKIM_EINVAL, "enforce needs a from_uid with which a user could log in");
    return WKIM_OK;
}

int wk_thread_check_send(wkim_node *n, const wkim_send *s)
{
    struct wk_thread_id thread;

    if (!wk_thread_id_read(&thread, s->channel_type, s->channel_id))
        return WKIM_OK;
    if (s->flags & WKIM_FLAG_SYNC_ONCE)
        return wk_refuse(WKIM_EINVAL, "a thread takes no commands: leave out sync_once");
    if (wk_thread_is_of_others(&thread, s->from_uid))
        return wk_refuse(WKIM_EINVAL, "from_uid takes no part in the direct chat of this thread");
    return wk_thread_check_level(n, s->channel_type, s->channel_id);
}

static int message_check_send(const wkim_send *s, struct wkim_node *n)
{
    bool list = s->n_subscribers != 0;

    if (list == (s->channel_id.n != 0))
        return wk_refuse(WKIM_EINVAL, "a message needs either channel_id or subscribers");
    if (list && !(s->flags & WKIM_FLAG_SYNC_ONCE))
        return wk_refuse(WKIM_EINVAL, "subscribers: only commands (WKIM_FLAG_SYNC_ONCE) have them");
    if (s->n_file_ids && s->flags & (WKIM_FLAG_SYNC_ONCE | WKIM_FLAG_NO_PERSIST))
        return wk_refuse(WKIM_EINVAL, "file_ids: commands and unstored messages carry none");
    if (s->message_id < 0)
        return wk_refuse(WKIM_EINVAL, "message_id is %lld, not one of wkim_message_id_make",
                         (long long)s->message_id);
    const struct {
        const char *name;
        size_t n, max;
    } texts[] = { { "channel_id", s->channel_id.n, WK_ID_BYTES_MAX },
                  { "from_uid", s->from_uid.n, WK_UID_BYTES_MAX },
                  { "client_msg_no", s->client_msg_no.n, WK_ID_BYTES_MAX },
                  { "topic", s->topic.n, WK_ID_BYTES_MAX },
                  { "device_id", s->device_id.n, WK_ID_BYTES_MAX },
                  { "payload", s->payload.n, n->set.payload_max } };
    int rc = WKIM_OK;
    for (size_t i = 0; rc == WKIM_OK && i < sizeof(texts) / sizeof(texts[0]); i++)
        rc = wk_api_check_bytes(texts[i].name, texts[i].n, texts[i].max);
    if (rc == WKIM_OK)
        rc = wk_api_check_uids("subscribers", s->subscribers, s->n_subscribers);
    if (rc == WKIM_OK)
        rc = wk_message_check_enforced(s);
    if (rc == WKIM_OK)
        rc = wk_thread_check_send(n, s);
    return rc == WKIM_OK && !list ? message_check_names(n, s) : rc;
}

static void message_stored_channel(struct wkim_node *n, const wkim_send *s, wkim_slice from,
                                   struct wk_buf *sid, uint8_t *type)
{
    *type = s->channel_type;
    if (s->n_subscribers) {
        *type = WKIM_CHANNEL_TEMP;
        wk_message_list_channel(n, s, sid);
        return;
    }
    bool online =
        s->channel_type == WKIM_CHANNEL_TEMP || wk_slice_eq(s->channel_id, wk_str(n->online_cmd));
    wk_channel_id_put(sid, s->channel_type, s->channel_id, from,
                      (s->flags & WKIM_FLAG_SYNC_ONCE) && !online);
}

/* The limit depends on the other texts and on encryption, so it is searched for. */
static int message_check_frame(const struct wkim_node *n, const struct wk_record *r,
                               wkim_slice channel)
{
    if (wk_node_recv_fits(n, r, channel))
        return WKIM_OK;
    struct wk_record cut = *r;
    size_t fits = 0, too_big = r->payload.n;
    while (too_big - fits > 1) {
        cut.payload.n = fits + (too_big - fits) / 2;
        if (wk_node_recv_fits(n, &cut, channel))
            fits = cut.payload.n;
        else
            too_big = cut.payload.n;
    }
    return wk_refuse(WKIM_ETOOBIG,
                     "payload has %zu bytes, at most %zu fit into a frame for its receivers",
                     r->payload.n, fits);
}

/* Whether it counts as unread and is pushed, although its sender has not asked for that. */
static bool message_is_news(const struct wkim_node *n, wkim_slice from, uint8_t flags)
{
    return !(flags & (WKIM_FLAG_QUIET | WKIM_FLAG_NO_PERSIST | WKIM_FLAG_SYNC_ONCE)) &&
           !n->set.quiet_sends && !wk_slice_eq(from, WK_LIT(WKIM_SYSTEM_UID));
}

/* Whether the back-end writes in the name of a user, who has then not read the chat. */
static bool message_is_notice(const struct wkim_node *n, wkim_slice from, bool enforced)
{
    return !enforced && !n->set.backend_sends_read && !wk_slice_eq(from, WK_LIT(WKIM_SYSTEM_UID));
}

static int message_put_routing(const struct wkim_node *n, const wkim_send *s, struct wk_buf *out)
{
    if (s->n_subscribers || !wk_routing_fits_channel(s->channel_type, s->channel_id, s->flags))
        return wk_refuse(WKIM_EINVAL, "agent_routing is only for the messages of an agent group, "
                                      "and not for commands");
    const char *problem = wk_routing_read_text(out, s->routing);

    if (problem)
        return wk_refuse(WKIM_EINVAL, "agent_routing: %s", problem);
    return out->oom ? WKIM_ENOMEM : wk_api_require_level(n, WK_LEVEL_10, "agent_routing");
}

int wk_message_call(struct wk_api_call **out, struct wkim_node *n, wkim_send s, wkim_queue *q,
                    uint64_t tag)
{
    struct wk_buf in = WK_BUF_INIT, sid = WK_BUF_INIT, uids = WK_BUF_INIT, text = WK_BUF_INIT;
    struct wk_buf files = WK_BUF_INIT, routing = WK_BUF_INIT;
    char no[34];

    int rc = message_check_send(&s, n);
    if (rc == WKIM_OK && s.client_msg_no.n == 0) {
        rc = message_make_msg_no(n, no);
        s.client_msg_no = wk_slice(no, 33);
    }
    if (rc != WKIM_OK)
        return rc;
    wkim_slice from = wk_slice_blank(s.from_uid) ? WK_LIT(WKIM_SYSTEM_UID) : s.from_uid;
    uint8_t type;
    message_stored_channel(n, &s, from, &sid, &type);
    if (s.n_subscribers)
        rc = message_put_receivers(&s, &uids);
    if (rc == WKIM_OK && s.n_file_ids)
        rc = wk_file_ids_put(&files, &(struct wk_channel_key){ type, wk_buf_slice(&sid) },
                             s.file_ids, s.n_file_ids);
    if (rc == WKIM_OK && s.routing.n)
        rc = message_put_routing(n, &s, &routing);
    if (message_is_news(n, from, s.flags))
        s.flags |= WKIM_FLAG_RED_DOT;
    if (message_is_notice(n, from, s.enforce))
        s.flags |= WKIM_FLAG_KEEP_UNREAD;
    struct wk_record r = { .flags = s.flags & (WKIM_FLAG_NO_PERSIST | WKIM_FLAG_RED_DOT |
                                               WKIM_FLAG_SYNC_ONCE),
                           .setting = s.setting,
                           .channel_type = type,
                           .message_id = s.message_id ? s.message_id : wk_message_next_id(n),
                           .expire_s = s.expire_s,
                           .client_seq = s.enforce != 0, /* marks a user's message, as for push */
                           .channel_id = wk_buf_slice(&sid),
                           .from_uid = from,
                           .client_msg_no = s.client_msg_no,
                           .topic = s.topic,
                           .file_ids = wk_buf_slice(&files),
                           .routing = wk_buf_slice(&routing),
                           .payload = s.payload };
    r.flags |= wk_send_read_flag(s.flags & (uint8_t)~WKIM_FLAG_DUP, s.topic);
    uint32_t slot = 0;
    if (rc == WKIM_OK)
        rc = wk_api_channel_slot(n, type, &sid, &slot);
    if (rc == WKIM_OK)
        rc = message_check_frame(n, &r, s.n_subscribers ? r.channel_id : s.channel_id);
    struct im_send_head h = { .bits = (uint8_t)((s.enforce ? 0 : IM_SEND_API) |
                                                (s.n_subscribers ? IM_SEND_LIST : 0) |
                                                (s.device_id.n ? IM_SEND_DEVICE : 0)),
                              .uids = wk_buf_slice(&uids),
                              .device_id = s.device_id,
                              .in_thread = wk_is_thread(type, r.channel_id) };
    if (rc == WKIM_OK) {
        im_send_encode(&in, &h, &r);
        wk_buf_u64(&text, (uint64_t)r.message_id);
        wk_buf_bytes(&text, s.client_msg_no.p, s.client_msg_no.n);
        in.oom |= uids.oom || text.oom;
        rc = wk_api_prepare(out, n, IM_SEND, slot, &in, wk_buf_slice(&text), q, tag);
    }
    wk_buf_fini(&files);
    wk_buf_fini(&routing);
    wk_buf_fini(&sid);
    wk_buf_fini(&uids);
    wk_buf_fini(&text);
    return rc;
}
