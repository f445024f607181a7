/* Commands for users who are away: rows of kind 1 in the slot of the uid, what was
 * handed out to whom, and its acknowledgement. */
#include "im/command/command.h"
#include "cluster/scatter.h"
#include "im/access_requests.h"
#include "im/channel/channel.h"
#include "im/channel/gaps.h"
#include "im/conversation/view.h"
#include "im/outbox.h"

#define FIRST_ROWS 32              /* of a large account; each further chunk is twice as long */
#define LIMIT_DEFAULT 200
#define LIMIT_MAX 10000
#define GENERATIONS 4             /* answers of sync that an acknowledgement can still mean */
#define HANDED_BYTES_MAX (1u << 20)
#define AGAIN_SLOTS_MAX 16        /* so that the share of each holds the longest command */

/* ---- rows of the receivers ------------------------------------------------------------------- */

static int command_receivers(struct im_slot *is, struct im_channel *base, const wkim_channel_id *id,
                             uint8_t list, struct wk_buf *uids)
{
    bool listed = base->type == WKIM_CHANNEL_PERSON || base->type == WKIM_CHANNEL_AGENT ||
                  base->type == WKIM_CHANNEL_LIVE;
    struct im_members *m;

    im_named_put(uids, id);
    if (listed)
        return WKIM_OK;
    int rc = im_channel_list(is, base, list, &m);
    struct im_members_at at = { 0 };
    wkim_slice uid;
    while (rc == WKIM_OK && im_members_next(m, &at, &uid))
        wk_buf_str(uids, uid);
    return rc;
}

/* Rows come with the first command and again after each change of the members: who joins later
 * starts at the first command that is sent then. */
int im_command_rows(struct im_slot *is, struct wk_txn *txn, uint64_t id, struct im_channel *ch,
                    const wkim_channel_id *name, const struct wk_record *r,
                    const struct im_send_head *h, struct wk_call *c)
{
    uint8_t kind = h->bits & IM_SEND_SOURCE ? WK_LIST_SOURCE : WK_LIST_SUBSCRIBER;
    wkim_slice list = h->uids;
    struct im_effect_spec e = { .kind = IM_EFFECT_ENSURE, .key = im_channel_key(ch),
                                .read_seq = r->message_seq - 1, .now_ms = r->timestamp_ms };
    struct wk_buf uids = WK_BUF_INIT;
    struct im_channel *base;
    int rc = WKIM_OK;

    if (!list.n) {
        rc = im_channel_get(is, ch->type, name->base, &base);
        if (rc != WKIM_OK)
            return rc;
        if (ch->row.conversations && ch->row.members_version == base->row.members_version)
            return WKIM_OK;
        rc = command_receivers(is, base, name, kind, &uids);
        if (rc == WKIM_OK && uids.oom)
            rc = WKIM_ENOMEM;
        if (rc == WKIM_OK) {
            ch->row.conversations = true;
            ch->row.members_version = base->row.members_version;
            im_channel_save(is, txn, ch);
        }
        list = wk_buf_slice(&uids);
    }
    if (rc == WKIM_OK && list.n) {
        im_outbox_put(is, txn, id, &e, list);
        if (c)
            c->stage |= 1;
    }
    wk_buf_fini(&uids);
    return rc;
}

/* ---- /message/sync --------------------------------------------------------------------------- */

/* The rows come in chunks, which are ranked.  Commands are then read from as many of their channels
 * as should fill the answer: the batch.  An item's head.recents has its records, and head.cut says
 * that it is to be asked. */
struct sync {
    struct im_conv_view view;
    size_t first, end;       /* the items of the batch */
    size_t asked;            /* those of them that have commands */
    uint32_t left;           /* commands that the answer still takes */
    bool full;               /* it has no room for some */
    struct wk_buf handed;    /* the row */
    struct wk_buf start;     /* the name after which the rows were begun; empty: at the first */
    bool wrapped;            /* the rows up to that one are under way */
    uint64_t last, max;      /* of this answer, as in struct im_handed */
    struct wk_buf positions;
};

static struct sync *command_sync_of(struct im_conv_view *v)
{
    return WK_CONTAINER(v, struct sync, view);
}

static void command_free_sync(struct sync *s)
{
    im_conv_view_fini(&s->view);
    wk_buf_fini(&s->handed);
    wk_buf_fini(&s->start);
    wk_buf_fini(&s->positions);
    wk_free(s);
}

static bool command_next_position(struct wk_cursor *c, struct wk_channel_key *key, uint64_t *seq)
{
    struct im_handed_position p;

    if (!im_handed_position_next(&p, c))
        return false;
    *key = (struct wk_channel_key){ p.type, p.id };
    *seq = p.seq;
    return im_channel_key_fits(key);
}

/* A large account goes on at the first channel of its last answer, and wraps around.  Otherwise
 * every page would pass all channels that the earlier ones have emptied. */
static int command_begin(struct sync *s)
{
    struct im_account *a = &s->view.account;
    const int rc = wk_row_get(wk_slot_store(a->is->slot), wk_slot_id(a->is->slot), IM_TABLE_HANDED,
                              a->uid, &s->handed);
    struct wk_cursor row = wk_cursor(wk_buf_slice(&s->handed));
    const bool small = a->whole && a->n_rows <= IM_ACCOUNT_SMALL;
    struct wk_channel_key key;
    struct im_handed g;

    a->from[IM_ORDER_COMMANDS] = IM_FRONT;
    s->view.max = small ? IM_ACCOUNT_SMALL : FIRST_ROWS;
    if (small || wk_cursor_u8(&row) != IM_HANDED_FORMAT ||
        im_handed_decode(&g, wk_cursor_str(&row)) != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    row = wk_cursor(g.positions);
    if (!command_next_position(&row, &key, &(uint64_t){ 0 }) || !im_key_id(&key).command)
        return WKIM_OK;
    im_account_seek(a, &key);
    if (!a->after.oom)
        a->after.p[a->after.n - 1]--; /* just in front of it; the byte is one of the suffix */
    wk_buf_bytes(&s->start, a->after.p, a->after.n);
    return s->start.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void command_read_rows(struct im_slot *is, struct wk_call *c)
{
    struct sync *s = c->mark;
    struct im_conv_view *v = &s->view;
    struct wk_key k;

    if (!v->max)
        c->code = command_begin(s);
    else if (v->max < IM_ACCOUNT_CHUNK)
        v->max *= 2;
    if (c->code == WKIM_OK)
        c->code = im_conv_view_next(v);
    for (size_t i = 0; i < v->n; i++) {
        struct im_conv_item *it = &v->items[i];
        const struct wk_channel_key key = { it->type, im_conv_view_id(v, it) };
        it->slot = im_channel_slot(wk_slot_cluster(is->slot), key.type, key.id);
        it->head.newest_seq = it->from = it->row.read_seq + 1; /* unless it can be ranked */
        it->omit = is->im->opt.bound_commands && !it->row.activated &&
                   key.type != WKIM_CHANNEL_TEMP;
        if (s->wrapped && wk_slice_cmp(im_conv_name(&k, &key), wk_buf_slice(&s->start)) > 0) {
            v->n = i;
            wk_buf_clear(&v->account.after);
        }
    }
    s->end = 0;
}

/* Adds the batch to the answer. */
static void command_collect(struct sync *s)
{
    struct im_conv_view *v = &s->view;
    struct wk_buf *out = &v->call->out;

    for (size_t i = s->first; i < s->end && s->left; i++) {
        const struct im_conv_item *it = &v->items[i];
        struct wk_cursor cur = wk_cursor(it->head.recents);
        bool any = false;
        for (; s->left && wk_cursor_left(&cur) && !cur.bad; s->left--) {
            wkim_slice bytes = wk_cursor_str(&cur);
            struct wk_record r;
            if (out->n + bytes.n > im_page_bytes(v->enforce)) {
                s->full = true;
                break;
            }
            if (wk_record_decode(&r, bytes) != WKIM_OK)
                continue;
            wk_buf_str(out, bytes);
            s->last = r.message_seq;
            s->max = s->last > s->max ? s->last : s->max;
            any = true;
        }
        if (any) {
            const struct im_handed_position p = { .type = it->type,
                                                  .id = im_conv_view_id(v, it),
                                                  .seq = s->last };
            im_handed_position_encode(&s->positions, &p);
        }
    }
}

/* The new row: this answer first, then the earlier ones.  False: it says nothing new. */
static bool command_handed_row(const struct sync *s, const struct wk_buf *gen, struct wk_buf *row)
{
    struct wk_cursor cur = wk_cursor(wk_buf_slice(&s->handed));
    uint32_t n = 1;

    wk_buf_u8(row, IM_HANDED_FORMAT);
    wk_buf_str(row, wk_buf_slice(gen));
    if (wk_cursor_u8(&cur) != IM_HANDED_FORMAT)
        return true;
    while (wk_cursor_left(&cur) && !cur.bad && n < GENERATIONS) {
        wkim_slice old = wk_cursor_str(&cur);
        if (cur.bad)
            break;
        if (wk_slice_eq(old, wk_buf_slice(gen))) {
            if (n == 1)
                return false;
            continue;
        }
        if (row->n + old.n > HANDED_BYTES_MAX)
            break;
        wk_buf_str(row, old);
        n++;
    }
    return true;
}

static void command_answer(struct sync *s)
{
    struct wk_call *c = s->view.call;
    struct im_slot *is = s->view.is;
    struct wk_buf gen = WK_BUF_INIT, row = WK_BUF_INIT, in = WK_BUF_INIT;
    const struct im_handed handed = { .last = s->last,
                                      .max = s->max,
                                      .positions = wk_buf_slice(&s->positions) };
    bool propose = false;

    im_handed_encode(&gen, &handed);
    if (s->view.rc == WKIM_OK && s->positions.n && command_handed_row(s, &gen, &row)) {
        wk_buf_str(&in, s->view.uid);
        wk_buf_bytes(&in, row.p, row.n);
        propose = true;
    }
    const bool oom = s->positions.oom || gen.oom || row.oom || in.oom || c->out.oom;
    c->code = oom ? WKIM_ENOMEM : s->view.rc;
    command_free_sync(s);
    wk_buf_fini(&gen);
    wk_buf_fini(&row);
    wk_call_hold(c); /* the answer waits for the log */
    if (propose && c->code == WKIM_OK) {
        im_propose_next(is, c, IM_CMD_HANDED, &in);
        return;
    }
    wk_buf_fini(&in);
    wk_call_finish(c);
}

static void command_heads_done(struct wk_scatter *heads);
static void command_read_on(struct im_slot *is, struct wk_call *c);

/* Replaces *to.  False: the call has failed. */
static bool command_new_round(struct sync *s, struct wk_scatter **to)
{
    struct im_conv_view *v = &s->view;

    wk_scatter_free(*to);
    *to = NULL;
    if (v->rc == WKIM_OK)
        v->rc = wk_scatter_new(to, wk_slot_cluster(v->is->slot), wk_slot_shard(v->is->slot));
    if (v->rc == WKIM_OK)
        return true;
    command_answer(s);
    return false;
}

/* Asks up to slots_max slots, which share the room of one answer. */
static void command_ask(struct sync *s, struct wk_scatter **to, uint32_t slots_max)
{
    struct im_conv_item *items = s->view.items;
    uint32_t slots = 0;

    if (!command_new_round(s, to))
        return;
    for (size_t i = s->first; i < s->end && slots < slots_max; i++) {
        if (items[i].head.cut && !wk_scatter_answer(*to, items[i].slot)) {
            (void)wk_scatter_request(*to, items[i].slot);
            slots++;
        }
    }
    for (size_t i = s->first; slots && i < s->end; i++) {
        struct im_conv_item *it = &items[i];
        it->head.cut = it->head.cut && wk_scatter_answer(*to, it->slot);
        if (!it->head.cut)
            continue;
        struct wk_buf *b = wk_scatter_request(*to, it->slot);
        if (!b->n) {
            wk_buf_u32(b, s->left);
            wk_buf_u32(b, IM_PAGE_BYTES_MAX / slots);
        }
        im_channel_key_encode(b, it->type, im_conv_view_id(&s->view, it));
        wk_buf_u64(b, it->from);
    }
    wk_scatter_share_memory(*to, s->view.call->memory);
    wk_scatter_send(*to, IM_CMD_HEADS, command_heads_done, s);
}

/* Goes on with the next batch, the next chunk, or the answer. */
static void command_continue(struct im_conv_view *v)
{
    struct sync *s = command_sync_of(v);
    const bool done = v->rc != WKIM_OK || !s->left || (s->full && v->call->out.n);
    const bool wraps = !v->account.after.n && s->start.n && !s->wrapped;
    const size_t least = 2 * s->asked; /* the last batch had fewer than its numbers promised */
    uint64_t waiting = 0;

    s->asked = 0;
    for (s->first = s->end; !done && s->end < v->n && (waiting < s->left || s->asked < least);) {
        struct im_conv_item *it = &v->items[s->end++];
        it->head.cut = !it->omit && it->head.newest_seq >= it->from;
        waiting += it->head.cut ? it->head.newest_seq - it->row.read_seq : 0;
        s->asked += it->head.cut;
    }
    wk_scatter_free(v->again);
    v->again = NULL;
    if (s->asked) {
        command_ask(s, &v->heads, UINT32_MAX);
    } else if (!done && (v->account.after.n || wraps)) {
        s->wrapped |= wraps;
        command_read_on(v->is, v->call);
    } else {
        command_answer(s);
    }
}

static void command_heads_done(struct wk_scatter *heads)
{
    struct sync *s = wk_scatter_user(heads);
    struct im_conv_view *v = &s->view;
    bool cut = false;

    v->rc = wk_scatter_code(heads);
    for (size_t i = s->first; v->rc == WKIM_OK && i < s->end; i++) {
        struct im_conv_item *it = &v->items[i];
        if (!it->head.cut)
            continue;
        struct wk_cursor *cur = wk_scatter_answer(heads, it->slot);
        it->head.recents = wk_cursor_str(cur);
        it->head.cut = wk_cursor_u8(cur);
        cut |= it->head.cut;
        if (cur->bad)
            v->rc = WKIM_EPROTO;
    }
    if (cut && !v->again) {
        command_ask(s, &v->again, AGAIN_SLOTS_MAX);
        return;
    }
    s->full |= cut;
    if (v->rc == WKIM_OK)
        command_collect(s);
    command_continue(v);
}

/* A temporary channel is made for the receivers of its commands, so its row is the permission.  So
 * is a row that the back-end has bound, which is marked as activated. */
static bool command_needs_access(const struct im_conv_item *it)
{
    return it->type != WKIM_CHANNEL_TEMP && it->type != WKIM_CHANNEL_PERSON &&
           !it->row.activated && !it->omit && it->head.newest_seq >= it->from;
}

static void command_access_done(struct wk_scatter *access)
{
    struct im_conv_view *v = wk_scatter_user(access);
    struct im_access_item verdict;

    v->rc = wk_scatter_code(access);
    for (size_t i = 0; v->rc == WKIM_OK && i < v->n; i++) {
        struct im_conv_item *it = &v->items[i];
        if (!command_needs_access(it))
            continue;
        if (!im_access_item_take(&verdict, wk_scatter_answer(access, it->slot)))
            v->rc = WKIM_EPROTO;
        else if (-verdict.error != WKIM_EDENIED)
            v->rc = -verdict.error;
        it->omit = verdict.error;
    }
    command_continue(v);
}

static void command_ask_access(struct im_conv_view *v)
{
    wkim_channel_id id;

    if (!command_new_round(command_sync_of(v), &v->heads))
        return;
    for (size_t i = 0; i < v->n; i++) {
        const struct im_conv_item *it = &v->items[i];
        if (!command_needs_access(it))
            continue;
        struct wk_buf *b = wk_scatter_request(v->heads, it->slot);
        if (!b->n)
            im_access_encode(b, &(struct im_access){ .uid = v->uid });
        wkim_channel_id_read(&id, it->type, im_conv_view_id(v, it));
        im_channel_key_encode(b, it->type, id.base);
    }
    wk_scatter_send(v->heads, IM_ACCESS, command_access_done, v);
}

static void command_rows_read(struct im_slot *is, struct wk_call *c)
{
    struct im_conv_view *v = &((struct sync *)c->mark)->view;
    (void)is;

    v->rc = c->code;
    v->done = v->enforce ? command_ask_access : command_continue;
    im_conv_view_read(v, IM_STATE_NEWEST, v->done);
}

static void command_read_on(struct im_slot *is, struct wk_call *c)
{
    const struct sync *s = c->mark;
    (void)is;

    im_account_read(&s->view.account, c, !s->view.max, command_read_rows, command_rows_read);
}

enum wk_call_result im_cmd_sync_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    struct sync *s = wk_calloc(1, sizeof(*s));

    if (!s) {
        c->code = WKIM_ENOMEM;
        return WK_CALL_DONE;
    }
    s->view = (struct im_conv_view){ .is = is, .call = c, .enforce = c->op == IM_CMD_SYNC_AS };
    s->view.uid = wk_cursor_str(&cur);
    s->left = wk_cursor_u32(&cur);
    s->left = s->left == 0 ? LIMIT_DEFAULT : s->left > LIMIT_MAX ? LIMIT_MAX : s->left;
    c->mark = s;
    c->code = cur.bad || s->view.uid.n == 0 ? WKIM_EINVAL : WKIM_OK;
    if (c->code != WKIM_OK) {
        command_free_sync(s);
        return WK_CALL_DONE;
    }
    im_conv_view_open(&s->view, command_read_on);
    return WK_CALL_PENDING;
}

/* ---- the channels' slots: commands from a number on, oldest first ---------------------------- */

struct oldest {
    const struct wk_clock *clock;
    struct wk_buf *out;
    uint64_t n, limit, now_ms;
    size_t room;
    bool cut;
};

static int command_take(void *arg, uint64_t seq, wkim_slice record)
{
    struct oldest *o = arg;
    struct wk_record r;
    (void)seq;

    if (o->n == o->limit)
        return 1;
    if (wk_record_decode(&r, record) != WKIM_OK || im_expired(o->clock, &r, o->now_ms))
        return 0;
    o->cut = o->out->n + record.n > o->room;
    if (o->cut)
        return 1;
    o->n++;
    wk_buf_str(o->out, record);
    return 0;
}

static void command_heads_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    const uint32_t limit = wk_cursor_u32(&cur), asked = wk_cursor_u32(&cur);
    const size_t room = asked < IM_PAGE_BYTES_MAX ? asked : IM_PAGE_BYTES_MAX;
    struct wk_buf rows = WK_BUF_INIT;
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_cursor_left(&cur) && !cur.bad) {
        struct wk_channel_key key;
        im_channel_key_decode(&cur, &key);
        uint64_t from = wk_cursor_u64(&cur);
        struct im_bounds bounds;
        if (cur.bad)
            break;
        rc = im_bounds_get(is, &key, &bounds);
        if (rc != WKIM_OK)
            break;
        wk_buf_clear(&rows);
        struct oldest o = { .out = &rows, .limit = limit, .now_ms = im_wall_ms(is->im),
                            .clock = is->im->opt.clock };
        o.room = c->out.n < room ? room - c->out.n : 0;
        rc = im_gaps_scan(&(struct im_gaps){ is, key, bounds, o.now_ms }, from, UINT64_MAX, false,
                          command_take, &o);
        rc = rc > 0 ? WKIM_OK : rc == WKIM_OK && rows.oom ? WKIM_ENOMEM : rc;
        wk_buf_str(&c->out, wk_buf_slice(&rows));
        wk_buf_u8(&c->out, o.cut);
    }
    wk_buf_fini(&rows);
    c->code = cur.bad ? WKIM_EPROTO : rc;
}

enum wk_call_result im_cmd_heads_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, command_heads_read);
}

int im_cmd_handed_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    wkim_slice uid = wk_cursor_str(&c);
    wkim_slice row = wk_cursor_rest(&c);

    if (!c.bad && wk_uid_fits(uid))
        wk_row_put(txn, wk_slot_id(is->slot), IM_TABLE_HANDED, uid, row);
    return WKIM_OK;
}

/* ---- /message/syncack ------------------------------------------------------------------------ */

/* Positions (repeated key, u64 seq) that an acknowledgement means; WKIM_ENOTFOUND: none.  Clients
 * name the last number of the answer they mean; when no answer ends with it, the newest is meant,
 * as in version 2. */
static int command_choose(wkim_slice row, uint64_t number, wkim_slice *positions)
{
    struct wk_cursor cur = wk_cursor(row);
    struct im_handed g, newest = { .positions = wk_slice(NULL, 0) };
    bool first = true;

    if (wk_cursor_u8(&cur) != IM_HANDED_FORMAT)
        return WKIM_ENOTFOUND;
    while (wk_cursor_left(&cur) && !cur.bad) {
        if (im_handed_decode(&g, wk_cursor_str(&cur)) != WKIM_OK)
            return WKIM_ECORRUPT;
        if (first)
            newest = g;
        first = false;
        if (g.last == number || g.max == number) {
            *positions = g.positions;
            return WKIM_OK;
        }
    }
    *positions = newest.positions;
    return cur.bad ? WKIM_ECORRUPT : positions->n ? WKIM_OK : WKIM_ENOTFOUND;
}

static void command_read_handed(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    wkim_slice uid = wk_cursor_str(&cur);

    c->code = cur.bad ? WKIM_EPROTO
                      : wk_row_get(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_HANDED,
                                   uid, &c->out);
}

static void command_handed_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor cur = wk_cursor(wk_blob_slice(c->in));
    wkim_slice uid = wk_cursor_str(&cur), positions = { NULL, 0 };
    uint64_t number = wk_cursor_u64(&cur), now = wk_cursor_u64(&cur);
    struct wk_buf in = WK_BUF_INIT;

    if (c->code == WKIM_OK && cur.bad)
        c->code = WKIM_EPROTO;
    if (c->code == WKIM_OK)
        c->code = command_choose(wk_buf_slice(&c->out), number, &positions);
    if (c->code == WKIM_OK) {
        wk_buf_str(&in, uid);
        wk_buf_u8(&in, 0);
        wk_buf_u64(&in, now);
        wk_buf_bytes(&in, positions.p, positions.n);
    }
    wk_buf_fini(&c->out);
    if (c->code == WKIM_OK) {
        im_propose_next(is, c, IM_CMD_READ, &in);
        return;
    }
    if (c->code == WKIM_ENOTFOUND)
        c->code = WKIM_OK; /* nothing was handed out: nothing to acknowledge */
    wk_call_finish(c);
}

enum wk_call_result im_cmd_ack_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_then(is, c, command_read_handed, command_handed_read);
}

static int command_advance(struct im_slot *is, struct wk_txn *txn, wkim_slice uid,
                           const struct wk_channel_key *key, uint64_t seq, bool create,
                           uint64_t now)
{
    struct wk_row_conversation row;
    int rc = im_conv_get(is, uid, key, &row);

    if (rc == WKIM_ENOTFOUND) {
        if (!create)
            return WKIM_OK;
        row = (struct wk_row_conversation){ .kind = 1, .created_ms = now };
    } else if (rc != WKIM_OK) {
        return rc;
    } else if (seq <= row.read_seq) {
        return WKIM_OK;
    }
    row.read_seq = seq;
    row.updated_ms = now;
    /* Each list of receivers has a channel of its own: rows with nothing left would pile up. */
    bool done = key->type == WKIM_CHANNEL_TEMP && rc == WKIM_OK && seq >= row.join_seq;
    return im_conv_put(is, txn, uid, key, done ? NULL : &row);
}

int im_cmd_read_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct wk_cursor c = wk_cursor(cmd->in);
    wkim_slice uid = wk_cursor_str(&c);
    bool create = wk_cursor_u8(&c);
    uint64_t now = wk_cursor_u64(&c), seq;
    struct wk_channel_key key;
    int rc = WKIM_OK;

    while (rc == WKIM_OK && wk_uid_fits(uid) && command_next_position(&c, &key, &seq))
        rc = command_advance(is, txn, uid, &key, seq, create, now);
    return rc;
}
