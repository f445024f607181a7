/* Drives an online restore.  All its progress is in the slots: backup/README has the steps. */
#include "node/backup/restore.h"
#include <time.h>
#include "backup/lost.h"
#include "backup/restore.h"
#include "base/hash.h"
#include "base/sized.h"
#include "node/files/check.h"
#include "node/node.h"

#define COMMAND_BYTES (256u << 10) /* and one row */
#define CHECKPOINT_BYTES (64u << 20)
#define NEWS_MS 3000 /* for nodes that do not answer */
#define ERASURES_LOOK_MS 100
#define LOST_LIST_MS 60000

struct run {
    struct wk_restore_window window;
    struct im_restore_state state; /* of slot 0 */
    uint32_t slot_count;
    uint64_t frames, unsaved_bytes; /* read so far; sent since the checkpoint */
    uint32_t digest;
    bool is_rehearsal;
    bool closed;     /* this run has left the cluster closed so far */
    bool finishes;   /* it only opens what an earlier run has stored */
    bool names_skip; /* its caller has said how many numbers to skip */
};

/* ---- states ---------------------------------------------------------------------------------- */

static int restore_ask(struct run *r, uint32_t slot, uint16_t op, struct wk_buf *request_take)
{
    (void)wk_restore_drain(&r->window);
    (void)wk_restore_send(&r->window, slot, op, request_take);
    return wk_restore_drain(&r->window);
}

static int restore_status(struct run *r, uint32_t slot, struct im_restore_status *out)
{
    const int rc = restore_ask(r, slot, IM_RESTORE_GET, &(struct wk_buf)WK_BUF_INIT);

    return rc == WKIM_OK ? im_restore_status_decode(out, wk_buf_slice(&r->window.answer)) : rc;
}

static int restore_set(struct run *r, uint32_t from_slot, uint32_t end_slot)
{
    int rc = wk_restore_drain(&r->window);

    for (uint32_t slot = from_slot; rc == WKIM_OK && slot < end_slot; slot++) {
        struct wk_buf request = WK_BUF_INIT;

        im_restore_state_encode(&request, &r->state);
        rc = wk_restore_send(&r->window, slot, IM_RESTORE_SET, &request);
    }
    return wk_restore_drain(&r->window);
}

/* Slot 0 decides between runs.  Commands that are still under way miss the new fence. */
static int restore_enter(struct run *r, enum im_restore_phase phase)
{
    r->state.phase = (uint8_t)phase;
    r->state.fence = ++r->state.serial;
    r->closed = true;
    (void)restore_set(r, 0, 1);
    return restore_set(r, 1, r->slot_count);
}

static int restore_open_slots(struct run *r)
{
    r->state.phase = IM_RESTORE_OPEN;
    r->state.serial++;
    (void)restore_set(r, 1, r->slot_count);
    const int rc = restore_set(r, 0, 1);

    r->closed = rc != WKIM_OK;
    return rc;
}

/* The cluster opens by itself, also if this run ends before. */
static int restore_await_erasures(struct run *r)
{
    struct im_restore_status status;
    int rc = WKIM_OK;

    r->closed = false;
    while (rc == WKIM_OK && im_restore_is_erasing(&r->state)) {
        nanosleep(&(struct timespec){ 0, ERASURES_LOOK_MS * 1000000L }, NULL);
        rc = restore_status(r, 0, &status);
        if (rc == WKIM_OK)
            rc = im_restore_state_decode(&r->state, status.state);
    }
    return rc;
}

static int restore_open(struct run *r)
{
    struct im_restore_status status;
    const int rc =
        im_restore_is_erasing(&r->state) ? restore_await_erasures(r) : restore_open_slots(r);
    const uint64_t until_ms = wk_now_ms() + NEWS_MS;

    while (restore_status(r, 0, &status) == WKIM_OK && status.untold && wk_now_ms() < until_ms)
        nanosleep(&(struct timespec){ 0, 20000000 }, NULL);
    return rc;
}

static int restore_checkpoint(struct run *r)
{
    r->state.frames = r->frames;
    r->state.digest = r->digest;
    r->state.serial++;
    r->unsaved_bytes = 0;
    return restore_set(r, 0, 1);
}

/* ---- before the rows ------------------------------------------------------------------------- */

static int restore_refuse_data(const struct run *r)
{
    return wk_refuse(WKIM_EEXIST,
                     "the cluster has data%s, which a restore never overwrites: start "
                     "its nodes with empty data directories",
                     r->state.epoch ? " from a finished restore" : "");
}

static int restore_require_empty(struct run *r)
{
    struct im_restore_status status;

    for (uint32_t slot = 0; slot < r->slot_count; slot++) {
        const int rc = restore_status(r, slot, &status);

        if (rc != WKIM_OK || status.has_data)
            return rc != WKIM_OK ? rc : restore_refuse_data(r);
    }
    return WKIM_OK;
}

static int restore_check(void *user, const struct wk_backup_head *head)
{
    struct run *r = user;
    struct im_restore_status status;
    int rc = restore_status(r, 0, &status);

    if (rc == WKIM_OK)
        rc = im_restore_state_decode(&r->state, status.state);
    if (rc != WKIM_OK)
        return rc;
    r->slot_count = status.slot_count;
    if (r->slot_count != head->slot_count)
        return wk_refuse(WKIM_ECONFIG,
                         "the backup has %u slots and the cluster %u: start its nodes "
                         "with cluster.slotCount: %u and empty data directories",
                         head->slot_count, r->slot_count, head->slot_count);
    return r->state.phase == IM_RESTORE_OPEN ? restore_require_empty(r) : WKIM_OK;
}

/* A write may have come between the first look and the closing of its slot. */
static int restore_claim(struct run *r)
{
    r->state.backup = 0;
    r->state.serial++; /* an interrupted run may have opened other slots with this one */
    int rc = restore_enter(r, IM_RESTORE_CLAIMED);

    if (rc == WKIM_OK)
        rc = restore_require_empty(r);
    if (rc != WKIM_EEXIST)
        return rc;
    rc = restore_open(r);
    return rc == WKIM_OK ? restore_refuse_data(r) : rc;
}

static int restore_clear_slot(struct run *r, uint32_t slot)
{
    struct im_restore_page page = { .more = true };
    struct wk_buf position = WK_BUF_INIT, keys = WK_BUF_INIT;
    int rc = WKIM_OK;

    im_restore_page_encode(&position, &page);
    while (rc == WKIM_OK && page.more) {
        struct im_restore_part part = { .fence = r->state.fence, .column = page.column };

        rc = restore_ask(r, slot, IM_RESTORE_KEYS, &position);
        if (rc == WKIM_OK)
            rc = im_restore_page_decode(&page, wk_buf_slice(&r->window.answer));
        if (rc != WKIM_OK)
            break;
        part.rows = page.rows;
        page.rows = WK_LIT("");
        im_restore_page_encode(&position, &page);
        if (part.rows.n) {
            im_restore_part_encode(&keys, &part);
            rc = wk_restore_send(&r->window, slot, IM_RESTORE_DELETE, &keys);
        }
    }
    wk_buf_fini(&position);
    return rc;
}

static int restore_clear(struct run *r)
{
    r->state.backup = r->state.frames = r->state.digest = 0;
    int rc = restore_enter(r, IM_RESTORE_LOADING);

    for (uint32_t slot = 0; rc == WKIM_OK && slot < r->slot_count; slot++)
        rc = restore_clear_slot(r, slot);
    return rc;
}

/* Every slot has it before any opens, so no webhook of the backup is ever sent. */
static int restore_rehearse(struct run *r)
{
    for (uint32_t slot = 0; r->is_rehearsal && slot < r->slot_count; slot++)
        (void)wk_restore_send(&r->window, slot, IM_REHEARSE, &(struct wk_buf)WK_BUF_INIT);
    return wk_restore_drain(&r->window);
}

static int restore_begin(void *user, const struct wk_backup_head *head)
{
    struct run *r = user;
    const uint64_t backup = wk_backup_head_id(head);
    int rc = restore_check(r, head);

    if (rc != WKIM_OK)
        return rc;
    r->finishes = r->state.phase == IM_RESTORE_WHOLE;
    if (r->finishes) {
        (void)restore_rehearse(r);
        (void)restore_set(r, 1, r->slot_count);
        rc = restore_open(r);
        return rc == WKIM_OK && r->state.backup != backup ? restore_refuse_data(r) : rc;
    }
    rc = wk_random_bytes(&r->state.owner, sizeof(r->state.owner));
    if (rc == WKIM_OK && r->state.phase != IM_RESTORE_LOADING)
        rc = restore_claim(r);
    if (rc == WKIM_OK && r->state.backup != backup)
        rc = restore_clear(r);
    if (rc != WKIM_OK)
        return rc;
    r->state.backup = backup;
    (void)restore_enter(r, IM_RESTORE_LOADING);
    return restore_rehearse(r);
}

/* ---- the rows, and the end ------------------------------------------------------------------- */

static int restore_start_over(struct run *r)
{
    r->state.backup = 0;
    const int rc = restore_checkpoint(r);

    return rc != WKIM_OK
               ? rc
               : wk_refuse(WKIM_EAGAIN, "the interrupted restore had read another copy of "
                                        "this backup, so the next one starts over");
}

static int restore_send_frame(struct run *r, uint32_t slot, uint8_t column, wkim_slice rows)
{
    const struct im_restore_part part = { .fence = r->state.fence, .column = column };
    struct wk_buf request = WK_BUF_INIT;
    struct wk_cursor c = wk_cursor(rows);
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_cursor_left(&c) && !c.bad) {
        im_restore_part_encode(&request, &part);
        while (wk_cursor_left(&c) && !c.bad && request.n < COMMAND_BYTES) {
            const wkim_slice key = wk_cursor_str(&c), value = wk_cursor_str(&c);

            if (c.bad || im_restore_keeps(key))
                continue;
            wk_buf_str(&request, key);
            wk_buf_str(&request, value);
        }
        rc = wk_restore_send(&r->window, slot, IM_RESTORE_ROWS, &request);
    }
    return c.bad ? WKIM_EPROTO : rc;
}

static int restore_rows(void *user, uint32_t slot, uint8_t column, wkim_slice rows)
{
    struct run *r = user;

    if (r->finishes)
        return WKIM_OK;
    const bool stored = r->frames < r->state.frames;
    const int rc = stored ? WKIM_OK : restore_send_frame(r, slot, column, rows);
    if (rc != WKIM_OK)
        return rc;
    r->digest = wk_crc32c(r->digest ^ (slot << 8 | column), rows.p, rows.n);
    if (++r->frames == r->state.frames && r->digest != r->state.digest)
        return restore_start_over(r);
    r->unsaved_bytes += stored ? 0 : rows.n;
    return r->unsaved_bytes < CHECKPOINT_BYTES ? WKIM_OK : restore_checkpoint(r);
}

static int restore_add(void *user, uint32_t slot, uint8_t column, wkim_slice rows)
{
    struct run *r = user;

    return r->finishes ? WKIM_OK : restore_send_frame(r, slot, column, rows);
}

static int restore_end(void *user, const struct wk_backup_head *head,
                       const struct im_restore_state *s)
{
    struct run *r = user;
    struct im_restore_status status;
    uint64_t index = 0;

    if (r->finishes)
        return !r->names_skip || s->skip == r->state.skip
                   ? WKIM_OK
                   : wk_refuse(WKIM_EEXIST,
                               "an earlier restore of this backup was complete, and the "
                               "cluster now serves with that one's --skip-seq");
    if (r->frames < r->state.frames)
        return restore_start_over(r);
    for (uint32_t slot = 0; slot < r->slot_count; slot++) {
        const int rc = restore_status(r, slot, &status);

        if (rc != WKIM_OK)
            return rc;
        if (status.next_epoch > r->state.epoch)
            r->state.epoch = status.next_epoch;
        if (head->applied[slot].index > index)
            index = head->applied[slot].index;
    }
    r->state.index_offset = s->index_offset + index;
    r->state.skip = s->skip;
    if (im_restore_is_erasing(s))
        r->state.owner = 0;
    const int rc = restore_enter(r, IM_RESTORE_WHOLE);
    return rc == WKIM_OK ? restore_open(r) : rc;
}

static int restore_online(const wkim_restore_options *o, wkim_backup *out)
{
    struct run r = { .window.node = o->node,
                     .is_rehearsal = o->rehearsal,
                     .names_skip = o->skip_seq != 0 };
    const struct wk_backup_sink sink = { restore_check, restore_begin, restore_rows,
                                         restore_add,   restore_end,   &r };
    int rc = wkim_queue_new(&r.window.queue);

    if (rc == WKIM_OK)
        rc = wk_backup_read(o, &sink, out);
    if (rc != WKIM_OK && rc != WKIM_ECONFLICT && r.closed) {
        const wkim_error cause = *wkim_last_error();

        if (r.unsaved_bytes)
            (void)restore_checkpoint(&r);
        (void)wk_refuse(rc, "%.180s. The cluster stays closed until you repeat the restore",
                        cause.text);
    }
    wk_restore_window_fini(&r.window);
    return rc;
}

static int restore_vouch(const wkim_node *n)
{
    return n->remote ? (int)n->remote->query(n->remote, "wk_file_check_vouch", NULL)
                     : wk_file_check_vouch(n);
}

/* Only a node knows whether the folder's list can be trusted. */
static int restore_lost(const wkim_restore_options *o)
{
    const uint64_t until_ms = wk_now_ms() + LOST_LIST_MS;
    int rc;

    if (!o->node)
        return wk_refuse(WKIM_EINVAL, "lost_files needs a node, which knows what is lost");
    while ((rc = restore_vouch(o->node)) == WKIM_EAGAIN && wk_now_ms() < until_ms)
        nanosleep(&(struct timespec){ 0, 100000000 }, NULL);
    return rc == WKIM_OK ? wk_restore_lost(o) : rc;
}

int wkim_restore(const wkim_restore_options *options, wkim_backup *out)
{
    wkim_restore_options o;
    const int rc = WK_SIZED_IN(&o, options, "wkim_restore_options");

    if (rc != WKIM_OK)
        return rc;
    if (!o.lost_files && !o.node == !o.data_dir)
        return wk_refuse(WKIM_EINVAL, "a restore needs either node or data_dir");
    if (o.node && o.node->world)
        return wk_node_refuse_simulated("restore");
    if (o.node && !o.node->remote && !o.config)
        o.config = o.node->cfg;
    if (o.lost_files)
        return restore_lost(&o);
    return o.node ? restore_online(&o, out) : wk_backup_read(&o, NULL, out);
}
