/* Tells those who watch a channel that something in it has changed.  Apply notes every change of a
 * message as an announcement (im/channel/revision.h), and hint_announce decides who hears of it and
 * how.  Members get a hint to follow their cursor.  Viewers, and connections that show the chat,
 * can get the change itself (broadcast.c).
 *
 * One timer per slot sends the delayed channel_updated events, repeats the hints of earlier leaders
 * and deletes the hint rows. */
#include "im/update/update.h"
#include <inttypes.h>
#include <stdio.h>
#include "im/actor.h"
#include "im/channel/channel.h"
#include "im/channel/pins.h"
#include "im/channel/revision.h"
#include "im/deliver/deliver.h"
#include "im/deliver/live.h"
#include "im/message/tell.h"
#include "im/parent.h"
#include "im/update/broadcast.h"
#include "im/user/user.h"
#include "proto/hints.h"
#include "proto/jsonrpc.h"
#include "im/state_requests.h"

#define INTERVAL_MS 1000
#define BATCH_BYTES (1u << 20)
/* A stored hint is an im_update, and that of a group has this version.  Only hint_of_row and
 * im_group_hint_put know that. */
#define STORED_GROUP_VERSION UINT64_MAX

enum hint_kind { HINT_CHANNEL, HINT_MESSAGE, HINT_GROUP, HINT_CONVERSATION };

struct hint {
    enum hint_kind kind;
    struct wk_channel_key key;
    /* These name the changed message, if there is one.  Only HINT_MESSAGE tells them to clients. */
    uint64_t message_id, seq, version;
    bool paged;              /* A chat's page carries the change. */
    bool removed;            /* HINT_CHANNEL: messages have been removed. */
    wkim_slice group_fields; /* HINT_GROUP: as in im_group_hint. */
};

struct im_hints {
    struct wk_timer timer;
    struct im_slot *is;
    struct wk_map delayed; /* struct delayed */
    struct wk_map broadcasts;
    uint64_t first_own; /* rows from this id on were sent when they were applied; 0: none yet */
    bool no_rows;       /* the last scan found none, and none was written since */
};

struct delayed {
    struct wk_map_entry entry;
    size_t n;
    bool removed, paged;
    uint8_t key[];
};

static void hint_begin(struct wk_buf *data, wkim_slice channel_id, uint8_t channel_type)
{
    wk_buf_printf(data, "{\"channel_id\":");
    wk_json_string(data, channel_id);
    wk_buf_printf(data, ",\"channel_type\":%u", channel_type);
}

/* Whether it is about the chat as a whole, and not about its messages. */
static bool hint_is_for_members(const struct hint *u)
{
    return u->kind == HINT_GROUP || u->kind == HINT_CONVERSATION;
}

/* A connection that has said what it shows needs a chat's hint only for its conversation list, so
 * only if a message has changed or gone. */
static void hint_put_id(struct wk_buf *id, struct im_slot *is, const struct hint *u,
                        wkim_slice name)
{
    const bool changes_list = u->kind == HINT_MESSAGE || u->removed;

    if (u->paged)
        wk_target_put(id, changes_list ? WK_TO_ALL : WK_TO_UNDECLARED, u->key.type, name);
    else if (!hint_is_for_members(u) && im_broadcast_to_room(is, &u->key))
        wk_buf_printf(id, WK_HINT_CARRIED);
}

static void hint_put_data(struct wk_buf *data, const struct hint *u, wkim_slice name)
{
    hint_begin(data, name, u->key.type);
    if (u->kind == HINT_GROUP)
        wk_buf_bytes(data, u->group_fields.p, u->group_fields.n);
    else if (u->kind == HINT_MESSAGE)
        wk_buf_printf(data,
                      ",\"message_id\":\"%" PRId64 "\",\"message_seq\":\"%" PRIu64
                      "\",\"version\":\"%" PRIu64 "\"",
                      (int64_t)u->message_id, u->seq, u->version);
    else if (u->removed)
        wk_buf_printf(data, ",\"removed\":true");
    wk_buf_u8(data, '}');
}

/* Returns whether members were left out, because the hint names a message that they cannot read. */
static bool hint_push(struct im_slot *is, const struct hint *u, wkim_slice name, wkim_slice to)
{
    static const char *const types[] = { [HINT_CHANNEL] = "channel_updated",
                                         [HINT_MESSAGE] = "message_updated",
                                         [HINT_GROUP] = "group_updated",
                                         [HINT_CONVERSATION] = "conversation_updated" };
    const struct im_subject about = { .key = u->key, .seq = u->seq };
    struct wk_buf id = WK_BUF_INIT, data = WK_BUF_INIT;
    bool left_out = false;

    hint_put_data(&data, u, name);
    hint_put_id(&id, is, u, name);
    data.oom |= id.oom;
    const struct wk_event event = { .timestamp = (int64_t)im_wall_ms(is->im),
                                    .id = wk_buf_slice(&id),
                                    .type = wk_str(types[u->kind]),
                                    .data = wk_buf_slice(&data) };
    if (!data.oom && hint_is_for_members(u))
        im_fanout_event(is, u->key.type, u->key.id, to, &event);
    else if (!data.oom && (u->kind == HINT_MESSAGE || im_is_thread(&u->key)))
        left_out = im_tell_readers(is, &about, to, &event);
    else if (!data.oom) /* at most one a second, and it stands in for those beyond the budget */
        im_fanout_paced_event(is, u->key.type, u->key.id, to, &event);
    wk_buf_fini(&id);
    wk_buf_fini(&data);
    return left_out;
}

static bool hint_send(struct im_slot *is, const struct hint *u)
{
    struct wk_thread_name name;
    struct wk_thread_id room;
    const struct wk_channel_key chat = im_parent_key(&u->key, &room);
    const wkim_channel_id id = im_key_id(&chat);

    if (chat.type != WKIM_CHANNEL_PERSON && chat.type != WKIM_CHANNEL_AGENT)
        return hint_push(is, u, u->key.id, WK_LIT(""));
    for (uint8_t i = 0; i < id.n_uids; i++)
        hint_push(is, u, im_name_in_pair(&u->key, id.uids[i], &name), id.uids[i]);
    return false;
}

static void hint_drain(struct im_hints *h, bool send)
{
    for (struct wk_map_entry *e = wk_map_next(&h->delayed, NULL); e;) {
        struct delayed *d = WK_CONTAINER(e, struct delayed, entry);
        struct wk_cursor c = wk_cursor(wk_slice(d->key, d->n));
        struct hint u = { .kind = HINT_CHANNEL, .paged = d->paged, .removed = d->removed };
        e = wk_map_next(&h->delayed, e);
        wk_map_remove(&h->delayed, &d->entry);
        im_channel_key_decode(&c, &u.key);
        if (send)
            hint_send(h->is, &u);
        wk_free(d);
    }
}

static int hint_collect(void *arg, wkim_slice key, wkim_slice value)
{
    struct wk_buf *rows = arg;

    wk_buf_bytes(rows, key.p, key.n);
    wk_buf_str(rows, value);
    return rows->oom ? WKIM_ENOMEM : rows->n >= BATCH_BYTES;
}

static int hint_scan(struct im_slot *is, struct wk_buf *rows)
{
    return wk_row_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_HINT, WK_LIT(""),
                       WK_LIT(""), hint_collect, rows);
}

static void hint_arm(struct im_hints *h)
{
    struct wk_shard *s = wk_slot_shard(h->is->slot);

    if (!h->timer.pos)
        (void)wk_timer_arm(&s->timers, &h->timer, s->now_ms + INTERVAL_MS);
}

static void hint_delay(struct im_hints *h, const struct hint *u, bool removed)
{
    struct wk_key k;
    const wkim_slice key = im_key_with_name(&k, &u->key, WK_LIT(""));
    struct wk_map_entry *waiting = wk_map_get(&h->delayed, key);
    struct delayed *d = waiting ? NULL : wk_calloc(1, sizeof(*d) + key.n);

    if (waiting) {
        WK_CONTAINER(waiting, struct delayed, entry)->removed |= removed;
        WK_CONTAINER(waiting, struct delayed, entry)->paged &= u->paged;
    }
    if (!d)
        return;
    d->n = key.n;
    d->removed = removed;
    d->paged = u->paged;
    memcpy(d->key, key.p, key.n);
    if (wk_map_put(&h->delayed, &d->entry, wk_slice(d->key, d->n)) != WKIM_OK)
        wk_free(d);
}

/* A newcomer gets no hint that names an earlier message, but sees that message while it is pinned.
 * So a change of the pins is also told without a name.  unpins: the change may have ended a pin. */
static void hint_send_change(struct im_hints *h, const struct hint *u, bool unpins)
{
    struct im_pins pins;

    if (hint_send(h->is, u) && im_pins_get(h->is, &u->key, &pins) == WKIM_OK &&
        (unpins ? pins.revision != 0 : im_pins_has(&pins, u->seq)))
        hint_delay(h, u, false);
}

static struct hint hint_of_row(const struct im_update *row)
{
    if (row->version == STORED_GROUP_VERSION)
        return (struct hint){ .kind = HINT_GROUP, .key = row->key };
    return (struct hint){ .kind = row->version ? HINT_MESSAGE : HINT_CHANNEL,
                          .key = row->key,
                          .message_id = row->message_id,
                          .seq = row->seq,
                          .version = row->version };
}

/* The earlier leader may have died before it sent the hint of this row. */
static void hint_repeat(struct im_hints *h, const struct im_update *row)
{
    const struct hint u = hint_of_row(row);
    const struct im_announcement a = { .key = u.key,
                                       .kind = WKIM_CHANGE_EDITED,
                                       .revision_before = IM_REVISION_UNKNOWN };

    hint_send_change(h, &u, true);
    if (u.kind != HINT_GROUP && im_broadcast_to_room(h->is, &u.key))
        (void)im_broadcast_change(h->is, &h->broadcasts, &a);
}

static void hint_tick(struct wk_timer *t)
{
    struct im_hints *h = WK_CONTAINER(t, struct im_hints, timer);
    struct wk_buf rows = WK_BUF_INIT, ids = WK_BUF_INIT;
    const int rc = h->no_rows ? WKIM_OK : hint_scan(h->is, &rows);
    struct im_update u;

    h->no_rows = rc >= 0 && !rows.n;
    if (!h->no_rows || h->delayed.count)
        hint_arm(h);
    hint_drain(h, true);
    for (struct wk_cursor c = wk_cursor(wk_buf_slice(&rows));
         rc >= 0 && wk_cursor_left(&c) && !c.bad;) {
        const uint64_t id = wk_cursor_u64(&c);
        if (im_update_decode(&u, wk_cursor_str(&c)) == WKIM_OK &&
            (!h->first_own || id < h->first_own))
            hint_repeat(h, &u);
        wk_buf_u64(&ids, id);
    }
    im_channel_trim(h->is);
    struct wk_call *done = ids.n ? wk_malloc(sizeof(*done)) : NULL;
    if (done) /* after a failure the next tick finds the rows again */
        im_ask(h->is->im, NULL, done, IM_HINTS_DONE, wk_slot_id(h->is->slot), &ids, wk_call_free);
    wk_buf_fini(&rows);
    wk_buf_fini(&ids);
}

static struct im_hints *hint_state(struct im_slot *is)
{
    if (is->hints)
        return is->hints;
    is->hints = wk_malloc(sizeof(*is->hints));
    if (is->hints) {
        *is->hints = (struct im_hints){ .timer.fire = hint_tick, .is = is };
        wk_map_init(&is->hints->delayed, is->channels.seed);
        wk_map_init(&is->hints->broadcasts, is->channels.seed);
    }
    return is->hints;
}

static void hint_announce(struct im_slot *is, const struct im_announcement *a)
{
    const bool removed = a->kind == WKIM_CHANGE_DELETED || a->kind == WKIM_CHANGE_EXPIRED ||
                         a->kind == WKIM_CHANGE_TRIMMED;
    struct hint u = { .kind = a->version ? HINT_MESSAGE : HINT_CHANNEL,
                      .key = a->key,
                      .message_id = a->message_id,
                      .seq = a->seq,
                      .version = a->version };

    /* The cursor has nothing of commands. */
    if (im_key_id(&a->key).command)
        return;
    const bool to_chat = im_broadcast_to_chat(is, a);
    const bool broadcast = to_chat || im_broadcast_to_room(is, &a->key);
    const bool hinted = a->kind != WKIM_CHANGE_STREAM; /* the end of a lane is an event itself */
    struct im_hints *h = broadcast || hinted ? hint_state(is) : NULL;
    if (h && broadcast && im_broadcast_change(is, &h->broadcasts, a) && to_chat)
        u.paged = true;
    if (!h || !hinted)
        return;
    if (u.key.type == WKIM_CHANNEL_LIVE && !im_live_has_budget(is, u.key.id, IM_LIVE_EVENTS))
        u.kind = HINT_CHANNEL;
    if (u.kind == HINT_MESSAGE || (!h->timer.pos && !removed))
        hint_send_change(h, &u, a->kind != WKIM_CHANGE_EDITED);
    else
        hint_delay(h, &u, removed);
    hint_arm(h);
}

bool im_update_applied(struct im_slot *is, const struct im_command *cmd)
{
    if (cmd->call->stage && is->hints && !is->hints->first_own)
        is->hints->first_own = cmd->id;
    return true;
}

void im_hint_put(struct im_slot *is, struct wk_txn *txn, uint64_t id, wkim_slice row)
{
    const uint64_t key = htobe64(id);

    wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_HINT, wk_slice(&key, sizeof(key)), row);
    if (is->hints)
        is->hints->no_rows = false;
}

int im_group_hint_put(struct im_slot *is, struct wk_txn *txn, uint64_t id,
                      const struct wk_channel_key *key)
{
    const struct im_update u = { .key = *key,
                                 .uid = WK_LIT(WKIM_SYSTEM_UID),
                                 .version = STORED_GROUP_VERSION };
    struct wk_buf row = WK_BUF_INIT;

    im_update_encode(&row, &u);
    im_hint_put(is, txn, id, wk_buf_slice(&row));
    const int rc = row.oom ? WKIM_ENOMEM : WKIM_OK;
    wk_buf_fini(&row);
    return rc;
}

void im_group_hint(struct im_slot *is, uint64_t id, const struct wk_channel_key *key,
                   wkim_slice fields)
{
    struct im_hints *h = is->leads || is->im->alone ? hint_state(is) : NULL;

    if (!h)
        return;
    if (!h->first_own)
        h->first_own = id;
    hint_send(is, &(struct hint){ .kind = HINT_GROUP, .key = *key, .group_fields = fields });
    hint_arm(h);
}

/* Reads a uid and a channel key, and sends that user conversation_updated.  moved: its unread
 * count or its visibility may have changed.  event_id may be empty.  Without a uid, all members
 * get the event. */
static void hint_conversation(struct im_slot *is, struct wk_cursor *in, bool moved,
                              wkim_slice event_id)
{
    const wkim_slice uid = wk_cursor_str(in);
    struct wk_buf command = WK_BUF_INIT;
    struct wk_channel_key key;

    im_channel_key_decode(in, &key);
    if (!(is->leads || is->im->alone))
        return;
    if (!uid.n)
        hint_send(is, &(struct hint){ .kind = HINT_CONVERSATION, .key = key });
    if (!uid.n || !im_user_find(is, uid))
        return;
    const wkim_channel_id id = im_key_id(&key);
    wk_buf_printf(&command, "{\"type\":99,\"cmd\":\"conversationUpdated\",\"param\":");
    const size_t param = command.n; /* the event's data is the command's parameter */
    hint_begin(&command, key.type == WKIM_CHANNEL_PERSON ? wkim_channel_id_peer(&id, uid) : key.id,
               key.type);
    wk_buf_printf(&command, "}}");
    if (!command.oom) {
        const struct wk_event e = { .timestamp = (int64_t)im_wall_ms(is->im),
                                    .id = event_id,
                                    .type = WK_LIT("conversation_updated"),
                                    .data = wk_slice(command.p + param, command.n - param - 1) };
        im_fanout_event(is, WKIM_CHANNEL_PERSON, uid, uid, &e);
        if (is->im->opt.on_hint_command)
            is->im->opt.on_hint_command(is->im->opt.user, uid, wk_buf_slice(&command));
    }
    wk_buf_fini(&command);
    if (moved && is->im->opt.on_hint_command)
        im_sdk_command_send(is, uid, &key);
}

bool im_conv_hint_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(cmd->call->in));
    struct im_conv_state state;
    const bool decoded = cmd->op == IM_CONV_STATE &&
                         im_conv_state_decode(&state, wk_blob_slice(cmd->call->in)) == WKIM_OK;
    const bool configured = decoded && state.action == IM_CONV_CONFIGURE;
    char id[32] = "";

    if (decoded && state.action == IM_CONV_READ_TO)
        (void)snprintf(id, sizeof(id), WK_HINT_READ "%" PRIu64,
                       state.seq < state.last_seq ? state.seq : state.last_seq);
    if (cmd->call->stage)
        hint_conversation(is, &in, !configured, wk_str(id));
    return true;
}

void im_hints_announce(struct im_slot *is)
{
    const struct im_options *o = &is->im->opt;
    struct wk_cursor all = wk_cursor(wk_buf_slice(&is->announcements));
    struct im_announcement a;

    while (!is->announcements.oom && im_announcement_next(&a, &all)) {
        if (o->on_changed && a.kind != IM_CHANGE_LANE_ERASED && a.kind != IM_CHANGE_PINS)
            o->on_changed(o->user, &a.key, a.seq, a.kind);
        if (is->leads || is->im->alone)
            hint_announce(is, &a);
    }
    wk_buf_fini(&is->announcements);
    all = wk_cursor(wk_buf_slice(&is->departures));
    while (!is->departures.oom && !all.bad && wk_cursor_left(&all))
        hint_conversation(is, &all, true, WK_LIT(""));
    wk_buf_fini(&is->departures);
}

int im_hints_done_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    for (struct wk_cursor c = wk_cursor(cmd->in); wk_cursor_left(&c) >= 8;)
        wk_row_delete(txn, wk_slot_id(is->slot), IM_TABLE_HINT, wk_cursor_bytes(&c, 8));
    return WKIM_OK;
}

void im_hints_lead(struct im_slot *is)
{
    struct wk_buf rows = WK_BUF_INIT;

    if ((hint_scan(is, &rows) < 0 || rows.n) && hint_state(is))
        hint_arm(is->hints);
    wk_buf_fini(&rows);
}

void im_hints_close(struct im_slot *is)
{
    if (!is->hints)
        return;
    wk_timer_disarm(&wk_slot_shard(is->slot)->timers, &is->hints->timer);
    hint_drain(is->hints, false);
    wk_map_fini(&is->hints->delayed);
    im_broadcasts_close(&is->hints->broadcasts);
    wk_free(is->hints);
    is->hints = NULL;
}
