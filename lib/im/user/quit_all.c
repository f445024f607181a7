/* Signs out every device of a user.
 *
 * In the log, DEVICE_QUIT with flag -1 revokes the tokens of app, web and PC only, and replicas of
 * all versions must agree on that.  The leader follows it with one DEVICE_QUIT for each custom flag
 * that has a token, and answers the caller after the last one. */
#include "im/user/user.h"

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
    struct wk_call *waiting = c->mark;

    if (c->code != WKIM_OK)
        waiting->code = c->code;
    wk_call_free(c);
    if (--waiting->number[1] == 0)
        wk_call_finish(waiting);
}

static void quit_send(struct im_slot *is, struct wk_call *waiting, wkim_slice uid, uint8_t flag,
                      uint64_t now_ms)
{
    struct wk_buf b = WK_BUF_INIT;

    wk_buf_str(&b, uid);
    wk_buf_u32(&b, flag);
    wk_buf_u64(&b, now_ms);
    struct wk_call *c =
        wk_call_new(IM_DEVICE_QUIT, wk_blob_take(&b), wk_slot_shard(is->slot), quit_answered);
    if (!c) {
        waiting->code = WKIM_ENOMEM;
        return;
    }
    c->slot = wk_slot_id(is->slot);
    c->mark = waiting;
    waiting->number[1]++;
    wk_call_send(is->im->opt.cluster, c);
}

void im_quit_all(struct im_slot *is, struct wk_call *c, wkim_slice uid, uint64_t now_ms)
{
    uint8_t flags[UINT8_MAX];
    const int n = quit_find_custom_flags(is, uid, flags);

    if (n < 0)
        c->code = n;
    for (int i = 0; i < n; i++)
        quit_send(is, c, uid, flags[i], now_ms);
}
