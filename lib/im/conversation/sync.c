/* /conversation/sync and its kin: the rows of a user from the uid's slot, then the newest messages
 * of each channel from the channels' slots, then one answer.  When most rows will not be in
 * the answer, a cheap round ranks them first, and messages are read for the page only.
 *
 * A large account is ranked in chunks, and of its dormant rows only the newest are read.
 *
 * A catch-up (view.followed) shows what a list of changes would, in the form of a sync.  Its
 * version is the start of the answer, and it always ranks. */
#include "im/conversation/choice.h"
#include <stdlib.h>
#include <sys/param.h>
#include <wkim/conversation.h>
#include "cluster/confirm.h"
#include "im/sync_requests.h"

#define ROWS_MAX 20000 /* that a request names, or that a catch-up without pages answers */
#define SPARE_ROWS 8   /* ranked beyond the page, for those that go before they are read */
#define CHANNELS_MAX 100000 /* that /conversation/channels names */
#define PAGE_DEFAULT 100
#define PAGE_MAX 500
/* Ranking channels that are not in memory costs over half as much as reading their messages. */
#define RANK_FROM_PAGES 3
#define RANK_FROM_ROWS 64
#define HEADS_AHEAD_SPARE 4 /* for a slot that has more than its part of a page */
#define NS_PER_MS 1000000u

struct sync {
    struct im_conv_view view;
    struct im_conv_view best; /* only its items: the first ones of the earlier chunks */
    enum im_order order;
    size_t top;               /* dormant rows of that order that are read; 0: not chosen yet */
    bool chunked;             /* the view does not have all rows */
    bool by_channels;
    uint64_t version;
    uint32_t only_unread, page, page_size;
    wkim_slice excluded;
    wkim_slice listed; /* repeated (key, u64) */
    uint64_t n_listed;
    size_t n_shown;    /* items of all pages; those of the chosen one come first */
    bool more;         /* pages follow the chosen one, or the client may have missed one */
    bool missed;       /* view.partial: a conversation could not be read */
    uint64_t began_us; /* of the round */
};

static void sync_free(struct sync *s)
{
    im_conv_view_fini(&s->view);
    im_conv_view_fini(&s->best);
    wk_free(s);
}

static size_t sync_cap(const struct sync *s)
{
    return (size_t)s->view.is->im->opt.conversations_max;
}

static size_t sync_page_size(const struct sync *s)
{
    return !s->page_size ? PAGE_DEFAULT : s->page_size < PAGE_MAX ? s->page_size : PAGE_MAX;
}

/* How many conversations there can be up to the end of the page. */
static size_t sync_end(const struct sync *s)
{
    const size_t cap = sync_cap(s);
    const size_t end = s->page ? s->page * sync_page_size(s) : cap > ROWS_MAX ? cap : ROWS_MAX;

    return s->view.followed || end < cap ? end : cap;
}

/* How many of the newest conversations have to be known. */
static size_t sync_depth(const struct sync *s)
{
    return (sync_end(s) < sync_cap(s) ? sync_end(s) : sync_cap(s)) + SPARE_ROWS;
}

/* To a client without a version, the unread conversations are news. */
static bool sync_needs_unread(const struct sync *s)
{
    return s->view.followed && !s->view.since_ms && sync_end(s) >= sync_cap(s);
}

/* The position from which changed rows are shown, or 0 if a change makes no difference. */
static uint64_t sync_changes_from(const struct sync *s)
{
    const struct im_conv_view *v = &s->view;

    if (s->only_unread || !(v->followed ? v->since_ms : s->version))
        return 0;
    return (v->followed ? v->since_ms : s->version / NS_PER_MS) + 1;
}

/* Selects the dormant rows that sync_shows can accept. */
static int sync_select(struct sync *s)
{
    struct im_conv_view *v = &s->view;
    struct im_account *a = &v->account;
    const int rc = v->followed ? im_conv_view_date(v) : WKIM_OK;

    if (v->stale)
        v->since_ms = 0;
    const bool all = v->followed ? !v->since_ms : !s->version && !s->only_unread;
    s->order = all ? IM_ORDER_NEWEST : IM_ORDER_AHEAD;
    s->top = sync_depth(s);
    if (sync_needs_unread(s))
        a->from[IM_ORDER_UNREAD] = IM_FRONT;
    a->from[IM_ORDER_CHANGED] = sync_changes_from(s);
    for (struct wk_cursor c = wk_cursor(s->listed); a->indexed && wk_cursor_left(&c) && !c.bad;) {
        struct wk_channel_key key;
        im_channel_key_decode(&c, &key);
        if (wk_cursor_u64(&c) && !c.bad)
            im_account_name(a, &key);
    }
    return rc;
}

static int sync_read_chunk(struct sync *s)
{
    struct im_conv_view *v = &s->view;
    struct im_account *a = &v->account;
    int rc = s->top ? WKIM_OK : sync_select(s);

    if (rc != WKIM_OK)
        s->top = 0; /* after a small read, a reader selects again */
    if (rc == WKIM_OK && !a->after.n)
        rc = im_account_top(a, s->order, s->top);
    v->max = IM_ACCOUNT_CHUNK;
    if (rc == WKIM_OK)
        rc = im_conv_view_next(v);
    s->chunked |= a->after.n || a->from[s->order] > 1;
    v->max += ROWS_MAX;
    return rc == WKIM_OK && v->followed && !a->after.n ? im_conv_catch_up_rows(v, s->listed) : rc;
}

/* Reader thread, or a small read: the rows. */
static void sync_read_rows(struct im_slot *is, struct wk_call *c)
{
    struct sync *s = c->mark;
    int rc = WKIM_OK;
    (void)is;

    if (!s->by_channels) {
        rc = sync_read_chunk(s);
        s->view.rc = rc < 0 ? rc : WKIM_OK;
        return;
    }
    struct wk_cursor cur = wk_cursor(s->listed);
    while (rc == WKIM_OK && wk_cursor_left(&cur) && !cur.bad) {
        struct wk_channel_key key;
        struct wk_row_conversation row;
        im_channel_key_decode(&cur, &key);
        if (cur.bad)
            break;
        rc = im_conv_view_get(&s->view, &key, &row);
        if (rc == WKIM_ENOTFOUND)
            rc = WKIM_OK;
        if (rc == WKIM_OK)
            rc = im_conv_view_add(&s->view, &key, &row);
    }
    s->view.rc = cur.bad ? WKIM_EPROTO : rc < 0 ? rc : WKIM_OK;
}

/* A position that the client names. */
struct position {
    struct wk_map_entry entry; /* by its encoded key */
    uint64_t seq;
};

/* Of a channel that is named twice the first position counts.  The caller frees *all. */
static int sync_index_listed(const struct sync *s, struct wk_map *map, struct position **all)
{
    struct wk_cursor cur = wk_cursor(s->listed);
    const size_t most = s->n_listed < s->listed.n ? (size_t)s->n_listed : s->listed.n;
    struct position *p = *all = wk_calloc(most, sizeof(*p));
    int rc = p ? WKIM_OK : WKIM_ENOMEM;

    for (size_t i = 0; rc == WKIM_OK && i < most && wk_cursor_left(&cur); i++) {
        const size_t from = s->listed.n - wk_cursor_left(&cur);
        struct wk_channel_key key;
        im_channel_key_decode(&cur, &key);
        const wkim_slice name =
            wk_slice(s->listed.p + from, s->listed.n - wk_cursor_left(&cur) - from);
        p[i].seq = wk_cursor_u64(&cur);
        if (cur.bad)
            break;
        if (!wk_map_get(map, name))
            rc = wk_map_put(map, &p[i].entry, name);
    }
    return rc;
}

static bool sync_excluded(const struct sync *s, uint8_t type)
{
    return s->excluded.n && memchr(s->excluded.p, type, s->excluded.n);
}

/* Whether it was configured or cleared after the client's version. */
static bool sync_state_is_new(const struct sync *s, const struct im_conv_item *it)
{
    return !s->only_unread && it->row.state_ms * 1000000u > s->version;
}

/* named: NULL when the client names no position. */
static void sync_choose_range(const struct sync *s, struct im_conv_item *it,
                              const struct wk_map_entry *named)
{
    const uint64_t seq = named ? WK_CONTAINER(named, struct position, entry)->seq : 0;

    it->listed = named != NULL;
    it->known = seq;
    it->from = 1;
    if (s->view.followed) /* until it is ranked */
        it->from = it->row.deleted_seq + 1;
    else if (sync_state_is_new(s, it)) /* clients expect a conversation to have its last message */
        it->from = seq ? seq : 1;
    else if (seq)
        it->from = seq + 1;
    else if (!s->by_channels && (s->version || s->only_unread))
        it->from = it->row.read_seq + 1;
    if (it->row.deleted_seq + 1 > it->from)
        it->from = it->row.deleted_seq + 1;
    it->omit = !s->by_channels && sync_excluded(s, it->type) && !it->listed;
}

/* A slot that has failed while the account was opened is not waited for again. */
static int sync_skip_if_failed(const struct sync *s, struct im_conv_item *it)
{
    const struct wk_channel_key key = { it->type, im_conv_view_id(&s->view, it) };
    const int rc = it->omit ? WKIM_OK : im_account_slot_code(&s->view.account, &key);

    if (rc == WKIM_OK || !s->view.partial)
        return rc;
    it->omit = it->unresolved = true;
    return WKIM_OK;
}

static int sync_choose_ranges(struct sync *s)
{
    struct wk_buf name = WK_BUF_INIT;
    struct position *all = NULL;
    struct wk_map listed;

    wk_map_init(&listed, s->view.is->channels.seed);
    int rc = s->by_channels ? WKIM_OK : sync_index_listed(s, &listed, &all);
    for (size_t i = 0; rc == WKIM_OK && i < s->view.n; i++) {
        struct im_conv_item *it = &s->view.items[i];
        wk_buf_clear(&name);
        if (listed.count)
            im_channel_key_encode(&name, it->type, im_conv_view_id(&s->view, it));
        sync_choose_range(s, it, name.n ? wk_map_get(&listed, wk_buf_slice(&name)) : NULL);
        rc = name.oom ? WKIM_ENOMEM : sync_skip_if_failed(s, it);
    }
    wk_buf_fini(&name);
    wk_map_fini(&listed);
    wk_free(all);
    return rc;
}

/* ---- answer ---------------------------------------------------------------------------------- */

static int sync_newest_first(const void *a, const void *b)
{
    const struct im_conv_item *x = a, *y = b;

    if (x->removed != y->removed) /* first, so that no limit cuts them off */
        return x->removed ? -1 : 1;
    if (x->rank_ms != y->rank_ms)
        return x->rank_ms < y->rank_ms ? 1 : -1;
    if (x->type != y->type)
        return x->type < y->type ? -1 : 1;
    return x->number < y->number ? -1 : 1;
}

static void sync_encode(struct im_conv_view *v)
{
    const struct sync *s = WK_CONTAINER(v, struct sync, view);
    /* Clients keep the highest version, so only the last page may advance it. */
    const uint64_t version = !s->more ? v->start_ms * NS_PER_MS : s->version ? s->version : 1;

    for (size_t i = 0; i < v->n; i++) {
        struct im_conv_row row;
        im_conv_view_row(v, &v->items[i], &row);
        if (v->followed || s->missed)
            row.version = version;
        if (v->followed)
            row.state = v->items[i].removed ? WKIM_CONVERSATION_DELETED : WKIM_CONVERSATION_LIVE;
        im_conv_view_put(v, &v->items[i], row, &v->call->out);
    }
}

static void sync_done(struct im_conv_view *v)
{
    struct sync *s = WK_CONTAINER(v, struct sync, view);
    const uint64_t now_us = wk_slot_shard(v->is->slot)->now_us;

    wk_histogram_add(&v->is->count->conv_sync, WK_BOUNDS_SECONDS, now_us - s->began_us);
    sync_free(s);
}

static bool sync_shows(const struct sync *s, const struct im_conv_item *it)
{
    if (it->unresolved)
        return false;
    if (s->view.followed)
        return it->removed || !it->omit;
    if (it->omit || im_conv_view_hidden(&s->view, it))
        return false;
    if (!it->head.newest_seq)
        return it->row.activated && sync_state_is_new(s, it);
    /* an edited last message is not unread */
    return !s->only_unread || it->head.newest_seq >= it->from;
}

/* With self-service, a new group must reach the first page before it has a message. */
static void sync_sort(struct im_conv_view *v)
{
    for (size_t i = 0; i < v->n; i++) {
        struct im_conv_item *it = &v->items[i];
        const bool by_row = !it->head.newest_ms && v->is->im->opt.clients.self_service;
        it->rank_ms = by_row ? it->row.created_ms : it->head.newest_ms;
    }
    if (v->n)
        qsort(v->items, v->n, sizeof(*v->items), sync_newest_first);
}

/* How many of n sorted conversations the request asks for, and where they begin. */
static size_t sync_window(const struct sync *s, size_t n, size_t *first)
{
    const size_t end = n < sync_end(s) ? n : sync_end(s);
    const size_t at = s->page ? (s->page - 1) * sync_page_size(s) : 0;

    *first = at < end ? at : end;
    return end - *first;
}

/* Leaves the items that are shown, in their order.  Beyond the cap, a catch-up has only news. */
static void sync_sift(struct sync *s)
{
    struct im_conv_view *v = &s->view;
    size_t n = 0;

    for (size_t i = 0; i < v->n; i++) {
        s->missed |= v->items[i].unresolved;
        if (sync_shows(s, &v->items[i]))
            v->items[n++] = v->items[i];
    }
    v->n = n;
    sync_sort(v);
    if (!v->followed || n <= sync_cap(s))
        return;
    for (size_t i = v->n = sync_cap(s); i < n; i++) {
        if (v->items[i].news || v->items[i].removed)
            v->items[v->n++] = v->items[i];
    }
}

static void sync_choose_page(struct sync *s)
{
    struct im_conv_view *v = &s->view;
    size_t first;

    sync_sift(s);
    s->n_shown = v->n;
    size_t n = sync_window(s, s->n_shown, &first);
    s->more = s->missed; /* it leaves no bookmark, so that no later page advances the version */
    if (v->followed && s->page && !s->missed && v->rc == WKIM_OK) {
        const struct im_conv_page page = { s->version, s->page, sync_page_size(s) };
        s->more = !im_conv_page_place(v, &page, &first);
        n = v->n - first < page.size ? v->n - first : page.size;
    }
    v->n = n;
    s->more |= first + n < s->n_shown;
    for (size_t i = 0; first && i < v->n; i++) {
        const struct im_conv_item other = v->items[i];
        v->items[i] = v->items[first + i];
        v->items[first + i] = other;
    }
}

static void sync_answer(struct sync *s)
{
    if (s->view.is->im->opt.version3 && !s->view.followed && !s->by_channels)
        im_conv_view_sort_by_activation(&s->view);
    s->view.call->number[0] = s->n_shown;
    s->view.call->number[1] = s->missed;
    im_conv_view_answer(&s->view, sync_encode, sync_done);
}

static void sync_all_read(struct im_conv_view *v)
{
    struct sync *s = WK_CONTAINER(v, struct sync, view);

    s->n_shown = v->n;
    if (!s->by_channels && v->rc == WKIM_OK)
        sync_choose_page(s);
    sync_answer(s);
}

/* Channels may have changed since they were ranked.  A client would take a page that has lost a
 * conversation for the last one, so then the page is chosen again, from the heads of all. */
static void sync_page_read(struct im_conv_view *v)
{
    struct sync *s = WK_CONTAINER(v, struct sync, view);

    for (size_t i = 0; v->rc == WKIM_OK && i < v->n; i++) {
        if (!sync_shows(s, &v->items[i])) {
            v->n = s->n_shown;
            im_conv_view_read(v, IM_STATE_HEAD, sync_all_read);
            return;
        }
    }
    sync_sort(v);
    sync_answer(s);
}

static void sync_read_on(struct im_slot *is, struct wk_call *c);

/* Whether a dormant row that was not read could stand in front of the page's end. */
static bool sync_is_shallow(const struct sync *s)
{
    const struct im_conv_view *v = &s->view;
    const uint64_t from = v->account.from[s->order];
    const size_t last = sync_end(s) < sync_cap(s) ? sync_end(s) : sync_cap(s) - 1;

    return from > 1 &&
           (last >= v->n || (!v->items[last].removed && v->items[last].rank_ms + 1 < from));
}

/* Adds a chunk to the earlier ones.  True: more has to be read. */
static bool sync_merge(struct sync *s)
{
    struct im_conv_view *v = &s->view;

    v->rc = im_conv_view_move(v, &s->best);
    sync_sift(s);
    if (v->n > sync_end(s) + SPARE_ROWS)
        v->n = sync_end(s) + SPARE_ROWS;
    if (v->rc == WKIM_OK && v->account.after.n)
        v->rc = im_conv_view_move(&s->best, v);
    else if (sync_is_shallow(s))
        s->top *= 4;
    else
        return false;
    return v->rc == WKIM_OK;
}

/* Whether the round that ranked the page has also brought all its messages. */
static bool sync_page_is_read(const struct sync *s)
{
    for (size_t i = 0; i < s->view.n; i++) {
        const struct im_conv_item *it = &s->view.items[i];
        if (!it->omit && (!it->has_head || it->head.cut))
            return false;
    }
    return !s->chunked;
}

static void sync_chosen(struct im_conv_view *v)
{
    struct sync *s = WK_CONTAINER(v, struct sync, view);

    for (size_t i = 0; v->followed && i < v->n; i++)
        im_conv_catch_up_choose(v, &v->items[i]);
    if (v->rc == WKIM_OK && s->chunked && sync_merge(s)) {
        sync_read_on(v->is, v->call);
        return;
    }
    sync_choose_page(s);
    if (sync_page_is_read(s))
        sync_page_read(v);
    else
        im_conv_view_read(v, IM_STATE_HEAD, sync_page_read);
}

/* A row that is asked for the messages after some position usually has none to show. */
static bool sync_ranking_pays(const struct sync *s)
{
    const size_t n = s->view.n;
    size_t first, with_position = 0;

    for (size_t i = 0; i < n; i++)
        with_position += s->view.items[i].from > 1;
    return s->chunked || (n > RANK_FROM_ROWS && with_position > n / 2) ||
           n > RANK_FROM_PAGES * sync_window(s, n, &first);
}

/* How many heads a slot may send along with the ranking.  They save a round if they cover the page,
 * which is likely if it has room for most rows, or if it is the first page of a few changes. */
static uint32_t sync_heads_ahead(const struct sync *s)
{
    const struct im_conv_view *v = &s->view;
    size_t first;
    const size_t window = sync_window(s, v->n, &first);
    const bool few = v->followed ? v->since_ms : s->version || s->only_unread || s->n_listed;

    if (s->chunked || first)
        return 0;
    if (v->n <= sync_cap(s) && v->n <= window + window / 2)
        return UINT32_MAX;
    const size_t slots = wk_cluster_slot_count(wk_slot_cluster(v->is->slot));
    return few ? (uint32_t)(MIN(window, sync_cap(s)) / slots) + HEADS_AHEAD_SPARE : 0;
}

static void sync_rows_read(struct im_slot *is, struct wk_call *c)
{
    struct sync *s = c->mark;
    struct im_conv_view *v = &s->view;
    uint8_t parts = IM_STATE_CHANGED | IM_STATE_REVISED | IM_STATE_ACCESS | IM_STATE_HEAD;
    (void)is;

    if (v->rc == WKIM_OK)
        v->rc = c->code == WKIM_OK ? sync_choose_ranges(s) : c->code;
    if (v->followed || (!s->by_channels && sync_ranking_pays(s)))
        parts |= IM_STATE_NEWEST;
    if (sync_needs_unread(s) && (s->chunked || v->n > sync_cap(s)))
        parts |= IM_STATE_UNREAD;
    v->heads_ahead = sync_heads_ahead(s);
    wk_call_confirm_early(c);
    im_conv_view_read(v, parts,
                      (parts & IM_STATE_NEWEST) || s->chunked ? sync_chosen : sync_all_read);
}

static void sync_read_on(struct im_slot *is, struct wk_call *c)
{
    struct sync *s = c->mark;
    const struct im_account *a = &s->view.account;
    (void)is;

    if (s->view.followed || a->has_extra || a->indexed)
        im_conv_view_load(&s->view, sync_read_rows, sync_rows_read);
    else
        im_account_read(a, c, false, sync_read_rows, sync_rows_read);
}

static int sync_decode(struct sync *s, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);

    s->view.uid = wk_cursor_str(&c);
    if (s->by_channels) {
        s->view.count = wk_cursor_u32(&c);
        s->n_listed = wk_cursor_varint(&c);
        s->listed = wk_cursor_rest(&c);
        return c.bad ? WKIM_EPROTO : WKIM_OK;
    }
    s->version = wk_cursor_u64(&c);
    s->view.count = wk_cursor_u32(&c);
    const uint8_t flags = wk_cursor_u8(&c);
    s->only_unread = flags & ~IM_SYNC_PARTIAL;
    s->view.partial = flags & IM_SYNC_PARTIAL;
    s->page = wk_cursor_u32(&c);
    s->page_size = wk_cursor_u32(&c);
    uint64_t n = wk_cursor_varint(&c);
    s->excluded = wk_cursor_bytes(&c, n < 256 ? (size_t)n : 256);
    s->n_listed = wk_cursor_varint(&c);
    s->listed = wk_cursor_rest(&c);
    return c.bad ? WKIM_EPROTO : WKIM_OK;
}

enum wk_call_result im_conv_sync_handle(struct im_slot *is, struct wk_call *c)
{
    struct sync *s = wk_calloc(1, sizeof(*s));

    if (!s) {
        c->code = WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    s->view.is = is;
    s->view.max = ROWS_MAX;
    s->view.call = c;
    s->began_us = wk_slot_shard(is->slot)->now_us;
    s->by_channels = c->op == IM_CONV_SYNC_CHANNELS || c->op == IM_CONV_SYNC_CHANNELS_AS;
    s->view.followed = c->op == IM_CONV_CATCH_UP;
    s->view.enforce = c->op != IM_CONV_SYNC && c->op != IM_CONV_SYNC_CHANNELS;
    c->code = sync_decode(s, wk_blob_slice(c->in));
    if (s->view.followed) /* rounded, because JavaScript's numbers lose the last digits */
        im_conv_catch_up_begin(&s->view, (s->version + NS_PER_MS / 2) / NS_PER_MS);
    bool nothing = s->view.count == 0 || is->im->opt.conversations_off;
    if (c->code == WKIM_OK && !s->by_channels && nothing) {
        sync_free(s); /* version 2 answers nothing without msg_count */
        return WK_CALL_DONE;
    }
    c->mark = s;
    if (c->code == WKIM_OK && !s->by_channels) {
        s->view.account.polled_ms = s->page <= 1 ? sync_changes_from(s) : 0;
        im_conv_view_open(&s->view, sync_read_on);
        return WK_CALL_PENDING;
    }
    const enum wk_call_result res =
        c->code == WKIM_OK ? im_read_then(is, c, sync_read_rows, sync_rows_read) : WK_CALL_DONE;
    if (res == WK_CALL_DONE)
        sync_free(s);
    return res;
}

static int sync_channel_row(void *arg, const struct wk_channel_key *key,
                            const struct wk_row_conversation *row)
{
    struct im_conv_view *v = arg;

    im_row_a(&v->call->out, key->id, key->type, row->deleted_seq, 0);
    v->n++;
    return 0;
}

static void sync_channels_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct im_conv_view view = { .is = is, .call = c, .max = CHANNELS_MAX };

    view.uid = wk_cursor_str(&cur);
    const int rc = cur.bad ? WKIM_EPROTO : im_conv_choose(&view, sync_channel_row, &c->out);
    c->code = rc < 0 ? rc : WKIM_OK;
}

enum wk_call_result im_conv_channels_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));

    if (is->im->opt.conversations_off)
        return WK_CALL_DONE;
    return im_scan_conversations(is, c, wk_cursor_str(&cur), sync_channels_read, NULL);
}
