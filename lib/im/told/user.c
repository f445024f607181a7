/* The facts of a user's slot: the conversation, the ban and the blocks.
 *
 * msg.offline asks about every absent member of a group for each message, and nearly all of them
 * have neither a ban nor a block.  So a shard remembers such users as hashes.  A hash is seeded
 * with the slot's epoch, which ends whenever a user's row gets a ban or a block.  A query takes the
 * epoch before it reads, so what it learns from an outdated row is never found again. */
#include "im/told/user.h"
#include "im/conversation/state.h"
#include "im/relation.h"
#include "im/told/told.h"
#include "im/told_requests.h"

#define QUICK_BYTES 256
#define CACHE_WAYS 4
#define CACHE_SETS 16384

/* ---- users without a ban or a block ---------------------------------------------------------- */

static uint64_t user_hash(const struct im_user_query *q, wkim_slice uid)
{
    return wk_hash64(uid.p, uid.n, q->epoch);
}

static _Atomic uint64_t *user_cache_set(const struct im_user_query *q, uint64_t hash)
{
    return q->unrestricted + hash % CACHE_SETS * CACHE_WAYS;
}

static bool user_is_unrestricted(const struct im_user_query *q, uint64_t hash)
{
    for (size_t way = 0; q->unrestricted && hash && way < CACHE_WAYS; way++) {
        if (atomic_load_explicit(user_cache_set(q, hash) + way, memory_order_relaxed) == hash)
            return true;
    }
    return false;
}

/* The time varies the way, so that the users of one set soon have one each. */
static void user_note_unrestricted(const struct im_user_query *q, uint64_t hash)
{
    const size_t way = (hash / CACHE_SETS + q->now_ms) % CACHE_WAYS;

    if (q->unrestricted)
        atomic_store_explicit(user_cache_set(q, hash) + way, hash, memory_order_relaxed);
}

/* ---- one user -------------------------------------------------------------------------------- */

void im_user_query_begin(struct im_user_query *q)
{
    struct im_slot *is = q->is;
    struct im_shard *shard = im_shard_of(is);

    if (!shard->unrestricted && !q->key.id.n)
        shard->unrestricted = wk_calloc((size_t)CACHE_SETS * CACHE_WAYS, sizeof(uint64_t));
    if (!is->account_epoch)
        is->account_epoch = ++shard->account_epochs;
    q->unrestricted = shard->unrestricted;
    q->epoch = is->account_epoch;
    q->now_ms = im_wall_ms(is->im);
    for (size_t i = 0; i < q->n_senders; i++) {
        if (!im_relations_are_stored(is->im) || !im_can_be_blocked(is, q->senders[i]))
            q->senders[i] = WK_LIT("");
    }
}

static int user_optional(int rc)
{
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

static int user_read_conversation(const struct im_user_query *q, wkim_slice uid,
                                  struct im_recipient *out)
{
    struct wk_row_conversation chat = { 0 };
    const int rc = wk_conversation_get(wk_slot_store(q->is->slot), wk_slot_id(q->is->slot), uid,
                                       &q->key, &chat);

    out->unlisted = q->listed && rc == WKIM_ENOTFOUND;
    out->muted = im_conv_is_muted(&chat, q->now_ms);
    out->read = chat.read_seq;
    out->forced = im_conv_forced(&chat);
    out->cleared = chat.deleted_seq;
    return user_optional(rc);
}

static int user_read_account(const struct im_user_query *q, wkim_slice uid, bool *banned,
                             uint64_t *blocked)
{
    const struct wk_channel_key own = { WKIM_CHANNEL_PERSON, uid };
    struct wk_store *store = wk_slot_store(q->is->slot);
    const uint32_t slot = wk_slot_id(q->is->slot);
    const uint64_t hash = user_hash(q, uid);

    if (user_is_unrestricted(q, hash))
        return WKIM_OK;
    struct wk_row_channel account = { 0 };
    int rc = user_optional(wk_channel_get(store, slot, &own, &account));
    *banned = account.ban;
    if (rc == WKIM_OK && !account.ban && !account.n_deny)
        user_note_unrestricted(q, hash);
    for (size_t i = 0; rc == WKIM_OK && account.n_deny && i < q->n_senders; i++) {
        if (!q->senders[i].n)
            continue;
        rc = wk_member_get(store, slot, &own, WK_LIST_DENY, q->senders[i],
                           &(struct wk_row_member){ 0 });
        *blocked |= (uint64_t)(rc == WKIM_OK) << i;
        rc = user_optional(rc);
    }
    return rc;
}

int im_user_query_read(const struct im_user_query *q, wkim_slice uid, struct im_recipient *out,
                       uint64_t *blocked)
{
    *out = (struct im_recipient){ 0 };
    *blocked = 0;
    const int rc = q->key.id.n ? user_read_conversation(q, uid, out) : WKIM_OK;

    if (rc != WKIM_OK || im_told_after(q->outlet, out) >= q->seq)
        return rc;
    return user_read_account(q, uid, &out->banned, blocked);
}

/* ---- IM_REMIND_READERS ----------------------------------------------------------------------- */

struct readers {
    struct im_user_query query;
    wkim_slice uids;
    wkim_slice senders[IM_TOLD_MESSAGES_MAX];
};

/* The asker applies the blocks, because it knows who sent which message. */
static int user_put_reader(const struct im_user_query *q, wkim_slice uid, struct wk_call *c)
{
    struct im_recipient r;
    uint64_t blocked = 0;
    const int rc = im_user_query_read(q, uid, &r, &blocked);

    if (rc != WKIM_OK || !im_is_told(q->outlet, &r, &(struct im_told_message){ .seq = q->seq }))
        return rc;
    const struct im_remind_reader reader = {
        .uid = uid, .read = r.read, .forced = r.forced, .hidden = r.cleared, .blocked = blocked
    };
    im_remind_reader_encode(&c->out, &reader);
    c->number[0]++;
    return c->out.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void user_read_readers(struct im_slot *is, struct wk_call *c)
{
    const struct readers *all = c->mark;
    (void)is;

    for (struct wk_cursor uids = wk_cursor(all->uids);
         c->code == WKIM_OK && wk_cursor_left(&uids);) {
        const wkim_slice uid = wk_cursor_str(&uids);
        c->code = uids.bad ? WKIM_EPROTO : user_put_reader(&all->query, uid, c);
    }
}

static void user_end_readers(struct im_slot *is, struct wk_call *c)
{
    (void)is;
    wk_free(c->mark);
    wk_call_finish(c);
}

enum wk_call_result im_remind_readers_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_remind_readers request;

    c->number[0] = 0;
    c->code = im_remind_readers_decode(&request, wk_blob_slice(c->in));
    if (c->code == WKIM_OK && request.outlet >= IM_OUTLETS)
        c->code = WKIM_EPROTO;
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    struct readers *all = c->mark = wk_malloc(sizeof(*all));
    if (!all) {
        c->code = WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    all->uids = request.uids;
    all->query = (struct im_user_query){ .is = is,
                                         .outlet = (enum im_outlet)request.outlet,
                                         .key = request.key,
                                         .listed = request.listed,
                                         .seq = request.seq,
                                         .senders = all->senders };
    for (struct wk_cursor at = wk_cursor(request.senders);
         wk_cursor_left(&at) && !at.bad && all->query.n_senders < IM_TOLD_MESSAGES_MAX;)
        all->senders[all->query.n_senders++] = wk_cursor_str(&at);
    im_user_query_begin(&all->query);
    /* All questions together take the turns of one user. */
    const wkim_slice owner = WK_LIT(WKIM_SYSTEM_UID);
    const enum wk_call_result result =
        c->in->n > QUICK_BYTES
            ? im_read_for_user(is, c, owner, true, user_read_readers, user_end_readers)
            : im_read_small(is, c, owner, user_read_readers, user_end_readers);
    if (result == WK_CALL_DONE)
        wk_free(all);
    return result;
}
