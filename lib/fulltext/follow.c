/* Reads the feed of each slot that has changed.  The node's own replica answers if it can; the
 * leader starts a copy, decides that a cursor is invalid, and tells a follower what it still lacks.
 * Changes and cursors commit together.  An empty cursor means that the slot's rows are being
 * deleted. */
#include "fulltext/internal.h"

#include <wkim/feed.h>

#include "node/service/feed.h"
#include "node/node.h"
#include "proto/content.h"

#define PAGE_BYTES (256 * 1024)
/* New entries wait for the next pass over the slots, unless a search asks for them.  Each pass
 * writes a segment and a page for each channel, so rare passes are cheaper.  The bound in bytes of
 * log keeps what that search has to wait for small.  The capacity tool allows a lag of 5 s. */
#define PASS_US 4000000
#define PASS_BYTES (UINT64_C(512) * 1024)
#define ANSWER_MS 50    /* later answers belong to a later round */
#define POLL_US 1000000 /* for a slot without a replica here */
#define RETRY_US 200000
#define FAR_BEHIND 8000 /* changes; a search does not wait for so many */

enum { CURSOR, LAG, COPYING, MORE, EXPIRED, EPOCH_CHANGED, CHANGES, PAGE_MEMBERS };
static const char *const page_names[PAGE_MEMBERS] = { "cursor",  "lag",           "copying", "more",
                                                      "expired", "epoch_changed", "changes" };

static void follow_discard(struct wk_fulltext *f, uint32_t slot)
{
    ft_slot_reset(f, slot);
    ft_run(&f->writer, FT_SET_CURSOR, "is", (int64_t)slot, WK_LIT(""));
}

static bool follow_is_true(wkim_slice value)
{
    return wk_slice_eq(value, WK_LIT("true"));
}

static void follow_on_page(struct wk_fulltext *f, uint32_t slot, const wkim_slice *page)
{
    struct ft_slot *s = &f->slots[slot];
    wkim_slice rest = page[CHANGES];
    size_t changes = 0;
    int deleted = 0;

    for (wkim_slice change; (change = wk_content_item(&rest)).n; changes++) {
        deleted += ft_change_apply(f, slot, change);
        /* A transaction needs space for all that it deletes.  The next one repeats this page. */
        if (deleted >= FT_DELETE_ROWS) {
            s->read.more = true;
            return;
        }
    }
    ft_run(&f->writer, FT_SET_CURSOR, "is", (int64_t)slot,
           wk_slice(page[CURSOR].p + 1, page[CURSOR].n - 2)); /* a cursor has no escapes */
    s->read.more = follow_is_true(page[MORE]);
    s->written.far_behind =
        ft_integer(page[LAG]) > FAR_BEHIND || (follow_is_true(page[COPYING]) && changes > 1);
    if (s->read.more)
        return;
    s->written.applied = s->read.applied;
    if (s->read.latest)
        s->written.complete_us = s->read.began_us;
}

static void follow_on_reply(struct wk_fulltext *f, const wkim_reply *reply)
{
    const uint32_t slot = (uint32_t)wkim_reply_tag(reply);
    struct ft_read *read = &f->slots[slot].read;
    const wkim_slice json = wkim_reply_code(reply) == WKIM_OK ? wkim_reply_json(reply) : WK_LIT("");
    wkim_slice page[PAGE_MEMBERS];

    (void)wk_content_members(json, page_names, PAGE_MEMBERS, page);
    const bool whole = page[CURSOR].n > 2 && wk_slice_ends_with(page[CHANGES], WK_LIT("]"));
    const bool invalid = wkim_reply_code(reply) == WKIM_EINVAL || follow_is_true(page[EXPIRED]) ||
                         follow_is_true(page[EPOCH_CHANGED]);

    read->waiting = false;
    if (whole && !invalid) {
        follow_on_page(f, slot, page);
    } else if (read->local) {
        read->replica_failed = read->more = true;
    } else {
        read->retry_us = wk_now_us() + RETRY_US;
        if (invalid)
            follow_discard(f, slot);
    }
}

static void follow_ask(struct wk_fulltext *f, uint32_t slot, wkim_slice cursor)
{
    struct ft_slot *s = &f->slots[slot];
    const bool wanted = s->wanted_us > s->written.complete_us && !s->written.far_behind;
    struct ft_read read = { .began_us = wk_now_us() };
    const bool leads = ft_leads(f, slot);
    int rc = WKIM_ENOLEADER;

    read.applied = ft_applied(f, slot);
    read.local = cursor.n && read.applied && !s->read.replica_failed && (leads || !wanted);
    read.latest = leads || !read.local;
    if (read.local)
        rc = wk_node_feed_searchable(f->node, slot, cursor, PAGE_BYTES, f->pages, slot);
    else if (leads || ft_reaches(f, wk_cluster_leader(f->node->cluster, slot)))
        rc = wkim_feed_read(f->node, slot, WK_LIT(""), cursor, 0, PAGE_BYTES, f->pages, slot);
    read.waiting = rc == WKIM_OK;
    read.retry_us = read.waiting ? 0 : read.began_us + RETRY_US;
    s->read = read;
    f->n_reads += read.waiting;
    if (rc == WKIM_EINVAL)
        f->writer.error = SQLITE_CORRUPT;
}

static void follow_plan_pass(struct wk_fulltext *f, uint64_t now_us)
{
    struct wk_wal_stats log;

    wk_cluster_log_stats(f->node->cluster, &log);
    if (now_us < f->pass_us + PASS_US && log.bytes_written < f->pass_bytes + PASS_BYTES)
        return;
    f->pass_us = now_us;
    f->pass_bytes = log.bytes_written;
}

static bool follow_is_due(const struct wk_fulltext *f, uint32_t slot, uint64_t now_us,
                          uint64_t pass_us)
{
    const struct ft_slot *s = &f->slots[slot];
    const uint64_t applied = ft_applied(f, slot);

    if (s->read.waiting || now_us < s->read.retry_us)
        return false;
    if (s->foreign)
        return !s->read.emptied;
    return s->read.more || s->read.retry_us || s->wanted_us > s->written.complete_us ||
           (applied ? applied != s->written.applied && s->read.began_us < pass_us
                    : now_us >= s->read.began_us + POLL_US);
}

static void follow_step(struct wk_fulltext *f, uint32_t slot)
{
    struct ft_slot *s = &f->slots[slot];
    sqlite3_stmt *row = ft_run(&f->writer, FT_CURSOR, "i", (int64_t)slot);
    const wkim_slice cursor = wk_str(row ? (const char *)sqlite3_column_text(row, 0) : "");
    const bool deleting = row && (s->foreign || !cursor.n);

    if (s->foreign || deleting)
        s->read = (struct ft_read){ .more = deleting, .emptied = !deleting };
    else if (!f->writer.error)
        follow_ask(f, slot, cursor);
    sqlite3_reset(row);
    if (!deleting)
        return;
    follow_discard(f, slot);
    s->written.far_behind = true;
    if (ft_clear(&f->writer, slot))
        ft_run(&f->writer, FT_DELETE_CURSOR, "i", (int64_t)slot);
}

bool ft_follow(struct wk_fulltext *f, size_t pages)
{
    const uint64_t now_us = wk_now_us();
    wkim_reply *reply = NULL;
    uint32_t visited = 0;

    if (!f->pages && wkim_queue_new(&f->pages) != WKIM_OK)
        f->writer.error = SQLITE_NOMEM;
    follow_plan_pass(f, now_us);
    ft_exec(&f->writer, "BEGIN");
    wkim_calls_hold();
    for (size_t steps = f->n_reads; visited < f->n_slots && steps < pages; visited++) {
        f->next_slot = (f->next_slot + 1) % f->n_slots;
        if (follow_is_due(f, f->next_slot, now_us, f->pass_us)) {
            follow_step(f, f->next_slot);
            steps++;
        }
    }
    wkim_calls_release();
    for (; f->n_reads && !f->stop && wkim_queue_next(f->pages, &reply, ANSWER_MS) == WKIM_OK;
         f->n_reads--) {
        follow_on_reply(f, reply);
        wkim_reply_free(reply);
    }
    ft_flush(&f->writer);
    ft_exec(&f->writer, "COMMIT");
    if (f->writer.error)
        return false;
    ft_slots_publish(f);
    /* The rounds of one pass over the slots follow each other without a pause. */
    f->visited += visited;
    bool more = f->n_reads || f->visited < f->n_slots;
    if (f->visited >= f->n_slots)
        f->visited = 0;
    for (uint32_t i = 0; i < f->n_slots; i++)
        more |= f->slots[i].read.more;
    return more;
}

bool ft_follow_has_work(const struct wk_fulltext *f)
{
    const uint64_t now_us = wk_now_us();

    for (uint32_t i = 0; i < f->n_slots; i++)
        if (f->slots[i].read.retry_us || follow_is_due(f, i, now_us, UINT64_MAX))
            return true;
    return false;
}

void ft_follow_restart(struct wk_fulltext *f)
{
    if (f->pages)
        wkim_queue_free(f->pages);
    f->pages = NULL;
    f->n_reads = 0;
    for (uint32_t i = 0; i < f->n_slots; i++) {
        ft_slot_reset(f, i);
        f->slots[i].read = (struct ft_read){ 0 };
    }
}
