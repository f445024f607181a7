/* Each copy takes up to three questions: the message; if it is gone, why; and if retention took it,
 * whether its sender has been erased since. */
#include "node/notify/reread.h"

#include <errno.h>
#include <semaphore.h>
#include <time.h>

#include "im/erasure/erasure.h"
#include "im/history_requests.h"
#include "im/parent.h"
#include "im/told.h"
#include "im/told_requests.h"
#include "node/node.h"

#define CALLS_MAX 8 /* at once, so that a long batch does not fill the readers' queue */
#define WAIT_S 15

struct copy {
    struct wk_map_entry entry;
    struct wk_call call;
    struct wk_reread *all;
    struct wk_blob *payload;
    struct wk_record message; /* channel_id and from_uid borrow from names */
    wkim_slice reporter;      /* also in names; empty once it has been asked for */
    enum wk_copy_state state;
    struct wk_buf question; /* It is an im_told, if this asks about users instead of a message. */
    uint32_t question_slot;
    enum wk_told_state told;
    struct wk_buf users;
    uint8_t names[];
};

struct wk_reread {
    struct wkim_node *node;
    struct wk_shard *shard;
    struct wk_post post;
    struct wk_map by_id;
    void (*done)(struct wk_reread *r, void *user);
    void *user;
    sem_t finished;
    _Atomic int refs; /* a waiter may give up before the answers have come */
    bool outlives_retention, posted;
    bool lost_question;   /* There was no memory for one, so the numbers of the others are off. */
    uint32_t failed_slot; /* it is not asked again: each question could take seconds */
    size_t n, max, started, answered;
    struct copy *copies[];
};

struct wk_reread *wk_reread_new(wkim_node *n, size_t max, bool outlives_retention)
{
    struct wk_reread *r = wk_calloc(1, sizeof(*r) + max * sizeof(struct copy *));

    if (!r)
        return NULL;
    r->node = n;
    r->max = max;
    r->refs = 1;
    r->outlives_retention = outlives_retention;
    r->failed_slot = UINT32_MAX;
    wk_map_init(&r->by_id, 0);
    (void)sem_init(&r->finished, 0, 0);
    return r;
}

void wk_reread_free(struct wk_reread *r)
{
    if (!r || atomic_fetch_sub(&r->refs, 1) != 1)
        return;
    for (size_t i = 0; i < r->n; i++) {
        wk_blob_unref(r->copies[i]->payload);
        wk_buf_fini(&r->copies[i]->question);
        wk_buf_fini(&r->copies[i]->users);
        wk_free(r->copies[i]);
    }
    wk_map_fini(&r->by_id);
    (void)sem_destroy(&r->finished);
    wk_free(r);
}

static wkim_slice reread_keep(uint8_t *to, wkim_slice text)
{
    return wk_slice(text.n ? memcpy(to, text.p, text.n) : to, text.n);
}

/* A copy for which there is no memory stays unknown. */
void wk_reread_add(struct wk_reread *r, const struct wk_record *copy, wkim_slice reporter)
{
    if (r->n == r->max || wk_map_get(&r->by_id, wk_slice(&copy->message_id, sizeof(int64_t))))
        return;
    struct copy *c = wk_calloc(1, sizeof(*c) + copy->channel_id.n + copy->from_uid.n + reporter.n);
    if (!c)
        return;
    c->all = r;
    c->message = *copy;
    c->message.channel_id = reread_keep(c->names, copy->channel_id);
    c->message.from_uid = reread_keep(c->names + copy->channel_id.n, copy->from_uid);
    c->reporter = reread_keep(c->names + copy->channel_id.n + copy->from_uid.n, reporter);
    const wkim_slice id = wk_slice(&c->message.message_id, sizeof(int64_t));
    if (wk_map_put(&r->by_id, &c->entry, id) == WKIM_OK)
        r->copies[r->n++] = c;
    else
        wk_free(c);
}

void wk_reread_add_users(struct wk_reread *r, enum wk_told_of what,
                         const struct wk_record *messages, size_t n_messages, wkim_slice uids)
{
    struct copy *c = r->n < r->max && n_messages ? wk_calloc(1, sizeof(*c)) : NULL;
    struct wk_buf items = WK_BUF_INIT;

    r->lost_question |= !c;
    if (!c)
        return;
    const struct wk_channel_key stored = { messages->channel_type, messages->channel_id };
    struct wk_thread_id room;
    const struct wk_channel_key chat = im_parent_key(&stored, &room);
    const wkim_channel_id id = im_key_id(&chat);
    for (const struct wk_record *m = messages; m < messages + n_messages; m++) {
        const bool is_numbered = m->message_seq && !id.command && chat.type == stored.type;
        const struct im_told_item item = { .seq = is_numbered ? m->message_seq : IM_SEQ_UNNUMBERED,
                                           .sender = m->from_uid };
        im_told_item_encode(&items, &item);
    }
    /* The sender names the recipients in a temporary channel, so it has no access rule. */
    const bool account_only = what == WK_TOLD_OF_FRESH_OFFLINE || stored.type == WKIM_CHANNEL_TEMP;
    const enum im_outlet outlet =
        what == WK_TOLD_OF_REMINDER ? IM_OUTLET_REMINDER : IM_OUTLET_OFFLINE;
    im_told_encode(&c->question, &(struct im_told){ .key = { chat.type, id.base },
                                                    .outlet = (uint8_t)outlet,
                                                    .account_only = account_only,
                                                    .messages = wk_buf_slice(&items),
                                                    .uids = uids });
    c->question.oom |= items.oom;
    wk_buf_fini(&items);
    c->question_slot = r->node->started ? wk_cluster_slot_of(r->node->cluster, id.base) : 0;
    c->all = r;
    r->copies[r->n++] = c;
}

bool wk_reread_judges_offline(const wkim_node *n)
{
    return !n->im->opt.lists_sender && !n->im->opt.only_masters_count;
}

enum wk_told_state wk_reread_users(const struct wk_reread *r, size_t question,
                                   struct wk_cursor *users)
{
    *users = wk_cursor(WK_LIT(""));
    if (r->lost_question || question >= r->n)
        return WK_TOLD_UNKNOWN;
    *users = wk_cursor(wk_buf_slice(&r->copies[question]->users));
    return r->copies[question]->told;
}

bool wk_told_next(struct wk_told_user *out, struct wk_cursor *users)
{
    struct im_told_user user = { .messages = 0 };
    const bool found = im_told_user_next(&user, users);

    *out = (struct wk_told_user){ user.uid, user.messages, user.unread };
    return found;
}

enum wk_copy_state wk_reread_state(const struct wk_reread *r, int64_t message_id,
                                   struct wk_blob **payload)
{
    struct wk_map_entry *e = wk_map_get(&r->by_id, wk_slice(&message_id, sizeof(message_id)));
    const struct copy *c = e ? WK_CONTAINER(e, struct copy, entry) : NULL;

    *payload = c ? c->payload : NULL;
    return c ? c->state : WK_COPY_UNKNOWN;
}

/* ---- the questions about one copy ------------------------------------------------------------ */

static void reread_settle(struct copy *c, enum wk_copy_state state)
{
    struct wk_reread *r = c->all;

    if (state == WK_COPY_UNKNOWN)
        r->failed_slot = c->call.slot;
    c->state = state;
    wk_call_fini(&c->call);
    r->answered++;
    if (!r->posted) {
        r->posted = true;
        wk_shard_post(r->shard, &r->post);
    }
}

static void reread_ask(struct copy *c, enum im_op op, uint32_t slot, struct wk_buf *in_take,
                       void (*answered)(struct wk_call *call))
{
    const struct wk_reread *r = c->all;
    struct wk_blob *in = wk_blob_take(in_take);

    wk_call_fini(&c->call);
    wk_call_init(&c->call, (uint16_t)op, in, answered);
    c->call.slot = slot;
    c->call.origin = r->shard;
    if (in && slot != r->failed_slot && r->node->started)
        wk_call_send(r->node->cluster, &c->call);
    else
        reread_settle(c, WK_COPY_UNKNOWN);
}

static void reread_ask_erasure(struct copy *c);

static void reread_not_erased(struct copy *c)
{
    c->message.from_uid = c->reporter;
    c->reporter = WK_LIT("");
    if (c->message.from_uid.n)
        reread_ask_erasure(c);
    else
        reread_settle(c, WK_COPY_VALID);
}

/* Whether the rows that would tell of its deletion or erasure may have been swept. */
static bool reread_is_forgotten(const struct copy *c)
{
    const wkim_node *n = c->all->node;
    const uint64_t after_ms = im_deletion_of(&n->im->opt).retention.forget_ms;

    return after_ms && c->message.timestamp_ms + after_ms <= wk_clock_age_ms(n->clock);
}

static void reread_got_erasure(struct wk_call *call)
{
    struct copy *c = WK_CONTAINER(call, struct copy, call);
    struct im_erasure e;
    const int rc =
        call->code == WKIM_OK ? im_erasure_decode(&e, wk_buf_slice(&call->out)) : call->code;
    const bool signed_up_again =
        rc == WKIM_OK && e.finished_ms && e.finished_ms < c->message.timestamp_ms;

    if (reread_is_forgotten(c))
        reread_settle(c, WK_COPY_REMOVED);
    else if (rc == WKIM_ENOTFOUND || signed_up_again)
        reread_not_erased(c);
    else
        reread_settle(c, rc == WKIM_OK ? WK_COPY_REMOVED : WK_COPY_UNKNOWN);
}

static void reread_ask_erasure(struct copy *c)
{
    struct wk_buf in = WK_BUF_INIT;

    if (!wk_uid_fits(c->message.from_uid)) {
        reread_not_erased(c);
        return;
    }
    wk_buf_str(&in, c->message.from_uid);
    reread_ask(c, IM_ERASURE_GET, IM_ERASURE_SLOT, &in, reread_got_erasure);
}

static void reread_got_cause(struct wk_call *call)
{
    struct copy *c = WK_CONTAINER(call, struct copy, call);

    if (call->code != WKIM_OK)
        reread_settle(c, WK_COPY_UNKNOWN);
    else if (call->number[0])
        reread_settle(c, WK_COPY_REMOVED);
    else
        reread_ask_erasure(c);
}

static void reread_ask_cause(struct copy *c)
{
    const struct im_withdrawn q = { .key = { c->message.channel_type, c->message.channel_id },
                                    .seq = c->message.message_seq,
                                    .expired = im_expired(c->all->shard->clock, &c->message,
                                                          c->all->shard->wall_ms) };
    struct wk_buf in = WK_BUF_INIT;
    const bool expiry_applies = im_deletion_of(&c->all->node->im->opt).retention.on;
    const bool outlives = q.expired ? !expiry_applies : c->all->outlives_retention;

    if (!outlives) {
        reread_settle(c, WK_COPY_REMOVED);
    } else {
        im_withdrawn_encode(&in, &q);
        reread_ask(c, IM_WITHDRAWN, c->call.slot, &in, reread_got_cause);
    }
}

static void reread_got_message(struct wk_call *call)
{
    struct copy *c = WK_CONTAINER(call, struct copy, call);
    struct wk_cursor out = wk_cursor(wk_buf_slice(&call->out));
    struct wk_record now;

    if (call->code != WKIM_OK) {
        reread_settle(c, WK_COPY_UNKNOWN);
    } else if (wk_record_decode(&now, wk_cursor_str(&out)) != WKIM_OK) {
        reread_ask_cause(c);
    } else if (now.message_id != c->message.message_id) { /* a letter from before a restore */
        reread_ask_erasure(c);
    } else if (!now.version) {
        reread_settle(c, WK_COPY_VALID);
    } else {
        const enum wk_copy_state state = now.revoker.n ? WK_COPY_RECALLED : WK_COPY_EDITED;

        c->payload = wk_blob_copy(now.payload.p, now.payload.n);
        reread_settle(c, c->payload ? state : WK_COPY_UNKNOWN);
    }
}

static void reread_ask_message(struct copy *c)
{
    const struct wkim_node *n = c->all->node;
    const struct im_lookup q = { .key = { c->message.channel_type, c->message.channel_id },
                                 .seqs = { .n = 1, .array = &c->message.message_seq } };
    struct wk_buf in = WK_BUF_INIT;

    if (!n->started) {
        reread_settle(c, WK_COPY_UNKNOWN);
    } else if (c->reporter.n && im_deletion_of(&n->im->opt).retention.abuse_records) {
        reread_settle(c, WK_COPY_VALID);
    } else if (!q.key.id.n || !c->message.message_seq) {
        reread_ask_erasure(c);
    } else {
        im_lookup_encode(&in, &q);
        reread_ask(c, IM_MESSAGE_GET, im_channel_slot(n->cluster, q.key.type, q.key.id), &in,
                   reread_got_message);
    }
}

static void reread_got_users(struct wk_call *call)
{
    struct copy *c = WK_CONTAINER(call, struct copy, call);

    if (call->code == WKIM_OK) {
        c->told = call->number[0] ? WK_TOLD_PARTLY : WK_TOLD_KNOWN;
        c->users = call->out;
        call->out = (struct wk_buf)WK_BUF_INIT;
    }
    reread_settle(c, call->code == WKIM_OK ? WK_COPY_VALID : WK_COPY_UNKNOWN);
}

static void reread_ask_users(struct copy *c)
{
    const struct wkim_node *n = c->all->node;

    if (n->started && !im_told_is_spoken(n->im) &&
        wk_cluster_leader(n->cluster, c->question_slot) != n->set.node_id) {
        c->told = WK_TOLD_UNASKED;
        reread_settle(c, WK_COPY_VALID);
    } else {
        reread_ask(c, IM_TOLD, c->question_slot, &c->question, reread_got_users);
    }
}

/* ---- all copies ------------------------------------------------------------------------------ */

static void reread_run(struct wk_shard *s, struct wk_post *p)
{
    struct wk_reread *r = WK_CONTAINER(p, struct wk_reread, post);

    (void)s;
    while (r->started < r->n && r->started - r->answered < CALLS_MAX) {
        struct copy *c = r->copies[r->started++];
        if (c->question.n || c->question.oom)
            reread_ask_users(c);
        else
            reread_ask_message(c);
    }
    r->posted = false;
    if (r->answered == r->n)
        r->done(r, r->user);
}

void wk_reread_start(struct wk_reread *r, struct wk_shard *shard,
                     void (*done)(struct wk_reread *r, void *user), void *user)
{
    r->shard = shard;
    r->done = done;
    r->user = user;
    r->posted = true;
    r->post.run = reread_run;
    wk_shard_post(shard, &r->post);
}

static void reread_wake(struct wk_reread *r, void *user)
{
    (void)user;
    wk_api_leave(r->node);
    (void)sem_post(&r->finished);
    wk_reread_free(r);
}

int wk_reread_wait(struct wk_reread *r)
{
    const int rc = wk_api_enter(r->node);
    struct timespec until;

    if (rc != WKIM_OK)
        return rc;
    r->refs++;
    wk_reread_start(r, &r->node->shards[0], reread_wake, NULL);
    (void)clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += WAIT_S;
    while (sem_timedwait(&r->finished, &until) != 0)
        if (errno != EINTR)
            return WKIM_ETIMEOUT;
    return WKIM_OK;
}
