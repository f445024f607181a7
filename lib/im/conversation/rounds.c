/* Asks the channels' slots about the items of a view.  A caller names the parts of the channels'
 * state that it needs (channel/state.h).  IM_CHANNEL_STATE brings several of them in one round,
 * with one request for each slot.  A single part has an operation of its own.
 * Either way the items end up with the same facts. */
#include "im/conversation/view.h"
#include "im/access_requests.h"
#include "im/conversation/counts.h"
#include "im/conversation/state.h"

/* How one operation is asked.  take() returns WKIM_OK, or why the item is unresolved. */
struct im_conv_round {
    uint16_t op, op_as; /* for a back-end, and for an enforced view */
    void (*begin)(const struct im_conv_view *v, struct wk_buf *request);
    void (*put)(const struct im_conv_view *v, const struct im_state_item *item,
                struct wk_buf *request);
    int (*take)(const struct im_conv_view *v, struct im_conv_item *it, struct wk_cursor *answer);
};

static bool rounds_is_catch_up(const struct im_conv_view *v)
{
    return v->call->op == IM_CONV_CATCH_UP;
}

/* An admission after a recorded denial will count as a revision (withheld.c). */
static struct im_state_item rounds_item(const struct im_conv_view *v, const struct im_conv_item *it)
{
    return (struct im_state_item){ .key = { it->type, im_conv_view_id(v, it) },
                                   .changed = it->absent || it->row.withheld ||
                                              it->row.updated_ms >= v->since_ms,
                                   .revised = it->revised || it->row.withheld,
                                   .from = it->from,
                                   .read = it->row.read_seq,
                                   .forced = im_conv_forced(&it->row),
                                   .hidden = it->row.deleted_seq,
                                   .known = v->stale ? 0 : it->known };
}

/* Half of a page's bytes are dealt out to the slots, and the other half to the items. */
static uint32_t rounds_spare(const struct im_conv_view *v)
{
    return (uint32_t)(im_page_bytes(v->enforce) / 2 /
                      wk_cluster_slot_count(wk_slot_cluster(v->is->slot)));
}

static uint32_t rounds_share(const struct im_conv_view *v)
{
    return (uint32_t)(im_page_bytes(v->enforce) / 2 / v->n);
}

static void rounds_put_key(const struct im_conv_view *v, const struct im_state_item *item,
                           struct wk_buf *request)
{
    (void)v;
    im_channel_key_encode(request, item->key.type, item->key.id);
}

/* ---- one part -------------------------------------------------------------------------------- */

static void rounds_begin_changed(const struct im_conv_view *v, struct wk_buf *request)
{
    im_unchanged_encode(
        request,
        &(struct im_unchanged){ .uid = v->uid, .enforce = v->enforce, .since_ms = v->since_ms });
}

static int rounds_take_changed(const struct im_conv_view *v, struct im_conv_item *it,
                               struct wk_cursor *answer)
{
    const struct im_state_item item = rounds_item(v, it);

    it->omit = im_state_has_no_news(&item, rounds_is_catch_up(v), wk_cursor_u64(answer));
    return WKIM_OK;
}

static void rounds_begin_revised(const struct im_conv_view *v, struct wk_buf *request)
{
    im_revised_encode(request,
                      &(struct im_revised){ .since_ms = v->since_ms, .with_settings = v->enforce });
}

static int rounds_take_revised(const struct im_conv_view *v, struct im_conv_item *it,
                               struct wk_cursor *answer)
{
    (void)v;
    it->revised = wk_cursor_u8(answer);
    return WKIM_OK;
}

static void rounds_begin_access(const struct im_conv_view *v, struct wk_buf *request)
{
    im_access_encode(request, &(struct im_access){ .uid = v->uid });
}

static void rounds_admit(struct im_conv_item *it, bool denied, uint64_t first_seq)
{
    it->omit = it->denied = denied;
    im_state_hide_before(first_seq, &it->row.deleted_seq, &it->from);
}

static int rounds_take_access(const struct im_conv_view *v, struct im_conv_item *it,
                              struct wk_cursor *answer)
{
    struct im_access_item access;
    (void)v;

    (void)im_access_item_take(&access, answer);
    rounds_admit(it, -access.error == WKIM_EDENIED, access.first_seq);
    return it->denied ? WKIM_OK : -access.error;
}

static void rounds_begin_newest(const struct im_conv_view *v, struct wk_buf *request)
{
    wk_buf_str(request, v->uid);
}

static void rounds_put_newest(const struct im_conv_view *v, const struct im_state_item *item,
                              struct wk_buf *request)
{
    (void)v;
    im_newest_item_encode(
        request,
        &(struct im_newest_item){ .key = item->key, .from = item->from, .hidden = item->hidden });
}

static int rounds_take_newest(const struct im_conv_view *v, struct im_conv_item *it,
                              struct wk_cursor *answer)
{
    (void)v;
    it->head.newest_seq = wk_cursor_u64(answer);
    it->head.newest_ms = wk_cursor_u64(answer);
    return WKIM_OK;
}

static void rounds_begin_unread(const struct im_conv_view *v, struct wk_buf *request)
{
    im_counts_begin_request(request, v->uid);
}

static void rounds_put_unread(const struct im_conv_view *v, const struct im_state_item *item,
                              struct wk_buf *request)
{
    (void)v;
    im_counts_put_item(request, 0, item);
}

static int rounds_take_unread(const struct im_conv_view *v, struct im_conv_item *it,
                              struct wk_cursor *answer)
{
    (void)v;
    it->news = wk_cursor_u64(answer);
    return WKIM_OK;
}

static void rounds_begin_head(const struct im_conv_view *v, struct wk_buf *request)
{
    im_heads_encode(request, &(struct im_heads){ .uid = v->uid, .spare = rounds_spare(v) });
}

static void rounds_put_head_in(const struct im_conv_view *v, const struct im_state_item *item,
                               uint32_t share, struct wk_buf *request)
{
    im_heads_item_encode(request, &(struct im_heads_item){ .key = item->key,
                                                           .from = item->from,
                                                           .count = v->count,
                                                           .read = item->read,
                                                           .forced = item->forced,
                                                           .hidden = item->hidden,
                                                           .share = share });
}

static void rounds_put_head(const struct im_conv_view *v, const struct im_state_item *item,
                            struct wk_buf *request)
{
    rounds_put_head_in(v, item, rounds_share(v), request);
}

static int rounds_take_head(const struct im_conv_view *v, struct im_conv_item *it,
                            struct wk_cursor *answer)
{
    (void)v;
    it->has_head = im_head_take(&it->head, answer);
    return WKIM_OK;
}

/* By the bits of enum im_state_part. */
static const struct im_conv_round rounds_of_part[] = {
    { IM_UNCHANGED, IM_UNCHANGED, rounds_begin_changed, rounds_put_key, rounds_take_changed },
    { IM_REVISED, IM_REVISED, rounds_begin_revised, rounds_put_key, rounds_take_revised },
    { IM_ACCESS, IM_ACCESS, rounds_begin_access, rounds_put_key, rounds_take_access },
    { IM_NEWEST, IM_NEWEST, rounds_begin_newest, rounds_put_newest, rounds_take_newest },
    { IM_UNREAD, IM_UNREAD, rounds_begin_unread, rounds_put_unread, rounds_take_unread },
    { IM_HEADS, IM_HEADS_AS, rounds_begin_head, rounds_put_head, rounds_take_head },
};

/* ---- several parts --------------------------------------------------------------------------- */

static void rounds_begin_state(const struct im_conv_view *v, struct wk_buf *request)
{
    const struct im_state_request r = { .uid = v->uid,
                                        .parts = v->asked,
                                        .enforce = v->enforce,
                                        .catch_up = rounds_is_catch_up(v),
                                        .since_ms = v->since_ms,
                                        .count = v->count,
                                        .share = rounds_share(v),
                                        .spare = rounds_spare(v),
                                        .heads_max = v->asked & IM_STATE_NEWEST ? v->heads_ahead
                                                                                : UINT32_MAX };

    im_state_request_encode(request, &r);
}

static void rounds_put_state(const struct im_conv_view *v, const struct im_state_item *item,
                             struct wk_buf *request)
{
    (void)v;
    im_state_item_encode(request, item);
}

static int rounds_take_state(const struct im_conv_view *v, struct im_conv_item *it,
                             struct wk_cursor *answer)
{
    struct im_state_facts facts;

    it->omit = !wk_cursor_u8(answer);
    if (it->omit)
        return WKIM_OK;
    (void)im_state_facts_take(&facts, answer);
    rounds_admit(it, facts.denied, facts.first_seq);
    it->revised |= facts.revised;
    it->news |= facts.unread != 0;
    if (facts.has_head)
        (void)rounds_take_head(v, it, answer);
    /* The newest message chose where the head begins, so the two must agree. */
    if ((v->asked & IM_STATE_NEWEST) &&
        (!it->has_head || it->head.newest_seq != facts.newest_seq)) {
        it->head.newest_seq = facts.newest_seq;
        it->head.newest_ms = facts.newest_ms;
        im_conv_item_drop_head(it);
    }
    return WKIM_OK;
}

static const struct im_conv_round rounds_of_state = { IM_CHANNEL_STATE, IM_CHANNEL_STATE,
                                                      rounds_begin_state, rounds_put_state,
                                                      rounds_take_state };

/* ---- running them ---------------------------------------------------------------------------- */

static bool rounds_is_one(uint8_t parts)
{
    return !(parts & (parts - 1));
}

static const struct im_conv_round *rounds_under_way(const struct im_conv_view *v)
{
    return rounds_is_one(v->asked) ? &rounds_of_part[__builtin_ctz(v->asked)] : &rounds_of_state;
}

/* The parts of the next round. */
static uint8_t rounds_choose(const struct im_conv_view *v)
{
    const uint8_t before_access = v->wanted & (IM_STATE_ACCESS - 1);

    if (v->access_apart && (v->wanted & IM_STATE_ACCESS))
        return before_access ? before_access : IM_STATE_ACCESS;
    return v->wanted;
}

/* An item that lacks only its head is not omitted, so a list still tells its settings. */
static void rounds_take(struct im_conv_view *v)
{
    const struct im_conv_round *round = rounds_under_way(v);

    for (size_t i = 0; v->rc == WKIM_OK && i < v->n; i++) {
        struct im_conv_item *it = &v->items[i];
        if (it->omit)
            continue;
        struct wk_cursor *answer = wk_scatter_answer(v->heads, it->slot);
        int rc = wk_scatter_code_of(v->heads, it->slot);
        if (rc == WKIM_OK) {
            rc = round->take(v, it, answer);
            v->rc = answer->bad ? WKIM_EPROTO : v->partial ? WKIM_OK : rc;
        }
        it->unresolved = rc != WKIM_OK;
        it->omit |= it->unresolved && v->asked != IM_STATE_HEAD;
    }
    v->wanted &= (uint8_t)~v->asked;
}

static void rounds_next(struct im_conv_view *v);

static void rounds_answered(struct wk_scatter *answers)
{
    struct im_conv_view *v = wk_scatter_user(answers);

    v->rc = v->partial && !wk_scatter_is_refused(answers) ? WKIM_OK : wk_scatter_code(answers);
    if (!rounds_is_one(v->asked) && (v->asked & IM_STATE_ACCESS) && wk_scatter_sum(answers))
        v->access_apart = true; /* another node has a data source */
    else
        rounds_take(v);
    rounds_next(v);
}

static void rounds_send(struct im_conv_view *v)
{
    const struct im_conv_round *round = rounds_under_way(v);

    for (size_t i = 0; i < v->n; i++) {
        struct im_conv_item *it = &v->items[i];
        if (it->omit)
            continue;
        const struct im_state_item item = rounds_item(v, it);
        it->slot = im_channel_slot(wk_slot_cluster(v->is->slot), it->type, item.key.id);
        struct wk_buf *request = wk_scatter_request(v->heads, it->slot);
        if (!request->n)
            round->begin(v, request);
        round->put(v, &item, request);
    }
    wk_scatter_share_memory(v->heads, v->call->memory);
    wk_scatter_send(v->heads, v->enforce ? round->op_as : round->op, rounds_answered, v);
}

static void rounds_next(struct im_conv_view *v)
{
    if (v->rc == WKIM_OK && v->wanted) {
        for (size_t i = 0; i < v->n; i++) {
            if (v->items[i].has_head)
                im_conv_item_drop_head(&v->items[i]);
        }
        wk_scatter_free(v->heads);
        v->rc = wk_scatter_new(&v->heads, wk_slot_cluster(v->is->slot), wk_slot_shard(v->is->slot));
    }
    if (v->rc == WKIM_OK && v->wanted) {
        v->asked = rounds_choose(v);
        rounds_send(v);
    } else if (v->rc == WKIM_OK && v->records_access) {
        im_conv_view_mark_withheld(v);
    } else {
        v->done(v);
    }
}

void im_conv_view_read(struct im_conv_view *v, uint8_t parts, void (*done)(struct im_conv_view *v))
{
    const struct im *im = v->is->im;

    if (!v->since_ms)
        parts &= (uint8_t)~(IM_STATE_CHANGED | IM_STATE_REVISED);
    if (!v->enforce)
        parts &= (uint8_t)~IM_STATE_ACCESS;
    if ((parts & IM_STATE_NEWEST) && !v->heads_ahead)
        parts &= (uint8_t)~IM_STATE_HEAD;
    v->wanted = parts;
    v->records_access = v->followed && (parts & IM_STATE_ACCESS);
    v->access_apart |= im_state_has_source(im);
    v->done = done;
    rounds_next(v);
}

/* ---- the messages that had no room ----------------------------------------------------------- */

static void rounds_ask_again(struct im_conv_view *v, const struct im_conv_item *it, size_t share)
{
    const struct im_state_item item = rounds_item(v, it);
    struct wk_buf *request = wk_scatter_request(v->again, it->slot);

    if (!request->n)
        im_heads_encode(request, &(struct im_heads){ .uid = v->uid });
    rounds_put_head_in(v, &item, (uint32_t)share, request);
}

/* Where the second answer fails or has nothing any more, the first one stands. */
static void rounds_filled(struct wk_scatter *again)
{
    struct im_conv_view *v = wk_scatter_user(again);

    if (wk_scatter_is_refused(again)) /* nothing would tell the caller that messages are missing */
        v->rc = WKIM_EBUSY;
    for (size_t i = 0; i < v->n; i++) {
        struct im_conv_item *it = &v->items[i];
        struct im_head head;
        if (!it->head.cut || wk_scatter_code_of(again, it->slot) != WKIM_OK)
            continue;
        if (im_head_take(&head, wk_scatter_answer(again, it->slot)) && head.newest_seq)
            it->head = head;
    }
    im_conv_view_drop_blocked_mentions(v);
}

void im_conv_view_answer(struct im_conv_view *v, void (*encode)(struct im_conv_view *v),
                         void (*done)(struct im_conv_view *v))
{
    const size_t page = im_page_bytes(v->enforce);
    size_t used = 0, cut = 0;

    v->encode = encode;
    v->done = done;
    for (size_t i = 0; i < v->n; i++) {
        used += im_conv_item_bytes(&v->items[i]);
        cut += v->items[i].head.cut;
    }
    if (v->rc == WKIM_OK && cut && used < page)
        v->rc = wk_scatter_new(&v->again, wk_slot_cluster(v->is->slot), wk_slot_shard(v->is->slot));
    if (!cut || !v->again) {
        im_conv_view_drop_blocked_mentions(v);
        return;
    }
    for (size_t i = 0; i < v->n; i++) {
        const struct im_conv_item *it = &v->items[i];
        if (it->head.cut)
            rounds_ask_again(v, it, im_conv_item_bytes(it) + (page - used) / cut);
    }
    wk_scatter_share_memory(v->again, v->call->memory);
    wk_scatter_send(v->again, v->enforce ? IM_HEADS_AS : IM_HEADS, rounds_filled, v);
}
