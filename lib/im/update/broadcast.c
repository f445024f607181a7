/* If a hint sent every viewer of a live channel to the update cursor, one recall would cause
 * thousands of requests.  So the leader follows the cursor for them, and sends its pages as events.
 *
 * A page names the revisions between which it lies, and each begins where the last one ended.  A
 * viewer can therefore tell that it has missed one, and only then reads the cursor itself.  Nothing
 * is queued: changes that come faster than the budget allows wait in the store, where later ones
 * replace earlier ones.  When they stop, an empty page reveals whether the last one was lost.
 *
 * Groups and direct chats have the same pages, and chat_page.c says who gets which. */
#include "im/update/broadcast.h"
#include <inttypes.h>
#include <stdio.h>
#include "base/json_write.h"
#include "im/actor.h"
#include "im/channel/channel.h"
#include "im/deliver/deliver.h"
#include "im/deliver/live.h"
#include "im/message/check.h"
#include "im/update/chat_page.h"
#include "im/update/update.h"
#include "proto/hints.h"

/* The least time since the previous page. */
#define PAUSE_MS 200
#define REACTION_PAUSE_MS 1000
#define NOTHING_DUE UINT32_MAX
#define BUDGET_WAIT_MS 100
#define QUIET_MS 3000           /* until the empty page */
#define RECEIPTS_QUIET_MS 30000 /* the same after receipts only, which trickle in */
#define CHAT_MEMBERS_MAX 10000  /* a page is paced as if all of them got it */
#define OPEN_MAX 1024           /* of a slot; further chats send ordinary hints */
#define READ_TRIES 5
#define READ_AGAIN_MS 500
#define PAGE_ENTRIES 128
#define PAGE_BYTES (48u << 10) /* wukongimjssdk fails on frames of about 100 kB */

struct broadcast {
    struct wk_map_entry entry;
    struct wk_map *channels; /* NULL: closed while `read` was under way */
    struct im_slot *is;
    struct wk_channel_key key;
    struct wk_timer timer;
    struct wk_call read;
    uint64_t revision;          /* where the last page ended */
    uint64_t messages_revision; /* and the last one that had more than receipts */
    uint64_t sent_ms;
    uint32_t pause_ms, quiet_ms, entries, failures;
    bool reading;
    bool unreadable; /* there is a change that pages do not show */
    uint8_t name[];  /* the channel's type and id */
};

bool im_broadcast_to_room(struct im_slot *is, const struct wk_channel_key *key)
{
    struct wk_row_channel row;

    return key->type == WKIM_CHANNEL_LIVE &&
           im_channel_row(is, key->type, key->id, &row) == WKIM_OK && row.open;
}

/* Without the client API only the back-end reads, and a page could show what it keeps from users.
 * The end of a lane is an event itself, and a page could not show it. */
bool im_broadcast_to_chat(struct im_slot *is, const struct im_announcement *a)
{
    struct im_channel *ch;

    if (!is->im->opt.clients.read_history || a->kind == WKIM_CHANGE_STREAM)
        return false;
    if (a->key.type == WKIM_CHANNEL_PERSON)
        return true;
    return a->key.type == WKIM_CHANNEL_GROUP &&
           im_channel_get(is, a->key.type, a->key.id, &ch) == WKIM_OK &&
           im_fanout_size(ch, NULL) <= CHAT_MEMBERS_MAX;
}

static bool broadcast_is_room(const struct broadcast *b)
{
    return b->key.type == WKIM_CHANNEL_LIVE;
}

static void broadcast_begin(struct wk_buf *data, wkim_slice channel_id)
{
    wk_buf_printf(data, "{\"channel_id\":");
    wk_json_string(data, channel_id);
    wk_buf_printf(data, ",\"channel_type\":%u", WKIM_CHANNEL_LIVE);
}

/* Closes and frees `data`.  A channel that is no longer open would send it to its subscribers, who
 * may not be allowed to read these messages. */
static void broadcast_send(struct im_slot *is, wkim_slice channel_id, wkim_slice only,
                           const char *form, struct wk_buf *data)
{
    wk_buf_u8(data, '}');
    const struct wk_event event = { .timestamp = (int64_t)im_wall_ms(is->im),
                                    .id = wk_str(form),
                                    .type = WK_LIT(WK_HINTS_CHANGES),
                                    .data = wk_buf_slice(data) };

    if (!data->oom &&
        im_broadcast_to_room(is, &(struct wk_channel_key){ WKIM_CHANNEL_LIVE, channel_id })) {
        if (!only.n)
            im_live_charge(is, channel_id, IM_LIVE_CHANGES, data->n);
        im_fanout_paced_event(is, WKIM_CHANNEL_LIVE, channel_id, only, &event);
    }
    wk_buf_fini(data);
}

/* Without a range, the event asks viewers to read the cursor themselves.  With one, it also takes
 * those who get no receipts past them. */
static void broadcast_send_empty(const struct broadcast *b, bool with_range)
{
    struct wk_buf data = WK_BUF_INIT;

    if (broadcast_is_room(b))
        broadcast_begin(&data, b->key.id);
    if (with_range)
        im_page_put_range(&data, b->messages_revision, b->revision);
    if (broadcast_is_room(b))
        broadcast_send(b->is, b->key.id, WK_LIT(""), "", &data);
    else
        im_chat_page_send_empty(b->is, &b->key, &data);
}

static void broadcast_free(struct broadcast *b)
{
    wk_timer_disarm(&wk_slot_shard(b->is->slot)->timers, &b->timer);
    wk_map_remove(b->channels, &b->entry);
    b->channels = NULL;
    if (!b->reading)
        wk_free(b);
}

/* May free b.  Viewers then notice the gap at the next page. */
static void broadcast_arm(struct broadcast *b, uint64_t at_ms)
{
    if (wk_timer_arm(&wk_slot_shard(b->is->slot)->timers, &b->timer, at_ms) != WKIM_OK)
        broadcast_free(b);
}

static void broadcast_schedule(struct broadcast *b)
{
    broadcast_arm(b, b->sent_ms + (b->pause_ms == NOTHING_DUE ? b->quiet_ms : b->pause_ms));
}

static bool broadcast_put_page(struct wk_buf *data, wkim_slice channel_id,
                               const struct im_page *page)
{
    broadcast_begin(data, channel_id);
    return im_page_put_json(data, page, PAGE_BYTES);
}

/* Visitors may read only the newest messages.  If the page has others, this sends them a form of
 * their own, and returns true. */
static bool broadcast_to_visitors(const struct broadcast *b, struct im_page page)
{
    const struct wk_channel_key key = { WKIM_CHANNEL_LIVE, b->key.id };
    struct wk_buf data = WK_BUF_INIT;
    struct im_channel *ch;

    if (im_uid_classes(b->is->im) == 1)
        return false;
    page.first_seq = UINT64_MAX;
    if (im_channel_get(b->is, key.type, key.id, &ch) == WKIM_OK)
        (void)im_visitor_first_seq(b->is, &key, ch->last_seq, &page.first_seq);
    if (!im_page_has_message_before(&page, page.first_seq))
        return false;
    (void)broadcast_put_page(&data, b->key.id, &page); /* it is shorter than the whole page */
    broadcast_send(b->is, b->key.id, WK_LIT(""), WK_CHANGES_FOR_VISITORS, &data);
    return true;
}

/* Frees `data`, which is the page as a room sends it. */
static void broadcast_deliver(struct broadcast *b, const struct im_page *page, struct wk_buf *data)
{
    if (broadcast_is_room(b)) {
        const char *form = broadcast_to_visitors(b, *page) ? WK_CHANGES_FOR_USERS : "";
        broadcast_send(b->is, b->key.id, WK_LIT(""), form, data);
        b->messages_revision = page->revision;
        return;
    }
    wk_buf_fini(data);
    if (im_chat_page_send(b->is, &b->key, page, b->messages_revision))
        b->messages_revision = page->revision;
}

/* Sends the page, or has a shorter one read. */
static void broadcast_page(struct broadcast *b, struct im_page *page)
{
    struct wk_buf data = WK_BUF_INIT;

    if (page->revision == b->revision)
        return; /* the previous page had this change already */
    page->from = page->reset ? page->revision : b->revision;
    page->of_chat = page->with_receipts = !broadcast_is_room(b);
    const bool fits = broadcast_put_page(&data, b->key.id, page);

    if (!fits && b->entries > 1) {
        b->entries /= 2;
        b->pause_ms = 0;
        wk_buf_fini(&data);
        return;
    }
    b->revision = page->revision;
    b->sent_ms = wk_slot_shard(b->is->slot)->now_ms;
    if (page->more)
        b->pause_ms = 0;
    if (!page->more || data.n < PAGE_BYTES / 2)
        b->entries = page->more && b->entries < PAGE_ENTRIES ? 2 * b->entries : PAGE_ENTRIES;
    const bool withheld =
        page->of_chat && (page->reset || !im_chat_readers_are_known(b->is, &b->key));
    if (fits && !withheld) {
        broadcast_deliver(b, page, &data);
    } else {
        wk_buf_fini(&data);
        b->messages_revision = page->revision;
        broadcast_send_empty(b, false);
    }
}

static void broadcast_was_read(struct wk_call *c)
{
    struct broadcast *b = WK_CONTAINER(c, struct broadcast, read);
    struct im_page page;
    const bool ok = c->code == WKIM_OK && im_page_decode(&page, c) == WKIM_OK;

    if (b->channels && ok)
        broadcast_page(b, &page);
    wk_call_fini(c);
    b->reading = false;
    if (!b->channels) {
        wk_free(b);
    } else if (ok) {
        b->failures = 0;
        broadcast_schedule(b);
    } else if (++b->failures < READ_TRIES) {
        b->pause_ms = 0;
        broadcast_arm(b, wk_slot_shard(b->is->slot)->now_ms + READ_AGAIN_MS);
    } else {
        broadcast_send_empty(b, false);
        broadcast_free(b);
    }
}

static void broadcast_read(struct broadcast *b)
{
    char cursor[IM_CURSOR_BYTES + 1];
    struct wk_buf in = WK_BUF_INIT;

    snprintf(cursor, sizeof(cursor), "%016" PRIx64 "%016d", b->revision, 0);
    struct im_update u = {
        .key = b->key,
        .uid = WK_LIT(WKIM_SYSTEM_UID),
        .include = WKIM_INCLUDE_DELETIONS | WKIM_INCLUDE_PINS | IM_INCLUDE_FOR_VIEWERS,
        .page_size = b->entries,
        .flags = IM_UPDATE_WITH_REACTIONS,
        .cursor = wk_str(cursor),
    };
    if (!broadcast_is_room(b)) {
        u.include |= IM_INCLUDE_REACTORS;
        u.flags |= IM_UPDATE_WITH_RECEIPTS;
    }
    im_update_encode(&in, &u);
    b->pause_ms = NOTHING_DUE;
    b->reading = true;
    im_ask(b->is->im, wk_slot_shard(b->is->slot), &b->read, IM_UPDATES, wk_slot_id(b->is->slot),
           &in, broadcast_was_read);
}

static void broadcast_tick(struct wk_timer *t)
{
    struct broadcast *b = WK_CONTAINER(t, struct broadcast, timer);

    if (b->pause_ms == NOTHING_DUE) {
        broadcast_send_empty(b, true);
        broadcast_free(b);
    } else if (broadcast_is_room(b) && !im_live_has_budget(b->is, b->key.id, IM_LIVE_CHANGES)) {
        broadcast_arm(b, wk_slot_shard(b->is->slot)->now_ms + BUDGET_WAIT_MS);
    } else {
        if (b->unreadable)
            broadcast_send_empty(b, false);
        b->unreadable = false;
        broadcast_read(b);
    }
}

/* NULL: no memory, or too many chats. */
static struct broadcast *broadcast_open(struct im_slot *is, struct wk_map *channels,
                                        const struct im_announcement *a)
{
    struct wk_key k;
    const wkim_slice name = im_key_with_name(&k, &a->key, WK_LIT(""));
    struct wk_map_entry *e = wk_map_get(channels, name);

    if (e)
        return WK_CONTAINER(e, struct broadcast, entry);
    if (a->key.type != WKIM_CHANNEL_LIVE && channels->count >= OPEN_MAX)
        return NULL;
    struct broadcast *b = wk_malloc(sizeof(*b) + name.n);
    if (!b)
        return NULL;
    *b = (struct broadcast){ .channels = channels,
                             .is = is,
                             .timer.fire = broadcast_tick,
                             .revision = a->revision_before,
                             .messages_revision = a->revision_before,
                             .pause_ms = NOTHING_DUE,
                             .quiet_ms = RECEIPTS_QUIET_MS,
                             .entries = PAGE_ENTRIES };
    memcpy(b->name, name.p, name.n);
    struct wk_cursor stored = wk_cursor(wk_slice(b->name, name.n));
    im_channel_key_decode(&stored, &b->key);
    if (wk_map_put(channels, &b->entry, wk_slice(b->name, name.n)) == WKIM_OK)
        return b;
    wk_free(b);
    return NULL;
}

/* Pages are the same for everybody, so a user's devices learn separately which reactions are
 * theirs. */
static void broadcast_own_reaction(struct im_slot *is, const struct im_announcement *a)
{
    struct wk_buf data = WK_BUF_INIT;

    broadcast_begin(&data, a->key.id);
    wk_buf_printf(&data, ",\"own_reaction\":{\"message_seq\":\"%" PRIu64 "\",\"emoji\":", a->seq);
    wk_json_string(&data, a->emoji);
    wk_buf_printf(&data, ",\"on\":%s}", a->on ? "true" : "false");
    broadcast_send(is, a->key.id, a->uid, "", &data);
}

bool im_broadcast_change(struct im_slot *is, struct wk_map *channels,
                         const struct im_announcement *a)
{
    const bool urgent = a->kind != WKIM_CHANGE_REACTION && a->kind != WKIM_CHANGE_STREAM &&
                        a->kind != WKIM_CHANGE_READ;
    const uint32_t pause_ms = urgent ? PAUSE_MS : REACTION_PAUSE_MS;

    if (a->kind == WKIM_CHANGE_REACTION && a->key.type == WKIM_CHANNEL_LIVE)
        broadcast_own_reaction(is, a);
    struct broadcast *b = broadcast_open(is, channels, a);
    if (!b)
        return false;
    if (a->kind != WKIM_CHANGE_READ)
        b->quiet_ms = QUIET_MS;
    b->unreadable |= a->kind == IM_CHANGE_LANE_ERASED;
    if (pause_ms >= b->pause_ms)
        return true;
    b->pause_ms = pause_ms;
    if (!b->reading)
        broadcast_schedule(b);
    return true;
}

void im_broadcasts_close(struct wk_map *channels)
{
    for (struct wk_map_entry *e; (e = wk_map_next(channels, NULL));)
        broadcast_free(WK_CONTAINER(e, struct broadcast, entry));
    wk_map_fini(channels);
}
