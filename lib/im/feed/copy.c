/* The initial copy: the current rows of a slot, one table per stage.  It holds no snapshot; the
 * changes since its start follow it and correct whatever it missed.
 *
 * A stage that fills the page leaves in `resume` where it continues. */
#include "im/feed/internal.h"
#include "store/browse.h"

static int copy_row(void *arg, const struct wk_browse_row *row)
{
    struct im_feed_page *p = arg;
    struct im_change change = { .kind = IM_CHANGE_CHANNEL, .channel = row->channel };
    struct wk_cursor key = wk_cursor(row->key);

    if (!im_feed_take_row(p)) {
        wk_browse_position(&p->resume, row);
        return IM_FEED_FULL;
    }
    if (row->table == WK_TABLE_MESSAGE) {
        change.kind = IM_CHANGE_MESSAGE;
        change.seq = row->seq;
        p->record = row->u.record;
    } else if (row->table != WK_TABLE_CHANNEL) {
        change.kind = row->table == IM_TABLE_REACTION ? IM_CHANGE_REACTION : IM_CHANGE_READ;
        im_channel_key_decode(&key, &change.channel);
        if (change.kind == IM_CHANGE_REACTION) {
            change.seq = wk_cursor_u64(&key);
            change.text = wk_cursor_str(&key);
        }
        change.uid = wk_cursor_rest(&key);
    }
    const int rc = key.bad ? WKIM_ECORRUPT : im_feed_put_change(p, &change);
    p->record = wk_slice(NULL, 0);
    return rc;
}

static int copy_table(struct im_feed_page *p, uint8_t table)
{
    const struct wk_browse_range range = { p->cursor.slot, table, .from = p->cursor.from };

    return wk_browse(p->store, &range, copy_row, p);
}

struct members {
    struct im_feed_page *page;
    struct im_change at; /* the list, and the uid after which it continues */
};

static void copy_note_member(const struct members *m)
{
    wk_buf_clear(&m->page->resume);
    im_change_encode(&m->page->resume, &m->at);
}

static int copy_member(void *arg, wkim_slice uid, const struct wk_row_member *row)
{
    struct members *m = arg;
    (void)row;

    if (!im_feed_take_row(m->page))
        return IM_FEED_FULL;
    m->at.uid = uid;
    copy_note_member(m);
    return im_feed_put_change(m->page, &m->at);
}

static int copy_lists(struct members *m)
{
    struct im_feed_page *p = m->page;
    int rc = WKIM_OK;

    for (; rc == WKIM_OK && m->at.list < WK_LIST_KINDS; m->at.list++) {
        copy_note_member(m);
        if (!im_feed_take_row(p))
            return IM_FEED_FULL;
        rc = wk_member_scan(p->store, p->cursor.slot, &m->at.channel, m->at.list, m->at.uid,
                            copy_member, m);
        m->at.uid = wk_slice(NULL, 0);
    }
    return rc;
}

static int copy_channel_lists(void *arg, const struct wk_channel_key *key,
                              const struct wk_row_channel *row)
{
    struct members m = {
        arg, { .kind = IM_CHANGE_MEMBER, .list = WK_LIST_SUBSCRIBER, .channel = *key }
    };
    (void)row;

    return copy_lists(&m);
}

static int copy_members(struct im_feed_page *p, uint8_t table)
{
    struct members m = { .page = p };
    (void)table;

    if (!p->cursor.from.n)
        return wk_channel_scan(p->store, p->cursor.slot, NULL, copy_channel_lists, p);
    if (!im_change_decode(&m.at, p->cursor.from) || m.at.kind != IM_CHANGE_MEMBER || !m.at.list)
        return WKIM_EINVAL;
    const int rc = copy_lists(&m);
    if (rc != WKIM_OK)
        return rc;
    return wk_channel_scan(p->store, p->cursor.slot, &m.at.channel, copy_channel_lists, p);
}

static int copy_stage(struct im_feed_page *p)
{
    static const struct {
        uint8_t table, stage;
        int (*copy)(struct im_feed_page *p, uint8_t table);
    } rules[] = {
#define COPY(name, fn) .stage = IM_FEED_##name, .copy = (fn)
#define RULES(id, export, import, erasure, deletion, feed, end) { .table = (id), COLUMN feed },
#include "im/tables.def"
    };

    if (p->searchable && p->cursor.stage != IM_FEED_MESSAGES)
        return WKIM_OK;
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        if (rules[i].copy && rules[i].stage == p->cursor.stage)
            return rules[i].copy(p, rules[i].table);
    }
    return WKIM_EINVAL;
}

int im_feed_copy(struct im_feed_page *p)
{
    for (; p->cursor.stage != IM_FEED_COPIED; p->cursor.stage++) {
        const int rc = copy_stage(p);
        if (rc != WKIM_OK) {
            p->cursor.from = wk_buf_slice(&p->resume);
            return rc;
        }
        p->cursor.from = wk_slice(NULL, 0);
        wk_buf_clear(&p->resume);
    }
    if (!im_feed_take_row(p))
        return IM_FEED_FULL;
    im_feed_put_marker(p, "copy_end");
    p->cursor.stage = IM_FEED_FOLLOWING;
    return WKIM_OK;
}
