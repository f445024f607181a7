/* Signs out every device of a user.
 *
 * In the log, DEVICE_QUIT with flag -1 revokes the tokens of app, web and PC only, and replicas of
 * all versions must agree on that.  The leader follows it with one DEVICE_QUIT for each custom flag
 * that has a token, and answers the caller after the last one. */
#include "im/user/user.h"
#include "im/actor.h"

struct quit_all {
    struct wk_call *waiting;
    size_t pending;
    struct quit_one {
        struct wk_call call;
        struct quit_all *all;
    } calls[];
};

/* Fills flags and returns their number, or a negative error. */
static int quit_find_custom_flags(struct im_slot *is, wkim_slice uid, uint8_t flags[UINT8_MAX])
{
    struct wk_buf token = WK_BUF_INIT;
    int n = 0;

    for (int flag = WKIM_DEVICE_PC + 1; flag <= UINT8_MAX && n >= 0; flag++) {
        struct wk_row_device row;
        wk_buf_clear(&token);
        const int rc = wk_device_get(wk_slot_store(is->slot), wk_slot_id(is->slot), uid,
                                     (uint8_t)flag, &row, &token);
        if (rc == WKIM_OK && row.token.n)
            flags[n++] = (uint8_t)flag;
        else if (rc != WKIM_OK && rc != WKIM_ENOTFOUND)
            n = rc;
    }
    wk_buf_fini(&token);
    return n;
}

static void quit_answered(struct wk_call *c)
{
    struct quit_all *all = WK_CONTAINER(c, struct quit_one, call)->all;

    if (c->code != WKIM_OK)
        all->waiting->code = c->code;
    wk_call_fini(c);
    if (--all->pending)
        return;
    wk_call_finish(all->waiting);
    wk_free(all);
}

static void quit_send(struct im_slot *is, struct quit_one *one, wkim_slice uid, uint8_t flag,
                      uint64_t now_ms)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_str(&b, uid);
    wk_buf_u32(&b, flag);
    wk_buf_u64(&b, now_ms);
    one->all->pending++;
    im_ask(is->im, wk_slot_shard(is->slot), &one->call, IM_DEVICE_QUIT, wk_slot_id(is->slot), &b,
           quit_answered);
}

bool im_quit_all(struct im_slot *is, struct wk_call *c, wkim_slice uid, uint64_t now_ms)
{
    uint8_t flags[UINT8_MAX];

    for (int flag = 0; flag <= UINT8_MAX; flag++)
        im_user_kick(is, uid, (uint8_t)flag, &im_quit_kick);
    const int n = quit_find_custom_flags(is, uid, flags);
    if (n <= 0) {
        c->code = n;
        return true;
    }
    struct quit_all *all = wk_calloc(1, sizeof(*all) + (size_t)n * sizeof(struct quit_one));
    if (!all) {
        c->code = WKIM_ENOMEM;
        return true;
    }
    all->waiting = c;
    all->pending = 1; /* keeps `all` alive if answers arrive during the loop */
    for (int i = 0; i < n; i++) {
        all->calls[i].all = all;
        quit_send(is, &all->calls[i], uid, flags[i], now_ms);
    }
    if (--all->pending)
        return false;
    wk_free(all);
    return true;
}
