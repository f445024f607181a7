/* A pass of the retention worker over one slot: which channels it checks, and what it writes to the
 * retention index (channel/due.h).  All channels are read only to build the index.
 * Reader thread. */
#include "im/history/internal.h"
#include "base/clock.h"
#include "im/channel/due.h"
#include "im/channel/revision.h"

#define EDIT_BYTES_MAX (256U << 10) /* of one step */
#define CLOCK_SKEW_MS 2000
#define SET_BACK_MS 300000 /* if the time went back so far, due times may be too late */

enum phase { EXPIRED, SURVEY, BEGIN, MARKED, QUEUED, WITH_MESSAGES, WITH_HOLES, END };

/* An empty value deletes the row. */
static void due_edit(struct im_look *l, wkim_slice key, wkim_slice value)
{
    wk_buf_str(&l->edits, key);
    wk_buf_str(&l->edits, value);
}

static void due_save_state(struct im_look *l)
{
    struct wk_buf value = WK_BUF_INIT;
    struct wk_key k;

    l->pass.state.written_ms = l->now_ms;
    struct im_due_state stored = l->pass.state;

    /* The index lacks the channels whose limits sleep, and retention.on: true must find those. */
    stored.complete &= !l->pass.sleeping;
    im_due_state_encode(&value, &stored);
    due_edit(l, im_due_key(&k, IM_DUE_STATE, 0, NULL), wk_buf_slice(&value));
    l->edits.oom |= value.oom;
    wk_buf_fini(&value);
}

/* ---- one channel ----------------------------------------------------------------------------- */

static int due_schedule(struct im_look *l, const struct wk_channel_key *key, uint64_t due_ms)
{
    struct wk_buf row = WK_BUF_INIT;
    struct wk_key entry, k;
    const int rc =
        wk_row_get(l->store, l->slot, IM_TABLE_DUE, im_due_key(&entry, IM_DUE_ENTRY, 0, key), &row);
    struct wk_cursor c = wk_cursor(wk_buf_slice(&row));
    const uint64_t old_ms = rc == WKIM_OK ? wk_cursor_u64(&c) : IM_NEVER, value = htobe64(due_ms);

    wk_buf_fini(&row);
    if (due_ms != old_ms) {
        if (old_ms != IM_NEVER)
            due_edit(l, im_due_key(&k, IM_DUE_QUEUE, old_ms, key), WK_LIT(""));
        if (due_ms != IM_NEVER)
            due_edit(l, im_due_key(&k, IM_DUE_QUEUE, due_ms, key), WK_LIT("1"));
        due_edit(l, wk_key_slice(&entry), wk_slice(&value, due_ms == IM_NEVER ? 0 : sizeof(value)));
    }
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* False: the next step has to go on with this channel. */
static bool due_check(struct im_look *l, const struct wk_channel_key *key)
{
    uint64_t due_ms = im_look_channel(l, key);

    if (l->rc != WKIM_OK || l->more)
        return false;
    if (due_ms <= l->pass.until_ms) /* each pass has an end */
        due_ms = l->pass.until_ms + 1;
    l->rc = due_schedule(l, key, due_ms);
    l->more = ++l->checked >= l->im->opt.retention.batch || l->edits.n >= EDIT_BYTES_MAX;
    return true;
}

/* ---- channels that the index names ----------------------------------------------------------- */

struct listing {
    uint64_t to; /* the highest generation or time */
    uint32_t left;
    struct wk_buf keys; /* repeated str */
};

/* 1: it is full. */
static int due_list_add(struct listing *list, wkim_slice key)
{
    wk_buf_str(&list->keys, key);
    return list->keys.oom ? WKIM_ENOMEM : --list->left == 0 || list->keys.n >= EDIT_BYTES_MAX;
}

static int due_list_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct listing *list = arg;
    struct wk_cursor c = wk_cursor(key);
    (void)value;

    (void)wk_cursor_u8(&c);
    return wk_cursor_u64(&c) > list->to ? 2 : due_list_add(list, key);
}

/* Starting at `from` or the cursor spares the store the rows that were deleted before. */
static int due_list(const struct im_look *l, uint8_t kind, uint64_t from, struct listing *list)
{
    struct wk_key k;

    return wk_row_scan(l->store, l->slot, IM_TABLE_DUE, wk_slice(&kind, 1),
                       l->cursor.n ? wk_buf_slice(&l->cursor) : im_due_key(&k, kind, from, NULL),
                       due_list_row, list);
}

/* `rc`: of the scan that made the list.  Rows of the index are deleted. */
static void due_check_list(struct im_look *l, struct listing *list_take, int rc)
{
    const bool of_index = l->pass.phase != WITH_HOLES;

    l->rc = rc < 0 ? rc : WKIM_OK;
    for (struct wk_cursor keys = wk_cursor(wk_buf_slice(&list_take->keys));
         l->rc == WKIM_OK && !l->more && wk_cursor_left(&keys);) {
        const wkim_slice row = wk_cursor_str(&keys);
        struct wk_cursor c = wk_cursor(row);
        struct wk_channel_key key;

        (void)wk_cursor_bytes(&c, of_index ? 1 + sizeof(uint64_t) : 0);
        im_channel_key_decode(&c, &key);
        if (!c.bad && !due_check(l, &key))
            break;
        if (of_index)
            due_edit(l, row, WK_LIT(""));
        im_look_set_cursor(l, row);
    }
    l->more |= rc == 1;
    wk_buf_fini(&list_take->keys);
}

static void due_check_index(struct im_look *l, uint8_t kind, uint64_t *from, uint64_t to)
{
    struct listing list = { .to = to, .left = l->im->opt.retention.batch };

    due_check_list(l, &list, due_list(l, kind, *from, &list));
    if (!l->more)
        *from = to + 1;
}

/* ---- all channels ---------------------------------------------------------------------------- */

/* NULL: the phase has just begun. */
static const struct wk_channel_key *due_cursor(const struct im_look *l, struct wk_channel_key *key)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&l->cursor));

    key->type = wk_cursor_u8(&c);
    key->id = wk_cursor_str(&c);
    return l->cursor.n ? key : NULL;
}

static void due_check_with_messages(struct im_look *l)
{
    struct wk_buf id = WK_BUF_INIT;
    struct wk_channel_key at, key;
    struct wk_key k;

    while (l->rc == WKIM_OK && !l->more) {
        const int rc = wk_message_channel_before(l->store, l->slot, due_cursor(l, &at), &key, &id);
        if (rc == WKIM_ENOTFOUND)
            break;
        l->rc = rc;
        if (rc == WKIM_OK && due_check(l, &key))
            im_look_set_cursor(l, im_key_with_name(&k, &key, WK_LIT("")));
    }
    wk_buf_fini(&id);
}

static int due_list_channel(void *list, const struct wk_channel_key *key,
                            const struct wk_row_channel *row)
{
    struct wk_key k;

    if (!row->holed_to || row->holed_to < row->retained_from)
        return 0;
    return due_list_add(list, im_key_with_name(&k, key, WK_LIT("")));
}

static void due_check_with_holes(struct im_look *l)
{
    struct listing list = { .left = l->im->opt.retention.batch };
    struct wk_channel_key at;

    due_check_list(l, &list,
                   wk_channel_scan(l->store, l->slot, due_cursor(l, &at), due_list_channel, &list));
    if (!l->more) {
        l->pass.state.complete = l->pass.built = true;
        due_save_state(l);
    }
}

/* ---- the pass -------------------------------------------------------------------------------- */

static void due_begin(struct im_look *l)
{
    const struct wk_keep *limits = &l->limits;
    struct im_pass *p = &l->pass;
    struct im_due_state *s = &p->state;
    struct listing marks = { .to = UINT64_MAX, .left = 1 };

    p->until_ms = l->age_ms;
    int rc = im_due_state_get(l->store, l->slot, s);
    if (rc == WKIM_OK)
        rc = due_list(l, IM_DUE_MARK, s->generation, &marks);
    wk_buf_fini(&marks.keys);
    l->rc = rc < 0 ? rc : WKIM_OK;
    if (p->sleeping)
        s->complete = p->built;
    if (s->limits.age_s != limits->age_s || s->limits.messages != limits->messages ||
        s->limits.bytes != limits->bytes || l->now_ms + SET_BACK_MS < s->written_ms)
        s->complete = false;
    if (s->complete && marks.left)
        return;
    s->generation++;
    s->limits = *limits;
    due_save_state(l);
}

static void due_run_phase(struct im_look *l)
{
    struct im_pass *p = &l->pass;

    switch (p->phase) {
    case EXPIRED: im_look_over(l); break;
    case SURVEY: im_look_survey(l); break;
    case BEGIN: due_begin(l); break;
    case MARKED: due_check_index(l, IM_DUE_MARK, &p->marks_from, p->state.generation - 1); break;
    case QUEUED: due_check_index(l, IM_DUE_QUEUE, &p->queue_from, p->until_ms); break;
    case WITH_MESSAGES: due_check_with_messages(l); break;
    default: due_check_with_holes(l); break;
    }
}

/* A slot in which nothing has a limit needs no index, and its sends then write no marks. */
static enum phase due_end_of_pass(const struct im_look *l)
{
    if (l->old_limits_sleep && !l->has_awake && l->pass.phase <= BEGIN)
        return BEGIN;
    return l->pass.state.complete ? WITH_MESSAGES : END;
}

void im_look_pass(struct im_look *l)
{
    struct im_pass *p = &l->pass;

    while (l->rc == WKIM_OK && !l->more) {
        due_run_phase(l);
        if (l->rc != WKIM_OK || l->more)
            break;
        wk_buf_fini(&l->cursor);
        p->phase++;
        if (p->phase >= due_end_of_pass(l)) {
            p->phase = EXPIRED;
            break;
        }
        l->more = l->out.n || l->edits.n; /* the next phase must see their effects */
    }
    /* After a step back, timestamps were corrected for another time than that of this look. */
    if (l->im->opt.clock && wk_clock_age_ms(l->im->opt.clock) + CLOCK_SKEW_MS < l->age_ms)
        l->rc = WKIM_ECONFLICT;
    if (l->edits.n || l->edits.oom)
        im_look_emit(l, IM_DUE, &l->edits);
}
