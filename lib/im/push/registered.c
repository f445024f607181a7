/* IM_PUSH_REGISTERED: tells a channel's leader which users of this slot have a device (narrow.c).
 * A leader that has asked before gets only the news since then, from memory. */
#include "im/push/push.h"
#include "im/push_store.h"

#define LIST_BYTES_MAX (4u << 20)
#define QUICK_BYTES 256

struct listing {
    struct wk_buf *out;
    uint64_t left;
};

static void registered_put(struct wk_buf *out, wkim_slice uid)
{
    im_push_news_encode(out, &(struct im_push_news){ .uid = uid, .has_device = true });
}

static int registered_list_row(void *arg, wkim_slice uid, wkim_slice devices)
{
    struct listing *l = arg;
    (void)devices;

    if (l->left-- == 0 || l->out->n > LIST_BYTES_MAX)
        return WKIM_ETOOBIG;
    registered_put(l->out, uid);
    return WKIM_OK;
}

/* Lists all users with a device, or answers that they are too many. */
static void registered_list(struct im_slot *is, struct wk_call *c)
{
    struct im_push_registered_head head;
    struct im_push_registered r;

    (void)im_push_registered_decode(&r, wk_blob_slice(c->in)); /* the handler has checked both */
    (void)im_push_registered_head_decode(&head, wk_buf_slice(&c->out));
    c->code = wk_row_scan(wk_slot_store(is->slot), c->slot, IM_TABLE_PUSH, WK_LIT(""), WK_LIT(""),
                          registered_list_row, &(struct listing){ &c->out, r.limit });
    if (c->code != WKIM_ETOOBIG)
        return;
    c->code = WKIM_OK;
    head.too_many = true;
    wk_buf_clear(&c->out);
    im_push_registered_head_encode(&c->out, &head);
}

static void registered_check(struct im_slot *is, struct wk_call *c)
{
    struct im_push_registered r;
    struct wk_buf row = WK_BUF_INIT;

    c->code = im_push_registered_decode(&r, wk_blob_slice(c->in));
    for (struct wk_cursor at = wk_cursor(r.uids); c->code == WKIM_OK && wk_cursor_left(&at);) {
        const wkim_slice uid = wk_cursor_str(&at);
        const int rc = at.bad
                           ? WKIM_EPROTO
                           : wk_row_get(wk_slot_store(is->slot), c->slot, IM_TABLE_PUSH, uid, &row);

        if (rc == WKIM_OK)
            registered_put(&c->out, uid);
        c->code = im_push_optional(rc);
        wk_buf_clear(&row);
    }
    wk_buf_fini(&row);
}

/* The mark is taken before any row is read, so a change meanwhile is among the next news. */
enum wk_call_result im_push_registered_handle(struct im_slot *is, struct wk_call *c)
{
    const wkim_slice owner = WK_LIT(WKIM_SYSTEM_UID); /* as for the filters */
    struct im_push_registered_head head = { .too_many = false };
    struct im_push_registered r;
    wkim_slice news = WK_LIT("");

    c->code = im_push_registered_decode(&r, wk_blob_slice(c->in));
    if (c->code == WKIM_OK)
        c->code = im_push_news_mark(is, &head.mark);
    if (c->code != WKIM_OK)
        return WK_CALL_DONE;
    const bool needs_list = r.limit && !im_push_news_since(is, r.mark, &news);

    im_push_registered_head_encode(&c->out, &head);
    wk_buf_bytes(&c->out, news.p, news.n);
    if (c->out.oom)
        c->code = WKIM_ENOMEM;
    else if (needs_list)
        return im_read_for_user(is, c, owner, true, registered_list, NULL);
    else if (r.uids.n)
        return im_read_for_user(is, c, owner, r.uids.n > QUICK_BYTES, registered_check, NULL);
    return WK_CALL_DONE;
}
