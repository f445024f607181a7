/* Opens accounts.  Their rows share the cache of the channels' summaries, and apply keeps them
 * current there.  Of an account that is too large for that, the cache holds the awake rows, the
 * newest ones and those that have changed lately.  They are all that the first pages of a sync and
 * a poll for changes need.  It also has what the total has counted (counted.c). */
#include "im/conversation/account.h"
#include <stdlib.h>
#include <sys/param.h>
#include "im/channel/cache.h"
#include "im/channel/summary.h"

#define ROWS_BYTES_MAX (192U << 10)   /* of an account that is cached: about 1,500 rows */
#define OPENED_BYTES_MAX (512U << 10) /* after these, no other account is opened */
#define HELD_ROWS 256                 /* dormant ones of an order that a larger account keeps */
#define TIDY_PAUSE_MS 10000
#define TIDY_PAUSE_ROW_MS 50 /* more for each awake row of a cached account */
#define TIDY_PAUSE_IDLE_MS (UINT64_C(4) * 3600 * 1000)

/* The entry's list is im_account.rows. */
struct cached {
    uint64_t version; /* changes with the rows; 0 in a new entry */
    uint64_t tidied_ms;
    uint64_t held[IM_ORDERS];
    uint64_t counted[2]; /* the numbers of its copies in counted.c, by `enforce`; 0: none */
    bool loaded, whole, indexed;
    bool tidied; /* the pass that began at tidied_ms has succeeded */
};

struct opening {
    struct im_slot *is;
    struct wk_call *call;
    void *mark; /* the call's own */
    struct im_account *accounts;
    size_t *n;
    bool partial;
    struct wk_scatter *wakes; /* once they have been asked for */
    im_read_fn opened;
};

static struct cached *account_cached(struct im_cached *e)
{
    return e ? (struct cached *)e->value : NULL;
}

size_t im_account_awake_max(const struct im *im)
{
    return im->opt.eager_dormancy ? 0 : IM_ACCOUNT_SMALL;
}

static int account_append(void *rows, const struct wk_channel_key *key,
                          const struct wk_row_conversation *row)
{
    struct wk_buf *out = rows;
    struct wk_key k;

    wk_buf_str(out, im_conv_name(&k, key));
    wk_buf_bytes(out, row, sizeof(*row));
    return out->oom ? WKIM_ENOMEM : 0;
}

static size_t account_bytes_max(const struct im *im)
{
    return im_account_awake_max(im) ? ROWS_BYTES_MAX : 0;
}

static size_t account_held_rows(const struct im *im)
{
    return im->opt.eager_dormancy ? HELD_ROWS / 16 : HELD_ROWS;
}

/* False: the rows cannot stay cached. */
static bool account_replace(struct wk_buf *rows, const struct wk_channel_key *key,
                            const struct wk_row_conversation *row)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(rows));
    struct wk_buf rest = WK_BUF_INIT;
    struct wk_key k;
    wkim_slice name, changed = im_conv_name(&k, key);
    size_t at = 0;

    while (im_account_row_next(&c, &name, NULL) && wk_slice_cmp(name, changed) < 0)
        at = rows->n - wk_cursor_left(&c);
    const size_t end = !c.bad && wk_slice_eq(name, changed) ? rows->n - wk_cursor_left(&c) : at;
    if (!row && end == at)
        return true;
    if (row && end > at) {
        memcpy(rows->p + end - sizeof(*row), row, sizeof(*row));
        return true;
    }
    if (row)
        (void)account_append(&rest, key, row);
    if (end < rows->n)
        wk_buf_bytes(&rest, rows->p + end, rows->n - end);
    rows->n = at;
    wk_buf_bytes(rows, rest.p, rest.n);
    const bool failed = rest.oom || rows->oom;
    wk_buf_fini(&rest);
    return !failed;
}

/* False: the entry has to be loaded again.  An account that outgrows it is due for tidying. */
static bool account_follow(struct im_slot *is, struct im_cached *e,
                           const struct wk_channel_key *key, const struct wk_row_conversation *row)
{
    struct cached *s = account_cached(e);

    if (!s->whole && !s->held[IM_ORDER_NEWEST]) /* if too many were awake, they may fit now */
        return !row || row->dormancy.state == IM_AWAKE;
    const bool is_held = row && (s->whole || im_account_reaches(s->held, row));
    const bool fits = account_replace(&e->list, key, is_held ? row : NULL) &&
                      e->list.n <= (s->whole ? account_bytes_max(is->im) : ROWS_BYTES_MAX);
    if (!fits)
        s->tidied_ms = 0;
    return fits;
}

void im_account_changed(struct im_slot *is, wkim_slice uid, const struct wk_channel_key *key,
                        const struct wk_row_conversation *row)
{
    struct im_cached *e = im_summary_enter_account(is, uid, 0);
    struct cached *s = account_cached(e);

    if (s && (!key || !s->loaded || !account_follow(is, e, key, row))) {
        s->loaded = false;
        wk_buf_fini(&e->list);
    }
    if (s)
        s->version = ++im_shard_of(is)->summary_serial;
    const uint64_t counted[] = { s ? s->counted[0] : 0, s ? s->counted[1] : 0 };
    im_cache_leave(im_shard_of(is)->summaries, e);
    for (size_t i = 0; i < 2; i++) {
        if (counted[i])
            im_counted_changed(is, counted[i], key);
    }
}

/* ---- tidying: one account at a time on a shard, in steps of IM_CONV_TIDY --------------------- */

struct tidying {
    struct wk_call call;
    struct im *im;
    struct wk_shard *shard;
    uint32_t slot;
};

/* Each answer is the next request.  After a failure, a later read starts again. */
static void account_tidy_on(struct wk_call *c)
{
    struct tidying *t = WK_CONTAINER(c, struct tidying, call);
    const bool goes_on = c->code == WKIM_OK && c->out.n && !c->out.oom && !t->im->keep_stopped;
    struct wk_blob *in = goes_on ? wk_blob_copy(c->out.p, c->out.n) : NULL;

    wk_call_fini(c);
    t->im->shards[t->shard->index].tidying = in != NULL;
    if (!in) {
        wk_free(t);
        return;
    }
    wk_call_init(c, IM_CONV_TIDY, in, account_tidy_on);
    c->slot = t->slot;
    c->origin = t->shard;
    wk_call_send(t->im->opt.cluster, c);
}

void im_account_tidied(struct im_slot *is, wkim_slice uid)
{
    struct im_cached *e = im_summary_enter_account(is, uid, 0);

    if (e)
        account_cached(e)->tidied = true;
    im_cache_leave(im_shard_of(is)->summaries, e);
}

/* Returns how long to wait between two passes that make an account's idle conversations dormant.
 * A pass costs several times as much as the read that starts it, so the pause grows with the number
 * of awake rows.  In an account that is not crowded, a row must be idle for a day first.  An early
 * second pass would find nothing new there, so it waits for hours. */
static uint64_t account_tidy_pause_ms(const struct im_account *a, bool tidied, size_t awake)
{
    if (!im_account_awake_max(a->is->im))
        return 0;
    if (!a->whole)
        return TIDY_PAUSE_MS;
    if (tidied && a->indexed && awake <= IM_ACCOUNT_CROWDED &&
        a->n_rows - awake < IM_ACCOUNT_CROWDED)
        return TIDY_PAUSE_IDLE_MS;
    return TIDY_PAUSE_MS + awake * TIDY_PAUSE_ROW_MS;
}

void im_account_tidy_if_due(const struct im_account *a)
{
    struct im_slot *is = a->is;
    const size_t awake = a->n_awake;
    const bool knows_awake = a->whole || a->held[IM_ORDER_NEWEST];

    if ((knows_awake && awake <= im_account_awake_max(is->im)) || im_shard_of(is)->tidying)
        return;
    struct im_cached *e = im_summary_enter_account(is, a->uid, sizeof(struct cached));
    const uint64_t now_ms = im_wall_ms(is->im);
    struct cached *s = account_cached(e);
    const bool due = s && now_ms - s->tidied_ms >= account_tidy_pause_ms(a, s->tidied, awake);
    struct tidying *t = due ? wk_malloc(sizeof(*t)) : NULL;
    if (t) {
        s->tidied_ms = now_ms;
        s->tidied = false;
    }
    im_cache_leave(im_shard_of(is)->summaries, e);
    if (!t)
        return;
    *t = (struct tidying){ .im = is->im,
                           .shard = wk_slot_shard(is->slot),
                           .slot = wk_slot_id(is->slot) };
    wk_call_init(&t->call, IM_CONV_TIDY, NULL, account_tidy_on);
    im_conv_tidy_encode(&t->call.out, &(struct im_conv_tidy){ .uid = a->uid });
    account_tidy_on(&t->call);
}

/* ---- opening --------------------------------------------------------------------------------- */

static int account_descending(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x < y) - (x > y);
}

/* Returns the lowest position from which `rows` has fewer than `count` dormant ones in an order. */
static uint64_t account_top_of(const struct wk_buf *rows, enum im_order order, size_t count)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(rows));
    struct wk_row_conversation row;
    uint64_t *positions = wk_calloc(rows->n / sizeof(row) + 1, sizeof(*positions));
    wkim_slice name;
    size_t n = 0;

    if (!positions) /* Nothing is dropped then. */
        return 1;
    while (im_account_row_next(&c, &name, &row)) {
        if (row.dormancy.state != IM_AWAKE)
            positions[n++] = im_index_position(order, row.kind == 1, &row.dormancy);
    }
    qsort(positions, n, sizeof(*positions), account_descending);
    const uint64_t top = n >= count ? positions[count - 1] + 1 : 1;
    wk_free(positions);
    return top;
}

/* Every row that changes joins the held ones.  A poll drops the oldest of those that it does not
 * need, so that the entry neither overflows nor has to be loaded again. */
static void account_trim(struct im_cached *e, size_t count, uint64_t polled_ms)
{
    const uint64_t newest = account_top_of(&e->list, IM_ORDER_NEWEST, count);
    const uint64_t changed = account_top_of(&e->list, IM_ORDER_CHANGED, count);
    uint64_t *held = account_cached(e)->held;
    struct wk_cursor c = wk_cursor(wk_buf_slice(&e->list));
    struct wk_row_conversation row;
    wkim_slice name;
    size_t kept = 0;

    WK_ASSERT(held[IM_ORDER_NEWEST] && held[IM_ORDER_CHANGED]);
    held[IM_ORDER_NEWEST] = MAX(held[IM_ORDER_NEWEST], newest);
    held[IM_ORDER_CHANGED] = MAX(held[IM_ORDER_CHANGED], MIN(changed, polled_ms));
    for (size_t at = 0, end; im_account_row_next(&c, &name, &row); at = end) {
        end = e->list.n - wk_cursor_left(&c);
        if (im_account_reaches(held, &row)) {
            memmove(e->list.p + kept, e->list.p + at, end - at);
            kept += end - at;
        }
    }
    e->list.n = kept;
}

/* Copies what the cache has.  Otherwise it sets a->version.  polled_ms: 0, or the account's. */
static void account_look_up(struct im_slot *is, struct im_account *a, uint64_t polled_ms)
{
    struct im_cached *e = im_summary_enter_account(is, a->uid, sizeof(struct cached));
    struct cached *s = account_cached(e);
    const bool polls_part = polled_ms && s && s->loaded && s->held[IM_ORDER_NEWEST];
    const bool lacks_changes =
        polls_part && (!s->held[IM_ORDER_CHANGED] || s->held[IM_ORDER_CHANGED] > polled_ms);

    im_account_fini(a);
    a->is = is;
    if (s && s->loaded && !lacks_changes) {
        if (polls_part && e->list.n > account_bytes_max(is->im) / 2)
            account_trim(e, account_held_rows(is->im), polled_ms);
        wk_buf_bytes(&a->rows, e->list.p, e->list.n);
        if (!a->rows.oom)
            memcpy(a->held, s->held, sizeof(a->held));
        a->whole = s->whole && !a->rows.oom;
        a->indexed = s->indexed;
    } else if (s) {
        a->version = s->version = s->version ? s->version : ++im_shard_of(is)->summary_serial;
    }
    im_cache_leave(im_shard_of(is)->summaries, e);
}

/* The cache takes no entry above this size, whole or not. */
static size_t account_entry_bytes_max(struct im_slot *is)
{
    return MIN(ROWS_BYTES_MAX, im_shard_of(is)->summaries->bytes_max / 4);
}

static int account_hold_row(void *arg, const struct wk_channel_key *key,
                            const struct wk_row_conversation *row)
{
    struct im_account *a = arg;
    const int rc = account_append(&a->rows, key, row);

    return rc != WKIM_OK ? rc : a->rows.n > account_entry_bytes_max(a->is);
}

/* Sets `rows` and `held` of a large account from its index, unless that is too much to cache. */
static int account_load_held(struct im_account *a, uint64_t polled_ms)
{
    struct im_account part = { .uid = a->uid, .is = a->is, .indexed = true, .suspended_too = true };
    int rc = im_account_top(&part, IM_ORDER_NEWEST, account_held_rows(a->is->im));

    /* Any number of rows can share the last position, so that one is left out. */
    part.from[IM_ORDER_NEWEST] += part.from[IM_ORDER_NEWEST] > 1;
    part.from[IM_ORDER_COMMANDS] = IM_FRONT;
    part.from[IM_ORDER_CHANGED] = polled_ms;
    if (rc == WKIM_OK)
        rc = im_account_next(&part, SIZE_MAX, account_hold_row, a);
    if (rc == WKIM_OK && a->rows.n <= account_entry_bytes_max(a->is))
        memcpy(a->held, part.from, sizeof(a->held));
    else
        wk_buf_fini(&a->rows);
    im_account_fini(&part);
    return rc;
}

static int account_load_row(void *arg, const struct wk_channel_key *key,
                            const struct wk_row_conversation *row)
{
    struct im_account *a = arg;

    a->indexed |= row->dormancy.generation != 0;
    a->whole = account_append(&a->rows, key, row) == 0 && a->rows.n <= account_bytes_max(a->is->im);
    return !a->whole;
}

static int account_load(struct im_account *a, uint64_t polled_ms)
{
    struct im_index_head head = { .complete = false };
    struct wk_buf row = WK_BUF_INIT;

    a->whole = true;
    int rc = wk_conversation_scan(wk_slot_store(a->is->slot), wk_slot_id(a->is->slot), a->uid,
                                  account_load_row, a);
    if (rc >= 0 && (a->indexed || !a->rows.n))
        rc = im_index_read(a->is, a->uid, &head, &row);
    a->indexed = head.complete;
    if (!a->whole)
        wk_buf_fini(&a->rows);
    const bool in_part = !a->whole && a->indexed && a->is->im->opt.summary_bytes;
    if (rc >= 0 && in_part && polled_ms)
        rc = account_load_held(a, polled_ms);
    if (rc >= 0 && in_part && !a->held[IM_ORDER_NEWEST])
        rc = account_load_held(a, 0);
    wk_buf_fini(&row);
    return rc < 0 ? rc : WKIM_OK;
}

/* Finding the changed rows takes a read of all unread ones.  So a poll leaves that to its second
 * look-up, after IM_WAKES, whose rows it uses also if the cache does not take them. */
static uint64_t account_polled_ms(const struct opening *o, const struct im_account *a)
{
    return o->wakes ? a->polled_ms : 0;
}

static void account_load_all(struct im_slot *is, struct wk_call *c)
{
    const struct opening *o = c->mark;
    size_t n = 0;
    (void)is;

    for (size_t bytes = 0; c->code == WKIM_OK && n < *o->n && bytes < OPENED_BYTES_MAX; n++) {
        struct im_account *a = &o->accounts[n];
        if (a->version)
            c->code = account_load(a, account_polled_ms(o, a));
        bytes += a->whole ? a->rows.n : ROWS_BYTES_MAX / 8 + a->rows.n;
    }
    *o->n = n;
}

static void account_adopt(const struct im_account *a)
{
    struct im_cache *cache = im_shard_of(a->is)->summaries;
    struct im_cached *e = im_summary_enter_account(a->is, a->uid, 0);
    struct cached *s = account_cached(e);
    const bool adds = s && (!s->loaded || a->held[IM_ORDER_CHANGED]);

    if (adds && s->version == a->version && a->rows.n <= account_entry_bytes_max(a->is)) {
        wk_buf_clear(&e->list);
        wk_buf_bytes(&e->list, a->rows.p, a->rows.n);
        s->loaded = !e->list.oom;
        s->whole = a->whole;
        s->indexed = a->indexed;
        memcpy(s->held, a->held, sizeof(s->held));
    }
    im_cache_leave(cache, e);
}

/* A few dormant rows cost less than the round of IM_WAKES. */
static void account_survey(struct im_account *a)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&a->rows));
    struct wk_row_conversation row;
    wkim_slice name;

    for (; im_account_row_next(&c, &name, &row); a->n_rows++) {
        a->n_awake += !a->indexed || row.dormancy.state == IM_AWAKE;
        a->has_extra |= row.has_extra;
    }
    if (!a->defers_tidying)
        im_account_tidy_if_due(a);
    a->indexed &= !a->whole || a->n_rows - a->n_awake > IM_ACCOUNT_SMALL / 2;
}

static void account_name_wakes(const struct opening *o)
{
    struct im_notice n;

    for (uint32_t slot = 0; slot < wk_cluster_slot_count(wk_slot_cluster(o->is->slot)); slot++) {
        struct wk_cursor *answer = wk_scatter_answer(o->wakes, slot);
        while (answer && wk_scatter_code_of(o->wakes, slot) == WKIM_OK &&
               im_notice_next(&n, answer)) {
            for (struct im_account *a = o->accounts; a < o->accounts + *o->n; a++) {
                if (wk_slice_eq(a->uid, n.uid))
                    im_account_name(a, &n.key);
            }
        }
    }
}

static void account_all_open(struct opening *opening)
{
    const struct opening o = *opening;
    const int rc = o.wakes ? wk_scatter_code(o.wakes) : WKIM_OK;

    wk_free(opening);
    for (size_t i = 0; rc == WKIM_EBUSY && i < *o.n; i++) /* such a slot may still serve reads */
        o.accounts[i].indexed = false;
    if (o.wakes)
        account_name_wakes(&o);
    if (rc != WKIM_OK && rc != WKIM_EBUSY)
        o.accounts->wakes = o.wakes;
    else
        wk_scatter_free(o.wakes);
    o.call->mark = o.mark;
    o.opened(o.is, o.call);
}

static void account_look_up_all(struct opening *o);

/* The rows are taken again: a notice that no slot has named is in them by now. */
static void account_wakes_known(struct wk_scatter *wakes)
{
    struct opening *o = wk_scatter_user(wakes);
    const int rc = wk_scatter_code(wakes);

    o->call->code = rc == WKIM_EBUSY || (o->partial && rc != WKIM_ENOMEM) ? WKIM_OK : rc;
    if (o->call->code == WKIM_OK)
        account_look_up_all(o);
    else
        account_all_open(o);
}

static void account_all_loaded(struct im_slot *is, struct wk_call *c)
{
    struct wk_cluster *cl = wk_slot_cluster(is->slot);
    struct opening *o = c->mark;
    bool asks = false;

    for (struct im_account *a = o->accounts; c->code == WKIM_OK && a < o->accounts + *o->n; a++) {
        if (a->version)
            account_adopt(a);
        account_survey(a);
        asks |= a->indexed && !o->wakes;
    }
    if (!asks || (c->code = wk_scatter_new(&o->wakes, cl, wk_slot_shard(is->slot))) != WKIM_OK) {
        account_all_open(o);
        return;
    }
    for (uint32_t slot = 0; slot < wk_cluster_slot_count(cl); slot++)
        wk_buf_u32(wk_scatter_request(o->wakes, slot), wk_slot_id(is->slot));
    wk_scatter_send(o->wakes, IM_WAKES, account_wakes_known, o);
}

static void account_look_up_all(struct opening *o)
{
    size_t n = 0, missing = 0;

    for (size_t bytes = 0; n < *o->n && bytes < OPENED_BYTES_MAX; n++) {
        account_look_up(o->is, &o->accounts[n], account_polled_ms(o, &o->accounts[n]));
        bytes += o->accounts[n].rows.n;
        missing += o->accounts[n].version != 0;
    }
    *o->n = n;
    if (!missing ||
        im_read_for_user(o->is, o->call, n > 1 ? WK_LIT(WKIM_SYSTEM_UID) : o->accounts->uid, n > 1,
                         account_load_all, account_all_loaded) == WK_CALL_DONE)
        account_all_loaded(o->is, o->call);
}

void im_accounts_open(struct im_slot *is, struct wk_call *c, struct im_account *accounts, size_t *n,
                      bool partial, im_read_fn opened)
{
    struct opening *o = wk_malloc(sizeof(*o));

    if (!o) {
        c->code = WKIM_ENOMEM;
        opened(is, c);
        return;
    }
    *o = (struct opening){ is, c, c->mark, accounts, n, partial, .opened = opened };
    c->mark = o;
    account_look_up_all(o);
}

void im_account_open_counted(struct im_account *a, bool enforce, uint64_t now_ms)
{
    struct im_shard *shard = im_shard_of(a->is);

    if (a->whole || !a->indexed || a->wakes || !a->is->im->opt.summary_bytes)
        return;
    struct im_cached *e = im_summary_enter_account(a->is, a->uid, 0);
    const uint64_t number = e ? account_cached(e)->counted[enforce] : 0;
    im_cache_leave(shard->summaries, e);
    if (number && im_counted_open(&a->counted, a->is, number, now_ms, &a->named))
        return;
    e = im_summary_enter_account(a->is, a->uid, 0);
    const uint64_t next = ++shard->summary_serial;
    if (e)
        account_cached(e)->counted[enforce] = next;
    im_cache_leave(shard->summaries, e);
    /* The held rows may be older than the notes of the new copy, so they must not go into it. */
    wk_buf_fini(&a->rows);
    memset(a->held, 0, sizeof(a->held));
    im_counted_begin(&a->counted, a->is, next, now_ms);
}

void im_account_read(const struct im_account *a, struct wk_call *c, bool needs_store,
                     im_read_fn read, im_read_fn after)
{
    const bool slow = !a->whole && (!a->indexed || a->after.n);

    if (c->code == WKIM_OK && a->whole && !needs_store)
        read(a->is, c);
    else if (c->code == WKIM_OK &&
             im_read_for_user(a->is, c, a->uid, slow, read, after) == WK_CALL_PENDING)
        return;
    after(a->is, c);
}
