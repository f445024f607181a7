/* SENDs to channels that an outside data source knows.  A SEND waits until the source has answered
 * what it needs; those of one channel keep their order.  apply() never asks.  The members that an
 * answer names get their conversation rows by a command of their own, which is in the log before
 * the message that made them known.  First messages wait here for their charge (new_chat.c). */
#include "im/message/internal.h"
#include "im/client.h"
#include <wkim/channel.h>
#include "im/channel/channel.h"
#include "im/deliver/pace.h"

#define WAITING_MAX 10000            /* SENDs of one shard */
#define WAITING_BYTES_MAX 67108864   /* of them */
#define SETTLE_MAX 3                 /* times for one queue: the list changes while it is written */
#define TURN_AGAIN_MS 20             /* other shards do not tell when they have their answers */

/* A channel, or a person as receiver, with SENDs that wait. */
struct im_source {
    struct wk_map_entry entry;
    struct wk_list calls;       /* struct wk_call.link, in order of arrival */
    struct wk_list system_link; /* im_shard.system_waiters */
    struct wk_list turn_link;   /* im_shard.turn_sources: nothing is asked for it meanwhile */
    uint64_t turn_until_ms;
    struct im_slot *is;
    const struct wk_call *user; /* the last of the calls that needs no turn, or NULL */
    bool running;               /* source_run_calls is on the stack: it must not begin twice */
    bool again;                 /* ... and goes on once more when it ends */
    bool settling;              /* IM_SOURCE_SET is under way; the SENDs wait for it */
    bool unsettled;             /* it failed: the SENDs that wait go without the rows */
    const struct wk_quota *quota; /* of the class that is charged for charged_lists */
    uint32_t charged_lists;     /* as wants.lists; in im.questions once it has its turn */
    struct im_chat_charge chat;
    uint8_t settles;            /* at most SETTLE_MAX */
    uint8_t type;
    uint16_t id_len;
    uint8_t key[];              /* type, id */
};

static uint64_t source_mark(const struct im *im, uint32_t shard)
{
    return im->opt.source.system ? im->opt.source.mark(im->opt.user, shard) : 0;
}

static wkim_slice source_id(const struct im_source *src)
{
    return wk_slice(src->key + 1, src->id_len);
}

/* ---- what a SEND needs ----------------------------------------------------------------------- */

struct wants {
    struct im_send_head head;
    struct wk_record record;
    wkim_channel_id channel;
    uint8_t type;
    wkim_slice id;     /* the channel asked about */
    wkim_slice uid[2]; /* who may be a system account; NULL: nobody */
    uint32_t lists;    /* bits 1 << im_source_cmd */
};

static void source_want_of_peer(const struct im_slot *is, const struct wk_record *r,
                                struct wants *w)
{
    w->type = WKIM_CHANNEL_PERSON;
    w->id = im_addressee(&w->channel, r->from_uid);
    w->uid[0] = r->from_uid;
    w->uid[1] = w->id;
    if (!is->im->opt.source.members)
        return;
    w->lists = 1u << IM_SOURCE_DENY;
    if (!is->im->opt.allowlist_off_of_person)
        w->lists |= 1u << IM_SOURCE_ALLOW;
}

static void source_want_of_channel(const struct im_slot *is, const struct im_send_head *h,
                                   const struct wk_record *r, struct wants *w)
{
    const uint8_t type = w->channel.channel_type;
    bool open = h->bits & IM_SEND_API ? im_open_type(type) : im_open_to_users(is->im, type);
    bool own = type == WKIM_CHANNEL_VISITORS && wk_slice_eq(r->channel_id, r->from_uid);
    bool checked = !(h->bits & IM_SEND_API) && type != WKIM_CHANNEL_PERSON &&
                   (!open || (type == WKIM_CHANNEL_VISITORS && !own));

    w->type = type;
    w->id = w->channel.base;
    if (checked)
        w->uid[0] = r->from_uid;
    if (!im_source_owns(is->im, type) || h->bits & IM_SEND_LIST)
        return;
    w->lists = 1u << IM_SOURCE_SUBSCRIBERS;
    if (checked)
        w->lists |= 1u << IM_SOURCE_ALLOW | 1u << IM_SOURCE_DENY;
    if (!is->im->opt.clients.deny_mutes) /* denied members get no copy */
        w->lists |= 1u << IM_SOURCE_DENY;
    if (is->im->opt.source.info && !open)
        w->lists |= 1u << IM_SOURCE_INFO;
}

static void source_want_of_ask(const struct im_slot *is, const struct im_source_ask *ask,
                               struct wants *w)
{
    w->record = (struct wk_record){ .channel_type = ask->key.type, .channel_id = ask->key.id,
                                    .from_uid = ask->uid };
    w->channel = im_key_id(&ask->key);
    w->head.bits = im_action_writes(ask->action) ? 0 : IM_SEND_API; /* no allow list is needed */
    source_want_of_channel(is, &w->head, &w->record, w);
    w->head.bits = 0; /* the quota is the user's */
    if (ask->only_list)
        w->lists = 1u << ask->only_list;
    else if (w->lists)
        w->lists |= 1u << IM_SOURCE_DENY;
}

/* False: the call is malformed; message.c refuses it. */
static bool source_want(const struct im_slot *is, const struct wk_call *c, struct wants *w)
{
    *w = (struct wants){ 0 };
    if (c->op == IM_ACCESS) {
        source_want_of_ask(is, WK_CONTAINER(c, struct im_source_ask, call), w);
        return true;
    }
    if (im_send_read(&w->head, &w->record, &w->channel, wk_blob_slice(c->in)) != WKIM_OK)
        return false;
    if (c->op == IM_SEND_PEER)
        source_want_of_peer(is, &w->record, w);
    else
        source_want_of_channel(is, &w->head, &w->record, w);
    return true;
}

/* ---- system accounts ------------------------------------------------------------------------- */

/* Whether system accounts are known well enough to check the SEND now.  The first SEND asks for
 * them.  After a failure senders count as ordinary users, and the next SEND asks again. */
static bool source_system_known(struct im_slot *is, const struct wants *w, uint64_t since)
{
    struct im_shard *sh = im_shard_of(is);

    if (sh->system_source || !w->uid[0].p || wk_slice_eq(w->uid[0], WK_LIT(WKIM_SYSTEM_UID)) ||
        sh->system_failed_at > since || !is->im->opt.source.system)
        return true;
    im_system_expect(is->im, wk_slot_shard(is->slot)->index);
    return sh->system_slow;
}

static void source_run(struct im_source *src);

static void source_take_news(struct wk_shard *s, struct wk_post *p)
{
    struct im_system_news *news = WK_CONTAINER(p, struct im_system_news, post);
    struct im_shard *sh = &news->im->shards[s->index];
    struct wk_list waiters, *n;

    atomic_store(&news->queued, false);
    struct im_members *uids = atomic_exchange(&news->uids, NULL);
    sh->system_asked = false;
    sh->system_slow = atomic_load(&news->slow);
    sh->system_failed_at = uids ? 0 : source_mark(news->im, s->index);
    if (uids) {
        im_members_unref(sh->system_source);
        sh->system_source = uids;
    }
    wk_list_init(&waiters);
    while ((n = wk_list_pop(&sh->system_waiters)))
        wk_list_push(&waiters, n);
    while ((n = wk_list_pop(&waiters)))
        source_run(WK_CONTAINER(n, struct im_source, system_link));
}

void im_source_system(struct im *im, struct im_members *uids, bool slow)
{
    for (uint32_t i = 0; i < im->opt.n_shards; i++) {
        struct im_system_news *news = &im->shards[i].system_news;
        if (uids)
            im_members_unref(atomic_exchange(&news->uids, im_members_ref(uids)));
        atomic_store(&news->slow, slow);
        if (atomic_exchange(&news->queued, true))
            continue;
        news->post.run = source_take_news;
        wk_shard_post(&im->opt.shards[i], &news->post);
    }
    im_members_unref(uids);
}

/* ---- members become conversation rows -------------------------------------------------------- */

struct settle {
    struct wk_call call;
    struct im *im;
    enum wk_class cls;
    uint32_t rows; /* its part of im.unwritten_rows */
    uint8_t type;
    uint16_t id_len;
    uint8_t id[];
};

static struct im_source *source_find(const struct im_slot *is, uint8_t type, wkim_slice id)
{
    uint8_t key[1 + 2 * WK_ID_BYTES_MAX];

    if (!is->sources.count || id.n > 2 * WK_ID_BYTES_MAX)
        return NULL;
    key[0] = type;
    if (id.n)
        memcpy(key + 1, id.p, id.n);
    struct wk_map_entry *e = wk_map_get(&is->sources, wk_slice(key, id.n + 1));
    return e ? WK_CONTAINER(e, struct im_source, entry) : NULL;
}

static struct im_source *source_find_in(struct im *im, uint32_t slot, uint8_t type, wkim_slice id)
{
    struct im_slot *is = im_slot_of(wk_cluster_slot(im->opt.cluster, slot));
    return is ? source_find(is, type, id) : NULL;
}

static void source_settled(struct wk_call *c)
{
    struct settle *st = WK_CONTAINER(c, struct settle, call);
    struct im_source *src = source_find_in(st->im, c->slot, st->type, wk_slice(st->id, st->id_len));

    st->im->unwritten_rows[st->cls] -= st->rows;
    if (c->code != WKIM_OK)
        wk_log(st->im->opt.log, WK_LOG_WARN, "im", "members_without_conversation",
               "type=%u reason=\"%s\"", st->type, wkim_strerror(c->code));
    if (src) {
        src->settling = false;
        src->unsettled = c->code != WKIM_OK;
    }
    wk_call_fini(c);
    wk_free(st);
    if (src)
        source_run(src);
}

static int source_settle(struct im_slot *is, struct im_source *src, const struct im_members *m,
                         const struct wk_quota *q)
{
    wkim_slice id = source_id(src);
    struct settle *st = wk_calloc(1, sizeof(*st) + id.n + 1);
    struct wk_buf b = WK_BUF_INIT;

    im_channel_key_encode(&b, src->type, id);
    wk_buf_u8(&b, WK_LIST_SOURCE);
    wk_buf_u8(&b, WKIM_LIST_OP_SET);
    wk_buf_u64(&b, wk_slot_shard(is->slot)->wall_ms);
    struct im_members_at at = { 0 };
    wkim_slice uid;
    while (im_members_next(m, &at, &uid))
        wk_buf_str(&b, uid);
    struct wk_blob *in = st && !b.oom ? wk_blob_copy(b.p, b.n) : NULL;
    wk_buf_fini(&b);
    if (!in) {
        wk_free(st);
        return WKIM_ENOMEM;
    }
    st->im = is->im;
    st->cls = q->cls;
    st->rows = m->n;
    is->im->unwritten_rows[st->cls] += st->rows;
    st->type = src->type;
    st->id_len = src->id_len;
    memcpy(st->id, id.p, id.n);
    wk_call_init(&st->call, IM_SOURCE_SET, in, source_settled);
    st->call.origin = wk_slot_shard(is->slot);
    src->settling = true;
    src->settles++;
    wk_slot_send(is->slot, &st->call);
    return WKIM_OK;
}

/* Large channels keep no conversations of their members, as the flag promises. */
static bool source_keeps_rows(struct im_slot *is, struct im_channel *ch, const struct im_known *k)
{
    const struct im_members *m = k->lists[WK_LIST_SUBSCRIBER];

    if (!m || m->n == 0 || !im_known_is_recorded(k, ch->type, &ch->row) ||
        m->serial == ch->source_serial)
        return false; /* an empty answer may be a mistake: nobody's position is dropped for it */
    if (im_known_fits(m))
        return true;
    char id[160];
    wk_log(is->im->opt.log, WK_LOG_WARN, "im", "members_without_conversation",
           "channel=%s type=%u members=%u limit=%d reason=\"too many: mark the channel large\"",
           wk_log_quote(id, sizeof(id), ch->key + 1, ch->id_len), ch->type, m->n,
           WK_LIST_UIDS_MAX);
    ch->source_serial = m->serial;
    return false;
}

static enum im_rows source_see_to_rows(struct im_slot *is, struct im_channel *ch,
                                       const struct im_known *k, const struct wk_quota *q)
{
    struct im_members *stored, *m = k->lists[WK_LIST_SUBSCRIBER];
    struct im_source *src = k->source;

    if (!k->members || !source_keeps_rows(is, ch, k))
        return IM_ROWS_THERE;
    if (im_channel_list(is, ch, WK_LIST_SOURCE, &stored) == WKIM_OK && im_members_same(stored, m)) {
        ch->source_serial = m->serial;
        return IM_ROWS_THERE;
    }
    if (!src || src->settling) /* without src the call is put in line first */
        return IM_ROWS_COMING;
    if (src->unsettled || src->settles == SETTLE_MAX)
        return IM_ROWS_THERE;
    if (!im_budget_takes_rows(is, q, m->n))
        return IM_ROWS_REFUSED;
    src->unsettled = source_settle(is, src, m, q) != WKIM_OK;
    return src->unsettled ? IM_ROWS_THERE : IM_ROWS_COMING;
}

/* ---- one SEND -------------------------------------------------------------------------------- */

void im_known_fini(struct im_known *k)
{
    for (int i = 0; i < WK_LIST_KINDS; i++)
        im_members_unref(k->lists[i]);
}

static bool source_any_system(struct im_slot *is, const struct wants *w)
{
    uint32_t shard = wk_slot_shard(is->slot)->index;

    return (w->uid[0].p && im_is_system(is->im, shard, w->uid[0])) ||
           (w->uid[1].p && im_is_system(is->im, shard, w->uid[1]));
}

/* Asks for everything at once.  WKIM_OK; WKIM_EAGAIN: an answer is to come; WKIM_EBUSY: none is,
 * and the class may not ask for what is missing. */
static int source_gather(struct im_slot *is, struct wants *w, uint64_t since, struct im_known *k)
{
    const struct im_source_options *o = &is->im->opt.source;
    const bool for_user = k->source && k->source->user; /* who waits for no other class */
    const struct wk_quota *q = im_quota_of_send(is->im, &w->head, &w->record);
    const struct im_asker who = { since,
                                  q->source_request_share && !for_user ? q->cls : WK_CLASS_USER };
    bool all = source_system_known(is, w, since), busy = false;

    k->members = w->lists != 0;
    const bool for_delivery =
        !is->im->opt.clients.deny_mutes && w->lists & 1u << IM_SOURCE_SUBSCRIBERS;
    if (all && source_any_system(is, w)) /* they are on no list */
        w->lists &= 1u << IM_SOURCE_SUBSCRIBERS | 1u << IM_SOURCE_INFO |
                    (for_delivery ? 1u << IM_SOURCE_DENY : 0);
    for (int cmd = IM_SOURCE_SUBSCRIBERS; cmd <= IM_SOURCE_INFO; cmd++) {
        struct im_source_known got = { 0 };
        if (!(w->lists & 1u << cmd))
            continue;
        int rc = o->get(is->im->opt.user, wk_slot_id(is->slot), cmd, w->type, w->id, &who, &got);
        if (rc == WKIM_EAGAIN)
            all = false;
        else if (rc == WKIM_EBUSY)
            busy = true;
        else if (rc != WKIM_OK)
            k->failed |= 1u << cmd;
        else if (cmd == IM_SOURCE_INFO)
            k->flags = got.flags;
        else
            k->lists[cmd] = got.members;
    }
    return !all ? WKIM_EAGAIN : busy ? WKIM_EBUSY : WKIM_OK;
}

static enum wk_call_result source_refuse(struct im_slot *is, struct wk_call *c,
                                         const struct wants *w, enum im_refusal why)
{
    atomic_fetch_add_explicit(&is->im->source_refused, 1, memory_order_relaxed);
    im_pace_decided(is, c);
    c->code = WKIM_EDENIED;
    im_refuse(c, why);
    c->number[0] = (uint64_t)w->record.message_id;
    c->number[1] = 0;
    return WK_CALL_DONE;
}

/* A SEND that is done and not refused was not stored, and is on its way. */
static enum wk_call_result source_send(struct im_slot *is, struct wk_call *c,
                                       const struct im_known *known)
{
    const enum wk_call_result res = im_send_admit(is, c, known);

    if (res == WK_CALL_DONE || res == WK_CALL_PROPOSE)
        im_pace_decided(is, c);
    if (res == WK_CALL_DONE && c->code == WKIM_OK && im_window_holds(is, c))
        return WK_CALL_PENDING;
    return res;
}

static void source_charged(struct im *im, uint32_t slot, struct wk_channel_key key,
                           struct im_chat_charge answer)
{
    struct im_source *src = source_find_in(im, slot, key.type, key.id);

    if (src && src->chat.state == IM_CHAT_ASKED && src->chat.payer == answer.payer) {
        src->chat = answer;
        source_run(src);
    }
}

static enum wk_call_result source_attempt(struct im_slot *is, struct wk_call *c,
                                          struct im_source *src, uint64_t since)
{
    struct im_known k = { .source = src, .chat = src ? &src->chat : NULL,
                          .charged = source_charged, .settle = source_see_to_rows };
    enum wk_call_result res = IM_SEND_WAITS;
    struct wants w;
    const int rc = source_want(is, c, &w) ? source_gather(is, &w, since, &k) : WKIM_OK;

    if (rc == WKIM_OK && c->op == IM_ACCESS) {
        WK_CONTAINER(c, struct im_source_ask, call)->known = k;
        return WK_CALL_DONE;
    }
    if (rc == WKIM_EBUSY)
        res = source_refuse(is, c, &w, IM_REFUSED_VISITORS_SOURCE);
    else if (rc == WKIM_OK)
        res = c->op == IM_SEND_PEER ? im_send_peer_admit(is, c, &k) : source_send(is, c, &k);
    im_known_fini(&k);
    return res;
}

static uint32_t source_questions(uint32_t lists)
{
    return (uint32_t)__builtin_popcount(lists);
}

static bool source_has_turn(const struct im_source *src)
{
    return wk_list_empty(&src->turn_link);
}

static void source_give_turns(struct wk_timer *t);

/* False: there is no memory for the timer.  Moving an armed one needs none. */
static bool source_give_turns_at(struct im_slot *is, uint64_t at_ms)
{
    struct wk_timer *t = &im_shard_of(is)->turn_timer;

    t->fire = source_give_turns;
    return wk_timer_arm(&wk_slot_shard(is->slot)->timers, t, at_ms) == WKIM_OK;
}

static void source_free(struct im_source *src)
{
    struct im_shard *sh = im_shard_of(src->is);

    WK_ASSERT(wk_list_empty(&src->calls));
    wk_map_remove(&src->is->sources, &src->entry);
    wk_list_remove(&src->system_link);
    if (source_has_turn(src))
        src->is->im->questions[src->quota->cls] -= source_questions(src->charged_lists);
    wk_list_remove(&src->turn_link);
    if (src->charged_lists && sh->turn_timer.pos)
        (void)source_give_turns_at(src->is, wk_slot_shard(src->is->slot)->now_ms);
    wk_free(src);
}

static void source_count_waiting(struct im_slot *is, const struct wk_call *c, bool more)
{
    struct im_shard *sh = im_shard_of(is);

    sh->waiting += more ? 1u : UINT32_MAX;
    sh->waiting_bytes += more ? wk_blob_slice(c->in).n : (size_t)0 - wk_blob_slice(c->in).n;
    atomic_fetch_add_explicit(&is->im->source_waiting, more ? 1u : UINT64_MAX,
                              memory_order_relaxed);
}

static void source_conclude(struct im_slot *is, struct wk_call *c, enum wk_call_result res)
{
    if (res == WK_CALL_DONE && c->op == IM_ACCESS)
        c->done(c);
    else if (res == WK_CALL_DONE)
        wk_call_finish(c);
    else if (res == WK_CALL_PROPOSE)
        wk_slot_propose(is->slot, c);
}

/* SENDs from the head on, until one has to wait. */
static void source_run_calls(struct im_source *src)
{
    struct im_slot *is = src->is;
    struct wk_list *n;

    while ((n = wk_list_pop(&src->calls))) {
        struct wk_call *c = WK_CONTAINER(n, struct wk_call, link);
        uint64_t since = c->number[1];
        source_count_waiting(is, c, false);
        c->number[1] = 0;
        enum wk_call_result res = source_attempt(is, c, src, since);
        if (res == IM_SEND_WAITS) {
            c->number[1] = since;
            source_count_waiting(is, c, true);
            wk_list_push(src->calls.next, &c->link); /* to the head */
            break;
        }
        if (src->user == c)
            src->user = NULL;
        source_conclude(is, c, res);
    }
}

static void source_run(struct im_source *src)
{
    if (!source_has_turn(src))
        return;
    if (src->running) {
        src->again = true;
        return;
    }
    src->running = true;
    do {
        src->again = false;
        source_run_calls(src);
    } while (src->again);
    src->running = false;
    struct im_shard *sh = im_shard_of(src->is);
    if (wk_list_empty(&src->calls) && !src->settling) {
        source_free(src);
    } else if (sh->system_asked && wk_list_empty(&src->system_link)) {
        wk_list_push(&sh->system_waiters, &src->system_link);
    }
}

/* ---- SENDs that wait ------------------------------------------------------------------------- */

static struct im_source *source_new(struct im_slot *is, uint8_t type, wkim_slice id)
{
    struct im_source *src = NULL;

    if (id.n <= 2 * WK_ID_BYTES_MAX)
        src = wk_calloc(1, sizeof(*src) + id.n + 1);
    if (!src)
        return NULL;
    src->is = is;
    src->quota = &is->im->opt.quotas[WK_CLASS_USER];
    src->type = src->key[0] = type;
    src->id_len = (uint16_t)id.n;
    if (id.n)
        memcpy(src->key + 1, id.p, id.n);
    wk_list_init(&src->calls);
    wk_list_init(&src->system_link);
    wk_list_init(&src->turn_link);
    if (wk_map_put(&is->sources, &src->entry, wk_slice(src->key, id.n + 1)) != WKIM_OK) {
        wk_free(src);
        return NULL;
    }
    return src;
}

/* What a SEND needs that is not known, not asked for, and not counted in src (may be NULL). */
static uint32_t source_new_lists(const struct im_slot *is, const struct im_source *src,
                                 const struct wants *w)
{
    const struct im_options *o = &is->im->opt;
    uint32_t lists = w->lists & ~(src ? src->charged_lists : 0);

    for (int cmd = IM_SOURCE_SUBSCRIBERS; cmd <= IM_SOURCE_INFO; cmd++) {
        if (lists & 1u << cmd &&
            o->source.knows(o->user, wk_slot_id(is->slot), cmd, w->type, w->id))
            lists &= ~(1u << cmd);
    }
    return lists;
}

/* The time from which a class may ask for these lists, or should look again. */
static uint64_t source_ready_ms(const struct im_slot *is, const struct wk_quota *q, uint32_t lists)
{
    const struct im_options *o = &is->im->opt;

    if (!lists)
        return 0;
    const uint32_t asked = is->im->questions[q->cls];
    const uint64_t max = wk_quota_share(o->source.questions_max, q->source_request_share);
    if (asked && asked + source_questions(lists) > max)
        return wk_slot_shard(is->slot)->now_ms + TURN_AGAIN_MS;
    return o->source.ready_ms(o->user, wk_slot_id(is->slot), q->cls);
}

static void source_take_turn(struct im_source *src)
{
    wk_list_remove(&src->turn_link);
    src->is->im->questions[src->quota->cls] += source_questions(src->charged_lists);
    source_run(src);
}

/* Frees the source.  The calls that waited for it are in `calls`, and wait no longer. */
static void source_end(struct im_source *src, struct wk_list *calls)
{
    struct im_slot *is = src->is;

    wk_list_init(calls);
    wk_list_move(&src->calls, calls);
    source_free(src);
    for (struct wk_list *n = calls->next; n != calls; n = n->next)
        source_count_waiting(is, WK_CONTAINER(n, struct wk_call, link), false);
}

/* Refuses the SENDs of a source that has not had its turn, and frees it. */
static void source_miss_turn(struct im_source *src)
{
    struct im_slot *is = src->is;
    struct wk_list calls, *n;
    struct wants w;

    source_end(src, &calls);
    while ((n = wk_list_pop(&calls))) {
        struct wk_call *c = WK_CONTAINER(n, struct wk_call, link);
        (void)source_want(is, c, &w);
        source_conclude(is, c, source_refuse(is, c, &w, IM_REFUSED_VISITORS_SOURCE));
    }
}

static void source_give_turns(struct wk_timer *t)
{
    const struct wk_list *all = &WK_CONTAINER(t, struct im_shard, turn_timer)->turn_sources;

    while (!wk_list_empty(all)) {
        struct im_source *src = WK_CONTAINER(all->next, struct im_source, turn_link);
        const uint64_t now_ms = wk_slot_shard(src->is->slot)->now_ms, until_ms = src->turn_until_ms;
        const uint64_t from_ms = source_ready_ms(src->is, src->quota, src->charged_lists);
        if (now_ms >= from_ms)
            source_take_turn(src);
        else if (now_ms < until_ms &&
                 source_give_turns_at(src->is, from_ms < until_ms ? from_ms : until_ms))
            return;
        else
            source_miss_turn(src);
    }
}

/* False: it cannot wait. */
static bool source_wait_for_turn(struct im_source *src)
{
    struct im_shard *sh = im_shard_of(src->is);
    const uint64_t now_ms = wk_slot_shard(src->is->slot)->now_ms;

    src->turn_until_ms = now_ms + src->quota->source_wait_ms;
    wk_list_push(&sh->turn_sources, &src->turn_link);
    return sh->turn_timer.pos || source_give_turns_at(src->is, now_ms);
}

static enum wk_call_result source_admit(struct im_slot *is, struct wk_call *c)
{
    struct im_shard *sh = im_shard_of(is);
    uint64_t since = source_mark(is->im, wk_slot_shard(is->slot)->index);
    struct wants w;

    if (!source_want(is, c, &w))
        return c->op == IM_SEND_PEER ? im_send_peer_admit(is, c, NULL) : source_send(is, c, NULL);
    struct im_source *src = source_find(is, w.type, w.id);
    const struct wk_quota *q = im_quota_of_send(is->im, &w.head, &w.record);
    const bool limited = q->source_request_share;
    const uint32_t lists = limited ? source_new_lists(is, src, &w) : 0;
    const bool may_ask = wk_slot_shard(is->slot)->now_ms >= source_ready_ms(is, q, lists);
    if (!may_ask && src && source_has_turn(src)) /* others would wait with it */
        return source_refuse(is, c, &w, IM_REFUSED_VISITORS_SOURCE);
    if (!src && !lists) { /* limited questions are put only when they are counted */
        enum wk_call_result res = source_attempt(is, c, NULL, since);
        if (res != IM_SEND_WAITS)
            return res;
    }
    const uint32_t most = c->op == IM_ACCESS ? WAITING_MAX / 2 : WAITING_MAX; /* SENDs go first */
    if (sh->waiting >= wk_quota_share(most, q->source_queue_share) ||
        sh->waiting_bytes + wk_blob_slice(c->in).n >
            wk_quota_share(WAITING_BYTES_MAX, q->source_queue_share))
        return source_refuse(is, c, &w, IM_REFUSED_SOURCE_BEHIND);
    bool first = !src;
    if (first)
        src = source_new(is, w.type, w.id);
    if (!src)
        return source_refuse(is, c, &w, IM_REFUSED_SOURCE_BEHIND);
    if (lists)
        src->quota = q;
    if (first && !may_ask && !source_wait_for_turn(src)) {
        source_free(src);
        return source_refuse(is, c, &w, IM_REFUSED_SOURCE_BEHIND);
    }
    src->charged_lists |= lists;
    if (source_has_turn(src))
        is->im->questions[src->quota->cls] += source_questions(lists);
    c->number[1] = since;
    source_count_waiting(is, c, true);
    wk_list_push(&src->calls, &c->link);
    const bool first_user = !limited && !src->user;
    if (!limited)
        src->user = c;
    if (!limited && !source_has_turn(src))
        source_take_turn(src); /* a user waits for nobody's turn */
    else if (first || first_user)
        source_run(src); /* what is asked answers later; conversations are made from here */
    return WK_CALL_PENDING;
}

enum wk_call_result im_send_peer_handle(struct im_slot *is, struct wk_call *c)
{
    return is->im->opt.source.system ? source_admit(is, c) : im_send_peer_admit(is, c, NULL);
}

enum wk_call_result im_send_handle(struct im_slot *is, struct wk_call *c)
{
    const struct im_options *o = &is->im->opt;
    const bool may_wait = o->source.system || o->quotas[WK_CLASS_USER].budgets[WK_BUDGET_NEW_CHATS];
    struct im_send_head h;

    if (im_send_decode(&h, wk_blob_slice(c->in)) == WKIM_OK && h.in_thread && !h.root_seq)
        return im_root_search(is, c, im_send_handle);
    return may_wait ? source_admit(is, c) : source_send(is, c, NULL);
}

void im_source_ask(struct im_slot *is, struct im_source_ask *ask)
{
    const bool needed = ask->only_list || im_action_writes(ask->action)
                            ? is->im->opt.source.system
                            : im_source_owns(is->im, ask->key.type);

    source_conclude(is, &ask->call, needed ? source_admit(is, &ask->call) : WK_CALL_DONE);
}

void im_source_answered(struct im *im, uint32_t slot, uint8_t type, wkim_slice id)
{
    struct im_source *src = source_find_in(im, slot, type, id);

    if (src)
        source_run(src);
}

/* ---- the rest -------------------------------------------------------------------------------- */

void im_source_forget(struct im_slot *is, wkim_slice in)
{
    struct wk_cursor c = wk_cursor(in);
    struct wk_channel_key key;

    if (!is->im->opt.source.members)
        return;
    im_channel_key_decode(&c, &key);
    if (!c.bad)
        is->im->opt.source.forget(is->im->opt.user, wk_slot_id(is->slot), key.type,
                                  im_key_id(&key).base);
}

struct im_source_counts im_source_counts(const struct im *im)
{
    return (struct im_source_counts){
        atomic_load_explicit(&im->source_waiting, memory_order_relaxed),
        atomic_load_explicit(&im->source_refused, memory_order_relaxed),
        atomic_load_explicit(&im->source_lost, memory_order_relaxed)
    };
}

void im_source_open(struct im_slot *is, uint64_t seed)
{
    wk_map_init(&is->sources, seed);
}

void im_source_close(struct im_slot *is)
{
    struct wk_map_entry *e;
    struct wk_list *n;

    while ((e = wk_map_next(&is->sources, NULL))) {
        struct wk_list calls;
        source_end(WK_CONTAINER(e, struct im_source, entry), &calls);
        while ((n = wk_list_pop(&calls))) {
            struct wk_call *c = WK_CONTAINER(n, struct wk_call, link);
            c->number[1] = 0;
            c->code = WKIM_ENOTLEADER;
            c->confirmed = true; /* nothing was done, so the next leader may take it */
            source_conclude(is, c, WK_CALL_DONE);
        }
    }
    wk_map_fini(&is->sources);
    if (is->im->opt.source.members)
        is->im->opt.source.drop(is->im->opt.user, wk_slot_id(is->slot));
}

void im_source_free(struct im *im)
{
    for (uint32_t i = 0; im->shards && i < im->opt.n_shards; i++) {
        im_members_unref(atomic_exchange(&im->shards[i].system_news.uids, NULL));
        im_members_unref(im->shards[i].system_source);
        wk_timer_disarm(&im->opt.shards[i].timers, &im->shards[i].turn_timer);
    }
}
