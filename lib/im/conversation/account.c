/* Opens accounts.  Their rows share the cache of the channels' summaries, and apply keeps them
 * current there.  Of an account that is too large for that, the cache has the names and positions
 * of the newest rows, which are all that the first pages of a sync need, and the rows that its
 * total counts (counted.c). */
#include "im/conversation/account.h"
#include "im/channel/cache.h"
#include "im/channel/summary.h"
#include "im/level.h"

#define ROWS_BYTES_MAX (192U << 10)   /* of an account that is cached: about 1,500 rows */
#define OPENED_BYTES_MAX (512U << 10) /* after these, no other account is opened */
#define NEWEST_ROWS 256               /* dormant ones that are cached of a larger account */
#define NEWEST_BYTES_MAX (64U << 10)  /* of these and the awake ones */
#define TIDY_PAUSE_MS 10000
#define TIDY_PAUSE_ROW_MS 50 /* more for each awake row of a cached account */
#define TIDY_PAUSE_IDLE_MS (UINT64_C(4) * 3600 * 1000)

/* The entry's list is im_account.rows if `whole`, and otherwise im_account.newest. */
struct cached {
    uint64_t version; /* changes with the rows; 0 in a new entry */
    uint64_t tidied_ms, newest_from;
    uint64_t counted; /* the number of its copy in counted.c; 0: none */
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

/* False: the newest rows have to be loaded again. */
static bool account_replace_newest(struct im_cached *e, const struct wk_channel_key *key,
                                   const struct wk_row_conversation *row)
{
    const struct cached *s = account_cached(e);
    const uint64_t position =
        row ? im_index_position(IM_ORDER_NEWEST, im_key_id(key).command, &row->dormancy) : 0;
    struct wk_buf *list = &e->list;
    struct wk_key k;
    const wkim_slice changed = im_conv_name(&k, key);

    for (struct wk_cursor c = wk_cursor(wk_buf_slice(list)); !c.bad && wk_cursor_left(&c);) {
        const size_t at = list->n - wk_cursor_left(&c);
        const wkim_slice name = wk_cursor_str(&c);
        (void)wk_cursor_bytes(&c, sizeof(position));
        if (wk_slice_eq(name, changed)) {
            memmove(list->p + at, list->p + list->n - wk_cursor_left(&c), wk_cursor_left(&c));
            list->n = at + wk_cursor_left(&c);
            break;
        }
    }
    if (position >= s->newest_from) {
        wk_buf_str(list, changed);
        wk_buf_bytes(list, &position, sizeof(position));
    }
    return !list->oom && list->n <= NEWEST_BYTES_MAX;
}

/* False: the entry has to be loaded again.  An account that outgrows it is due for tidying. */
static bool account_follow(struct im_slot *is, struct im_cached *e,
                           const struct wk_channel_key *key, const struct wk_row_conversation *row)
{
    struct cached *s = account_cached(e);

    if (!s->whole && !s->newest_from) /* if too many were awake, they may fit now */
        return !row || row->dormancy.state == IM_AWAKE;
    const bool fits =
        s->whole ? account_replace(&e->list, key, row) && e->list.n <= account_bytes_max(is->im)
                 : account_replace_newest(e, key, row);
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
    const uint64_t counted = s ? s->counted : 0;
    im_cache_leave(im_shard_of(is)->summaries, e);
    if (counted)
        im_counted_changed(is, counted, key);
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
    if (tidied && a->whole && a->indexed && awake <= IM_ACCOUNT_CROWDED &&
        a->n_rows - awake < IM_ACCOUNT_CROWDED)
        return TIDY_PAUSE_IDLE_MS;
    return TIDY_PAUSE_MS + awake * TIDY_PAUSE_ROW_MS;
}

static void account_tidy_if_due(const struct im_account *a, size_t awake)
{
    struct im_slot *is = a->is;

    if ((a->whole && awake <= im_account_awake_max(is->im)) || im_shard_of(is)->tidying ||
        im_level(is->im) < WK_LEVEL_5)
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

/* Copies what the cache has.  Otherwise it sets a->version. */
static void account_look_up(struct im_slot *is, struct im_account *a)
{
    struct im_cached *e = im_summary_enter_account(is, a->uid, sizeof(struct cached));
    struct cached *s = account_cached(e);

    im_account_fini(a);
    a->is = is;
    if (s && s->loaded) {
        wk_buf_bytes(s->whole ? &a->rows : &a->newest, e->list.p, e->list.n);
        a->newest_from = a->newest.oom ? 0 : s->newest_from;
        a->whole = s->whole && !a->rows.oom;
        a->indexed = s->indexed;
    } else if (s) {
        a->version = s->version = s->version ? s->version : ++im_shard_of(is)->summary_serial;
    }
    im_cache_leave(im_shard_of(is)->summaries, e);
}

static int account_load_row(void *arg, const struct wk_channel_key *key,
                            const struct wk_row_conversation *row)
{
    struct im_account *a = arg;

    a->indexed |= row->dormancy.generation != 0;
    a->whole = account_append(&a->rows, key, row) == 0 && a->rows.n <= account_bytes_max(a->is->im);
    return !a->whole;
}

static int account_load(struct im_account *a)
{
    const struct im_options *opt = &a->is->im->opt;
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
    if (rc >= 0 && !a->whole && a->indexed && opt->summary_bytes)
        rc = im_account_load_newest(a, opt->eager_dormancy ? NEWEST_ROWS / 16 : NEWEST_ROWS,
                                    NEWEST_BYTES_MAX);
    wk_buf_fini(&row);
    return rc < 0 ? rc : WKIM_OK;
}

static void account_load_all(struct im_slot *is, struct wk_call *c)
{
    const struct opening *o = c->mark;
    size_t n = 0;
    (void)is;

    for (size_t bytes = 0; c->code == WKIM_OK && n < *o->n && bytes < OPENED_BYTES_MAX; n++) {
        struct im_account *a = &o->accounts[n];
        if (a->version)
            c->code = account_load(a);
        bytes += a->whole ? a->rows.n : ROWS_BYTES_MAX / 8 + a->newest.n;
    }
    *o->n = n;
}

static void account_adopt(const struct im_account *a)
{
    struct im_cache *cache = im_shard_of(a->is)->summaries;
    struct im_cached *e = im_summary_enter_account(a->is, a->uid, 0);
    struct cached *s = account_cached(e);
    const struct wk_buf *list = a->whole ? &a->rows : &a->newest;

    if (s && s->version == a->version && !s->loaded && list->n <= cache->bytes_max / 4) {
        wk_buf_clear(&e->list);
        wk_buf_bytes(&e->list, list->p, list->n);
        s->loaded = !e->list.oom;
        s->whole = a->whole;
        s->indexed = a->indexed;
        s->newest_from = a->newest_from;
    }
    im_cache_leave(cache, e);
}

/* A few dormant rows cost less than the round of IM_WAKES. */
static void account_survey(struct im_account *a)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&a->rows));
    struct wk_row_conversation row;
    wkim_slice name;
    size_t awake = 0;

    for (; im_account_row_next(&c, &name, &row); a->n_rows++) {
        awake += !a->indexed || row.dormancy.state == IM_AWAKE;
        a->has_extra |= row.has_extra;
    }
    account_tidy_if_due(a, awake);
    a->indexed &= !a->whole || a->n_rows - awake > IM_ACCOUNT_SMALL / 2;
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
        account_look_up(o->is, &o->accounts[n]);
        bytes += o->accounts[n].rows.n + o->accounts[n].newest.n;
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

void im_account_open_counted(struct im_account *a)
{
    struct im_shard *shard = im_shard_of(a->is);

    if (a->whole || !a->indexed || a->wakes || !a->is->im->opt.summary_bytes)
        return;
    struct im_cached *e = im_summary_enter_account(a->is, a->uid, 0);
    const uint64_t number = e ? account_cached(e)->counted : 0;
    im_cache_leave(shard->summaries, e);
    if (number && im_counted_open(&a->counted, a->is, number, &a->named))
        return;
    e = im_summary_enter_account(a->is, a->uid, 0);
    const uint64_t next = ++shard->summary_serial;
    if (e)
        account_cached(e)->counted = next;
    im_cache_leave(shard->summaries, e);
    im_counted_begin(&a->counted, a->is, next);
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
