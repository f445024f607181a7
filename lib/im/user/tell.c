/* What the leader has for a single client: here, or by its node.  A node that cannot be told is not
 * whole until it agrees again with what is known of its clients. */
#include "im/user/user.h"
#include "im/actor.h"
#include "im/owner/owner.h"

static void tell_failed(struct im_slot *is, struct im_holder *h)
{
    h->untold = true;
    im_holder_fails(h, wk_slot_shard(is->slot)->now_ms);
}

/* NULL if the leadership that sent the call is over. */
static struct im_holder *tell_holder_of(const struct im_slot *is, const struct wk_call *c)
{
    struct wk_cursor request = wk_cursor(wk_blob_slice(c->in));
    const bool ours = is && is->leads && wk_cursor_u64(&request) >> 32 == is->login_no >> 32;

    return ours ? im_holder_find(is, c->node) : NULL;
}

static void tell_done(struct wk_call *c)
{
    struct im_slot *is = im_slot_of(wk_cluster_slot(c->cluster, c->slot));
    struct im_holder *h = tell_holder_of(is, c);
    struct wk_call *waiting = c->mark;

    if (h && c->code != WKIM_OK)
        tell_failed(is, h);
    if (h && h->telling && --h->telling == 0 && !h->untold)
        im_lease_review(is);
    if (waiting && waiting->op == IM_CONN_KICK && c->code != WKIM_OK)
        waiting->code = WKIM_EUNKNOWN; /* a flag is in the log, and will be told again */
    if (waiting && --waiting->number[1] == 0)
        wk_call_finish(waiting);
    wk_call_free(c);
}

static void tell_node(struct im_slot *is, const struct im_login *l, enum im_tell what,
                      struct im_kick kick, struct wk_call *waiting)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_u64(&b, is->login_no);
    wk_buf_u64(&b, l->conn);
    wk_buf_u8(&b, (uint8_t)what);
    wk_buf_u32(&b, kick.delay_ms);
    wk_buf_str(&b, kick.text);
    if (kick.code && kick.code != WKIM_REASON_KICK)
        wk_buf_u8(&b, kick.code);
    if (waiting)
        waiting->number[1]++;
    l->holder->telling++;
    if (im_ask_node(is, l->holder->node, IM_TELL, &b, waiting, tell_done))
        return;
    l->holder->telling--;
    if (waiting)
        waiting->number[1]--;
    tell_failed(is, l->holder);
}

static bool tell_is_here(const struct im_login *l)
{
    return !l->holder || l->holder->here;
}

void im_login_kick(struct im_slot *is, const struct im_login *l, struct im_kick kick,
                   struct wk_call *waiting)
{
    if (!kick.code)
        kick.code = WKIM_REASON_KICK;
    im_status_kicked(l, &kick);
    if (tell_is_here(l))
        im_owner_kick(is->im, wk_slot_id(is->slot), l->conn, kick.code, kick.text, kick.delay_ms,
                      kick.silent);
    else
        tell_node(is, l, kick.silent ? IM_TELL_KICK_SILENT : IM_TELL_KICK, kick, waiting);
}

void im_login_ban(struct im_slot *is, const struct im_login *l, struct wk_call *waiting)
{
    if (tell_is_here(l))
        im_owner_ban(is->im, wk_slot_id(is->slot), l->conn, l->send_ban, is->login_no);
    else
        tell_node(is, l, l->send_ban ? IM_TELL_BAN : IM_TELL_NO_BAN, (struct im_kick){ 0 },
                  waiting);
}

void im_login_refuse(struct im_slot *is, const struct im_login *l)
{
    if (tell_is_here(l))
        im_owner_refuse(is->im, wk_slot_id(is->slot), l->conn);
    else
        tell_node(is, l, IM_TELL_REFUSE, (struct im_kick){ 0 }, NULL);
}

void im_login_close(struct im_slot *is, const struct im_login *l)
{
    if (tell_is_here(l))
        im_owner_close(is->im, wk_slot_id(is->slot), l->conn);
    else
        tell_node(is, l, IM_TELL_CLOSE, (struct im_kick){ 0 }, NULL);
}
