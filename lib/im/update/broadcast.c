/* If a hint sent every viewer of a live channel to the update cursor, one recall would cause
 * thousands of requests.  So the leader follows the cursor for them, and sends its pages as events.
 *
 * A page names the revisions between which it lies, and each begins where the last one ended.  A
 * viewer can therefore tell that it has missed one, and only then reads the cursor itself.  Nothing
 * is queued: changes that come faster than the budget allows wait in the store, where later ones
 * replace earlier ones.  When they stop, an empty page reveals whether the last one was lost. */
#include "im/update/broadcast.h"
#include <inttypes.h>
#include <stdio.h>
#include "base/json_write.h"
#include "im/actor.h"
#include "im/channel/channel.h"
#include "im/deliver/deliver.h"
#include "im/deliver/live.h"
#include "im/level.h"
#include "im/message/check.h"
#include "im/update/page_json.h"
#include "im/update/update.h"
#include "proto/hints.h"

/* The least time since the previous page. */
#define PAUSE_MS 200
#define REACTION_PAUSE_MS 1000
#define NOTHING_DUE UINT32_MAX
#define BUDGET_WAIT_MS 100
#define QUIET_MS 3000 /* until the empty page */
#define READ_TRIES 5
#define READ_AGAIN_MS 500
#define PAGE_ENTRIES 128
#define PAGE_BYTES (48u << 10) /* wukongimjssdk fails on frames of about 100 kB */

struct broadcast {
    struct wk_map_entry entry;
    struct wk_map *channels; /* NULL: closed while `read` was under way */
    struct im_slot *is;
    struct wk_timer timer;
    struct wk_call read;
    uint64_t revision; /* where the last page ended */
    uint64_t sent_ms;
    uint32_t pause_ms, entries, failures;
    bool reading;
    bool unreadable; /* there is a change that pages do not show */
    uint8_t id[];
};

bool im_broadcast_applies(struct im_slot *is, const struct wk_channel_key *key)
{
    struct wk_row_channel row;

    return key->type == WKIM_CHANNEL_LIVE && im_level(is->im) >= WK_LEVEL_6 &&
           im_channel_row(is, key->type, key->id, &row) == WKIM_OK && row.open;
}

static void broadcast_begin(struct wk_buf *data, wkim_slice channel_id)
{
    wk_buf_printf(data, "{\"channel_id\":");
    wk_json_string(data, channel_id);
    wk_buf_printf(data, ",\"channel_type\":%u", WKIM_CHANNEL_LIVE);
}

static void broadcast_put_range(struct wk_buf *data, uint64_t from, uint64_t to)
{
    wk_buf_printf(data, ",\"from\":\"%016" PRIx64 "\",\"to\":\"%016" PRIx64 "\"", from, to);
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
        im_broadcast_applies(is, &(struct wk_channel_key){ WKIM_CHANNEL_LIVE, channel_id })) {
        if (!only.n)
            im_live_charge(is, channel_id, IM_LIVE_CHANGES, data->n);
        im_fanout_paced_event(is, WKIM_CHANNEL_LIVE, channel_id, only, &event);
    }
    wk_buf_fini(data);
}

/* Without a range, the event asks viewers to read the cursor themselves. */
static void broadcast_send_empty(const struct broadcast *b, bool with_range)
{
    struct wk_buf data = WK_BUF_INIT;

    broadcast_begin(&data, b->entry.key);
    if (with_range)
        broadcast_put_range(&data, b->revision, b->revision);
    broadcast_send(b->is, b->entry.key, WK_LIT(""), "", &data);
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
    broadcast_arm(b, b->sent_ms + (b->pause_ms == NOTHING_DUE ? QUIET_MS : b->pause_ms));
}

static bool broadcast_put_page(struct wk_buf *data, wkim_slice channel_id,
                               const struct im_page *page)
{
    broadcast_begin(data, channel_id);
    broadcast_put_range(data, page->from, page->revision);
    return im_page_put_json(data, page, PAGE_BYTES);
}

/* Visitors may read only the newest messages.  If the page has others, this sends them a form of
 * their own, and returns true. */
static bool broadcast_to_visitors(const struct broadcast *b, struct im_page page)
{
    const struct wk_channel_key key = { WKIM_CHANNEL_LIVE, b->entry.key };
    struct wk_buf data = WK_BUF_INIT;
    struct im_channel *ch;

    if (im_uid_classes(b->is->im) == 1)
        return false;
    page.first_seq = UINT64_MAX;
    if (im_channel_get(b->is, key.type, key.id, &ch) == WKIM_OK)
        (void)im_visitor_first_seq(b->is, &key, ch->last_seq, &page.first_seq);
    if (!im_page_has_message_before(&page, page.first_seq))
        return false;
    (void)broadcast_put_page(&data, b->entry.key, &page); /* it is shorter than the whole page */
    broadcast_send(b->is, b->entry.key, WK_LIT(""), WK_CHANGES_FOR_VISITORS, &data);
    return true;
}

/* Sends the page, or has a shorter one read. */
static void broadcast_page(struct broadcast *b, struct im_page *page)
{
    struct wk_buf data = WK_BUF_INIT;

    if (page->revision == b->revision)
        return; /* the previous page had this change already */
    page->from = page->reset ? page->revision : b->revision;
    const bool fits = broadcast_put_page(&data, b->entry.key, page);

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
    if (fits) {
        const char *form = broadcast_to_visitors(b, *page) ? WK_CHANGES_FOR_USERS : "";
        broadcast_send(b->is, b->entry.key, WK_LIT(""), form, &data);
    } else {
        wk_buf_fini(&data);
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
    im_update_encode(
        &in, &(struct im_update){
                 .key = { WKIM_CHANNEL_LIVE, b->entry.key },
                 .uid = WK_LIT(WKIM_SYSTEM_UID),
                 .include = WKIM_INCLUDE_DELETIONS | WKIM_INCLUDE_PINS | IM_INCLUDE_FOR_VIEWERS,
                 .page_size = b->entries,
                 .flags = IM_UPDATE_WITH_REACTIONS,
                 .cursor = wk_str(cursor),
             });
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
    } else if (!im_live_has_budget(b->is, b->entry.key, IM_LIVE_CHANGES)) {
        broadcast_arm(b, wk_slot_shard(b->is->slot)->now_ms + BUDGET_WAIT_MS);
    } else {
        if (b->unreadable)
            broadcast_send_empty(b, false);
        b->unreadable = false;
        broadcast_read(b);
    }
}

/* NULL: no memory. */
static struct broadcast *broadcast_open(struct im_slot *is, struct wk_map *channels,
                                        const struct im_announcement *a)
{
    struct wk_map_entry *e = wk_map_get(channels, a->key.id);
    struct broadcast *b =
        e ? WK_CONTAINER(e, struct broadcast, entry) : wk_malloc(sizeof(*b) + a->key.id.n);

    if (e || !b)
        return b;
    *b = (struct broadcast){ .channels = channels,
                             .is = is,
                             .timer.fire = broadcast_tick,
                             .revision = a->revision_before,
                             .pause_ms = NOTHING_DUE,
                             .entries = PAGE_ENTRIES };
    memcpy(b->id, a->key.id.p, a->key.id.n);
    if (wk_map_put(channels, &b->entry, wk_slice(b->id, a->key.id.n)) == WKIM_OK)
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

void im_broadcast_change(struct im_slot *is, struct wk_map *channels,
                         const struct im_announcement *a)
{
    const bool urgent = a->kind != WKIM_CHANGE_REACTION && a->kind != WKIM_CHANGE_STREAM;
    const uint32_t pause_ms = urgent ? PAUSE_MS : REACTION_PAUSE_MS;

    if (a->kind == WKIM_CHANGE_REACTION)
        broadcast_own_reaction(is, a);
    struct broadcast *b = broadcast_open(is, channels, a);
    if (!b)
        return;
    b->unreadable |= a->kind == IM_CHANGE_LANE_ERASED;
    if (pause_ms >= b->pause_ms)
        return;
    b->pause_ms = pause_ms;
    if (!b->reading)
        broadcast_schedule(b);
}

void im_broadcasts_close(struct wk_map *channels)
{
    for (struct wk_map_entry *e; (e = wk_map_next(channels, NULL));)
        broadcast_free(WK_CONTAINER(e, struct broadcast, entry));
    wk_map_fini(channels);
}
