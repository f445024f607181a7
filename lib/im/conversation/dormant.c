/* Makes the idle conversations of an account dormant, builds its index, and applies what channels
 * tell its rows (README). */
#include "im/conversation/account.h"
#include <sys/param.h>
#include "base/settings.h"
#include "im/conversation/conversation.h"
#include "im/conversation/state.h"
#include "im/outbox.h"

#define STEP_ROWS IM_ACCOUNT_CROWDED
#define IDLE_MS 86400000 /* in an account that one step takes; a larger one does not wait */

uint64_t im_conv_digest(const struct wk_row_conversation *r)
{
    const uint64_t fields[] = { htobe64(r->read_seq), htobe64(r->deleted_seq),
                                htobe64(im_conv_forced(r)), htobe64(r->created_ms),
                                htobe64(r->kind * 4U + r->activated * 2U + r->withheld) };

    return wk_hash64(fields, sizeof(fields), 0);
}

/* ---- apply ----------------------------------------------------------------------------------- */

/* A row stays while the user sees it, or has settings in it. */
static int dormant_forget(struct im_slot *is, struct wk_txn *txn, const struct im_notice *n,
                          const struct wk_row_conversation *row)
{
    const bool has_settings = wk_conversation_has_settings(im_conv_is_muted(row, n->changed_ms),
                                                           row->pinned, row->has_extra);
    int rc = WKIM_OK;

    if (row->activated || has_settings || row->kind == WK_CONVERSATION_SUSPENDED)
        return WKIM_OK;
    if (row->kind == 0)
        rc = row->deleted && row->updated_ms > n->changed_ms
                 ? im_left_note(is, txn, n->uid, &n->key, row->updated_ms)
                 : im_left_forget(is, txn, n->changed_ms);
    return rc == WKIM_OK ? im_conv_put(is, txn, n->uid, &n->key, NULL) : rc;
}

static int dormant_apply_notice(struct im_slot *is, struct wk_txn *txn, const struct im_notice *n)
{
    struct wk_row_conversation row;
    const int rc = im_conv_get(is, n->uid, &n->key, &row);

    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    if (n->state == IM_FORGOTTEN)
        return dormant_forget(is, txn, n, &row);
    if (n->state == IM_AWAKE || n->state > IM_FORGOTTEN || n->digest != im_conv_digest(&row))
        return row.dormancy.state ? im_conv_put(is, txn, n->uid, &n->key, &row) : WKIM_OK;
    const struct wk_dormancy d = { .state = n->state,
                                   .rank_ms = MAX(n->newest_ms, row.activated ? row.created_ms : 0),
                                   .changed_ms =
                                       MAX(n->changed_ms, MAX(row.updated_ms, row.state_ms)) };
    return im_conv_put_dormant(is, txn, n->uid, &n->key, &row, d);
}

int im_conv_notices_apply(struct im_slot *is, struct wk_txn *txn, wkim_slice part)
{
    struct wk_cursor c = im_notices_of(part);
    struct im_notice n;
    int rc = WKIM_OK;

    while (rc == WKIM_OK && im_notice_decode(&n, wk_cursor_str(&c)) == WKIM_OK)
        rc = dormant_apply_notice(is, txn, &n);
    return rc;
}

/* A row that no notice has brought into this generation enters it awake. */
static int dormant_index_keys(struct im_slot *is, struct wk_txn *txn, const struct im_conv_index *r)
{
    int rc = WKIM_OK;

    for (struct wk_cursor c = wk_cursor(r->keys); rc == WKIM_OK && !c.bad && wk_cursor_left(&c);) {
        struct wk_row_conversation row;
        struct wk_channel_key key;
        im_channel_key_decode(&c, &key);
        rc = c.bad ? WKIM_ENOTFOUND : im_conv_get(is, r->uid, &key, &row);
        if (rc == WKIM_OK && row.dormancy.generation != r->generation)
            rc = im_conv_put(is, txn, r->uid, &key, &row);
        rc = rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    }
    return rc;
}

int im_conv_index_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_buf row = WK_BUF_INIT;
    struct im_index_head head;
    struct im_conv_index r;

    if (im_conv_index_decode(&r, cmd->in) != WKIM_OK)
        return WKIM_EPROTO;
    int rc = im_index_get(is, r.uid, &head, &row);
    const bool follows = r.generation && r.generation == head.generation && !head.complete &&
                         wk_slice_eq(r.after, head.after);
    wk_buf_fini(&row);
    if (rc != WKIM_OK || (r.generation && !follows))
        return rc;
    head = (struct im_index_head){ .generation = follows ? r.generation : cmd->id,
                                   .epoch = r.epoch,
                                   .complete = follows && !r.next.n,
                                   .after = r.next };
    if (!follows || head.complete)
        im_account_changed(is, r.uid, NULL, NULL);
    rc = im_index_put(is, txn, r.uid, &head);
    return rc == WKIM_OK && follows ? dormant_index_keys(is, txn, &r) : rc;
}

/* ---- one step of tidying --------------------------------------------------------------------- */

struct step {
    struct im_account account;
    struct wk_call *call;
    struct im_conv_tidy request;
    struct im_index_head head;
    struct wk_buf head_row, keys;
    struct wk_buf items; /* (u64 time of last use, im_idle_item)* */
    size_t n;
    struct wk_scatter *idle;
};

/* A channel of commands is empty after each acknowledgement, so its row tells whether it is idle.
 */
static int dormant_take_row(void *arg, const struct wk_channel_key *key,
                            const struct wk_row_conversation *row)
{
    struct step *s = arg;
    const struct im_idle_item item = { .key = *key,
                                       .read = row->read_seq,
                                       .forced = im_conv_forced(row),
                                       .hidden = row->kind == 0   ? row->deleted_seq
                                                 : row->kind == 1 ? row->read_seq
                                                                  : INT64_MAX,
                                       .shown = row->kind == 0 && row->activated,
                                       .digest = im_conv_digest(row) };
    /* Leaving a group would not take the user off the sleepers of its commands. */
    const bool stays = row->withheld || (row->kind == 1 && !im_key_id(key).n_uids);

    s->n++;
    im_channel_key_encode(&s->keys, key->type, key->id);
    wk_buf_u64(&s->items, stays ? UINT64_MAX : row->kind == 1 ? row->updated_ms : 0);
    im_idle_item_encode(&s->items, &item);
    return s->keys.oom || s->items.oom ? WKIM_ENOMEM : 0;
}

/* Whether the account has more dormant rows than one step takes. */
static int dormant_has_many(const struct im_account *a, bool *many)
{
    struct im_account probe = { .uid = a->uid, .is = a->is, .indexed = a->indexed };
    const int rc = im_account_top(&probe, IM_ORDER_NEWEST, STEP_ROWS);

    *many = probe.from[IM_ORDER_NEWEST] > 1;
    return rc;
}

static void dormant_read(struct im_slot *is, struct wk_call *c)
{
    struct step *s = c->mark;
    struct im_account *a = &s->account;
    const size_t awake_max = im_account_awake_max(is->im);
    struct im_idle_item item;

    c->code = im_index_read(is, a->uid, &s->head, &s->head_row);
    const wkim_slice after = s->head.complete ? s->request.after : s->head.after;
    a->indexed = s->head.complete;
    wk_buf_bytes(&a->after, after.p, after.n);
    if (c->code == WKIM_OK)
        c->code = im_account_next(a, s->head.generation ? STEP_ROWS : 1, dormant_take_row, s);
    bool crowded = after.n || a->after.n;
    if (c->code != WKIM_OK || !s->head.generation || (!crowded && s->n <= awake_max))
        return;
    if (!crowded && (c->code = dormant_has_many(a, &crowded)) != WKIM_OK)
        return;
    const uint64_t idle_ms = !awake_max || crowded ? 0 : IDLE_MS;
    const uint64_t now_ms = im_wall_ms(is->im);
    const struct im_idle idle = { .uid = a->uid, .before_ms = MAX(now_ms, idle_ms) - idle_ms };
    for (struct wk_cursor items = wk_cursor(wk_buf_slice(&s->items)); wk_cursor_left(&items);) {
        const uint64_t used_ms = wk_cursor_u64(&items);
        if (!im_idle_item_take(&item, &items))
            break;
        if (used_ms > idle.before_ms)
            continue;
        struct wk_buf *request = wk_scatter_request(
            s->idle, im_channel_slot(wk_slot_cluster(is->slot), item.key.type, item.key.id));
        if (!request->n)
            im_idle_encode(request, &idle);
        im_idle_item_encode(request, &item);
    }
}

/* The rows of a slot that has failed stay awake. */
static void dormant_finish(struct step *s)
{
    struct im_slot *is = s->account.is;
    struct wk_call *c = s->call;
    const bool begins = !s->head.generation && s->n;
    const bool builds = begins || (s->head.generation && !s->head.complete);
    const struct im_conv_index index = { .uid = s->request.uid,
                                         .epoch = s->head.epoch,
                                         .generation = s->head.generation,
                                         .after = s->head.after,
                                         .next =
                                             begins ? WK_LIT("") : wk_buf_slice(&s->account.after),
                                         .keys = wk_buf_slice(&s->keys) };
    struct wk_buf in = WK_BUF_INIT;

    if (begins || index.next.n)
        im_conv_tidy_encode(&c->out,
                            &(struct im_conv_tidy){ .uid = index.uid, .after = index.next });
    else if (c->code == WKIM_OK && wk_scatter_code(s->idle) == WKIM_OK)
        im_account_tidied(is, index.uid);
    if (builds && c->code == WKIM_OK)
        im_conv_index_encode(&in, &index);
    im_account_fini(&s->account);
    wk_scatter_free(s->idle);
    wk_buf_fini(&s->head_row);
    wk_buf_fini(&s->keys);
    wk_buf_fini(&s->items);
    wk_free(s);
    if (builds && c->code == WKIM_OK)
        im_propose_next(is, c, IM_CONV_INDEX, &in);
    else
        wk_call_finish(c);
}

static void dormant_asked(struct wk_scatter *idle)
{
    dormant_finish(wk_scatter_user(idle));
}

static void dormant_ask(struct im_slot *is, struct wk_call *c)
{
    struct step *s = c->mark;
    (void)is;

    if (c->code == WKIM_OK)
        wk_scatter_send(s->idle, IM_IDLE, dormant_asked, s);
    else
        dormant_finish(s);
}

enum wk_call_result im_conv_tidy_handle(struct im_slot *is, struct wk_call *c)
{
    struct step *s = c->mark = wk_calloc(1, sizeof(*s));

    c->code = s ? im_conv_tidy_decode(&s->request, wk_blob_slice(c->in)) : WKIM_ENOMEM;
    if (!s)
        return WK_CALL_DONE;
    s->call = c;
    s->account = (struct im_account){ s->request.uid, is, .suspended_too = true };
    s->account.from[IM_ORDER_COMMANDS] = s->account.from[IM_ORDER_NEWEST] = IM_FRONT;
    if (c->code == WKIM_OK)
        c->code = wk_scatter_new(&s->idle, wk_slot_cluster(is->slot), wk_slot_shard(is->slot));
    im_account_read(&s->account, c, true, dormant_read, dormant_ask);
    return WK_CALL_PENDING;
}
