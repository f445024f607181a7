/* IM_IDLE finds which of a user's conversations can become dormant, on a reader thread.  IM_SLEEP
 * then registers the user with those channels that have not changed meanwhile. */
#include "im/history/history.h"
#include <sys/param.h>
#include "im/channel/channel.h"
#include "im/channel/expiring.h"
#include "im/channel/revision.h"
#include "im/channel/sleepers.h"
#include "im/deliver/deliver.h"
#include "im/history/shown.h"
#include "im/outbox.h"
#include "im/told.h"
#include "store/sent.h"

static uint64_t idle_stamp(const struct wk_row_channel *row, uint64_t last, uint64_t revision)
{
    return last + revision + row->members_version + row->updated_ms;
}

static bool idle_take_newest(void *arg, const struct wk_record *r, wkim_slice bytes)
{
    (void)bytes;
    *(struct im_newest *)arg = im_newest_of(r);
    return true;
}

/* Of a conversation that shows a message.  An enum im_dormancy, or an error. */
static int idle_state(struct im_slot *is, wkim_slice uid, const struct im_idle_item *item,
                      const struct im_newest *newest)
{
    struct wk_row_sent sent;
    const int rc =
        wk_sent_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &item->key, uid, &sent);

    if (rc != WKIM_OK)
        return rc;
    const uint64_t read = im_read_to(item->read, item->forced, sent.read);
    const bool rest_is_own = sent.n_runs && sent.runs[sent.n_runs - 1].first <= read + 1 &&
                             newest->seq <= sent.seq && item->forced <= read;
    if (newest->seq > read && !rest_is_own)
        return IM_DORMANT_UNREAD;
    return newest->seq > item->read || newest->changed ? IM_DORMANT_AHEAD : IM_DORMANT_READ;
}

/* Expiry and a data source change what is shown without a command, which would wake nobody. */
static int idle_examine(struct im_slot *is, const struct im_idle *r,
                        const struct im_idle_item *item, struct wk_buf *out)
{
    struct im_newest newest = { 0 };
    const struct im_shown shown = { .key = item->key,
                                    .from = item->hidden + 1,
                                    .hidden = item->hidden,
                                    .now_ms = im_wall_ms(is->im),
                                    .each = idle_take_newest,
                                    .arg = &newest };
    struct wk_row_channel row;
    struct im_bounds bounds;
    uint64_t revision;
    int rc = im_revision_stored(is, &item->key, &revision); /* before what it stands for */

    if (rc != WKIM_OK || (rc = im_shown_scan_row(is, &shown, &row, &bounds)) != WKIM_OK)
        return rc;
    const bool command = im_key_id(&item->key).command;
    const bool expires =
        bounds.last >= bounds.first && im_expiring_from(is, &item->key) != UINT64_MAX;
    struct im_notice n = {
        .uid = r->uid, .key = item->key, .newest_ms = newest.ms, .digest = item->digest
    };
    n.changed_ms = expires ? shown.now_ms : MAX(MAX(newest.ms, row.updated_ms), revision / 1000);
    if ((newest.seq && (command || expires || n.changed_ms > r->before_ms)) ||
        (!command && (newest.seq || item->shown) && im_source_owns(is->im, item->key.type)))
        return WKIM_OK;
    rc = newest.seq    ? idle_state(is, r->uid, item, &newest)
         : item->shown ? IM_DORMANT_READ
                       : IM_DORMANT_EMPTY;
    n.state = (uint8_t)rc;
    im_sleeper_encode(out,
                      &(struct im_sleeper){ .now_ms = shown.now_ms,
                                            .stamp = idle_stamp(&row, bounds.last, revision) });
    im_notice_encode(out, &n);
    return rc < 0 ? rc : WKIM_OK;
}

static void idle_read(struct im_slot *is, struct wk_call *c)
{
    struct im_idle_item item;
    struct im_idle r;

    c->code = im_idle_decode(&r, wk_blob_slice(c->in));
    struct wk_cursor items = wk_cursor(r.items);
    while (c->code == WKIM_OK && im_idle_item_next(&item, &items))
        c->code = idle_examine(is, &r, &item, &c->out);
}

static void idle_propose(struct im_slot *is, struct wk_call *c)
{
    if (c->code == WKIM_OK && c->out.n)
        im_propose_next(is, c, IM_SLEEP, &c->out);
    else
        wk_call_finish(c);
}

enum wk_call_result im_idle_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_slowly(is, c, idle_read, idle_propose);
}

int im_sleep_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    struct im_sleeper s;
    struct im_notice n;
    int rc = WKIM_OK;

    while (rc >= 0 && im_sleeper_next(&s, &c) && im_notice_take(&n, &c)) {
        struct im_channel *ch;
        uint64_t revision;
        rc = im_channel_get(is, n.key.type, n.key.id, &ch);
        if (rc == WKIM_OK)
            rc = im_revision_current(is, &n.key, &revision);
        if (rc == WKIM_OK && s.stamp == idle_stamp(&ch->row, ch->last_seq, revision))
            rc = im_sleepers_add(is, txn, ch, n.uid);
        if (rc > 0)
            im_notices_add(is, &n, s.now_ms);
    }
    im_notices_write(is, txn, cmd);
    return rc < 0 ? rc : WKIM_OK;
}
