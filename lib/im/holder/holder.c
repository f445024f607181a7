/* Which nodes may have clients of the slot: a row of each is in the log before its first client is
 * let in, so that every later leader knows whom to ask. */
#include "im/holder/holder.h"
#include "im/user/user.h"
#include "store/txn.h"

struct change {
    uint16_t node;
    uint8_t what; /* enum im_holder_change */
};

static int holder_decode(struct change *c, wkim_slice in)
{
    struct wk_cursor cur = wk_cursor(in);

    *c = (struct change){ .node = wk_cursor_u16(&cur) };
    c->what = wk_cursor_u8(&cur);
    return cur.bad || c->node >= WK_NODES_MAX || c->what < IM_HOLDER_ENTER ||
                   c->what > IM_HOLDER_FORGET
               ? WKIM_EPROTO
               : WKIM_OK;
}

int im_holder_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd)
{
    struct change c;

    if (holder_decode(&c, cmd->in) != WKIM_OK)
        return WKIM_OK;
    const uint8_t key[] = { (uint8_t)(c.node >> 8), (uint8_t)c.node };
    const uint32_t slot = wk_slot_id(is->slot);
    if (c.what == IM_HOLDER_FORGET)
        wk_row_delete(txn, slot, IM_TABLE_HOLDER, wk_slice(key, sizeof(key)));
    else
        wk_row_put(txn, slot, IM_TABLE_HOLDER, wk_slice(key, sizeof(key)), wk_slice(&c.what, 1));
    return WKIM_OK;
}

/* ---- on the leader --------------------------------------------------------------------------- */

static int holder_add(struct im_slot *is, const struct change *c)
{
    struct wk_shard *s = wk_slot_shard(is->slot);

    /* gather.c does not look at a slot without holders. */
    if (!is->gather.pos &&
        wk_timer_arm(&s->timers, &is->gather, s->now_ms + IM_HOLDER_LOOK_MS) != WKIM_OK)
        return WKIM_ENOMEM;
    struct im_holder *h = wk_calloc(1, sizeof(*h));

    if (!h)
        return WKIM_ENOMEM;
    h->node = c->node;
    h->here = c->node == is->im->opt.node_id;
    h->off = c->what == IM_HOLDER_OFF;
    h->unlisted = true;
    h->lease_ms = h->off ? 0 : is->inherited_lease_ms;
    h->silent_ms = s->now_ms;
    wk_list_push(&is->holders, &h->link);
    return WKIM_OK;
}

static void holder_remove(struct im_holder *h)
{
    wk_list_remove(&h->link);
    wk_free(h);
}

bool im_holder_applied(struct im_slot *is, const struct im_command *cmd)
{
    struct change c;

    if (holder_decode(&c, cmd->in) != WKIM_OK || !is->leads || is->im->alone)
        return true;
    struct im_holder *h = im_holder_find(is, c.node);
    if (c.what == IM_HOLDER_ENTER && !h && holder_add(is, &c) == WKIM_OK) {
        h = im_holder_find(is, c.node);
        h->whole = true; /* nobody of it was let in yet */
        h->unlisted = false;
    } else if (c.what == IM_HOLDER_OFF && h) {
        h->off = true;
        h->next_ms = 0;
        im_logins_lost(is, h);
        if (im_status_is_wanted(is->im))
            im_status_recover(is); /* also of those that it never named */
    } else if (c.what == IM_HOLDER_FORGET && h) {
        holder_remove(h);
    }
    return true;
}

/* Logins that waited for their node. */
static void holder_let_in(struct im_slot *is, uint16_t node, int code)
{
    struct wk_list all, *n;

    wk_list_init(&all);
    while ((n = wk_list_pop(&is->comers)))
        wk_list_push(&all, n);
    while ((n = wk_list_pop(&all))) {
        struct wk_call *c = WK_CONTAINER(n, struct wk_call, link);
        if (im_login_node(c) != node) {
            wk_list_push(&is->comers, n);
            continue;
        }
        c->code = code;
        if (code != WKIM_OK || im_login_admit(is, c) == WK_CALL_DONE)
            wk_call_finish(c);
    }
}

static void holder_proposed(struct wk_call *c)
{
    struct im_slot *is = im_slot_of(wk_cluster_slot(c->cluster, c->slot));
    struct change ch;

    if (is && is->leads && holder_decode(&ch, wk_blob_slice(c->in)) == WKIM_OK &&
        ch.what == IM_HOLDER_ENTER)
        holder_let_in(is, ch.node,
                      c->code == WKIM_OK && !im_holder_find(is, ch.node) ? WKIM_ENOMEM : c->code);
    wk_call_free(c);
}

void im_holder_propose(struct im_slot *is, uint16_t node, enum im_holder_change what)
{
    const uint8_t in[] = { (uint8_t)(node >> 8), (uint8_t)node, (uint8_t)what };
    struct wk_call *c = wk_call_new(IM_HOLDER, wk_blob_copy(in, sizeof(in)),
                                    wk_slot_shard(is->slot), holder_proposed);

    if (c)
        wk_slot_send(is->slot, c);
    else if (what == IM_HOLDER_ENTER)
        holder_let_in(is, node, WKIM_ENOMEM);
}

enum wk_call_result im_login_handle(struct im_slot *is, struct wk_call *c)
{
    const uint16_t node = im_login_node(c);
    const struct im_holder *h = im_holder_find(is, node);
    bool first = true;

    if (is->im->alone || (h && !h->off))
        return im_login_admit(is, c);
    if (h || !is->holders_known || node >= WK_NODES_MAX) {
        c->code = WKIM_EBUSY; /* the node has to close its clients first, which is under way */
        return WK_CALL_DONE;
    }
    for (const struct wk_list *n = is->comers.next; n != &is->comers; n = n->next)
        first &= im_login_node(WK_CONTAINER(n, struct wk_call, link)) != node;
    wk_list_push(&is->comers, &c->link);
    if (first)
        im_holder_propose(is, node, IM_HOLDER_ENTER);
    return WK_CALL_PENDING;
}

/* ---- leading --------------------------------------------------------------------------------- */

static int holder_take_row(void *arg, wkim_slice key, wkim_slice value)
{
    struct wk_cursor k = wk_cursor(key), v = wk_cursor(value);
    const struct change c = { wk_cursor_u16(&k), wk_cursor_u8(&v) };

    return k.bad || v.bad ? WKIM_ECORRUPT : holder_add(arg, &c);
}

static void holder_drop_all(struct im_slot *is)
{
    struct wk_list *n;

    while ((n = wk_list_pop(&is->holders)))
        wk_free(WK_CONTAINER(n, struct im_holder, link));
}

void im_holders_read(struct im_slot *is)
{
    const int rc = wk_row_scan(wk_slot_store(is->slot), wk_slot_id(is->slot), IM_TABLE_HOLDER,
                               wk_slice(NULL, 0), wk_slice(NULL, 0), holder_take_row, is);

    is->holders_known = rc == WKIM_OK;
    if (rc == WKIM_OK)
        return;
    holder_drop_all(is);
    wk_log(is->im->opt.log, WK_LOG_ERROR, "im", "clients_unknown", "slot=%u code=%s",
           wk_slot_id(is->slot), wkim_err_name(rc));
}

void im_holders_forget(struct im_slot *is)
{
    struct wk_list *n;

    holder_drop_all(is);
    while ((n = wk_list_pop(&is->comers))) {
        struct wk_call *c = WK_CONTAINER(n, struct wk_call, link);
        c->code = WKIM_ENOTLEADER;
        wk_call_finish(c);
    }
}
