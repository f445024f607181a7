/* The operations that put the access rule in front of a read. */
#include "im/message/check.h"
#include "im/history_requests.h"
#include "im/message/message.h"

static void enforce_read(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                         size_t n)
{
    struct wk_buf in = WK_BUF_INIT;
    struct im_read_as r;
    (void)n;

    (void)im_read_as_decode(&r, wk_blob_slice(c->in));
    if (v->code != WKIM_OK || !r.op) {
        c->code = v->code;
        c->number[0] = v->first_seq;
        wk_call_finish(c);
        return;
    }
    wk_buf_bytes(&in, r.request.p, r.request.n);
    if (r.op != IM_MESSAGE_LAST)
        im_viewer_encode(&in, (struct im_viewer){ r.uid, v->first_seq });
    if (r.op == IM_MESSAGE_VIEW ||
        (r.op == IM_MESSAGE_GET && r.action == IM_ACTION_REPORT && v->pinned_from < v->first_seq))
        im_field_put_tagged(&in, v->pinned_from);
    im_ask_for(is, c, c->slot, r.op, &in);
}

/* Any other operation would ignore the viewer, and show what is hidden. */
static bool enforce_is_covered(const struct im_read_as *r)
{
    struct im_last last;

    if (r->op == IM_MESSAGE_LAST)
        return im_last_decode(&last, r->request) == WKIM_OK && !last.with_message;
    return !r->op || r->op == IM_MESSAGE_SYNC || r->op == IM_MESSAGE_VIEW ||
           r->op == IM_MESSAGE_GET || r->op == IM_EVENT_SYNC;
}

enum wk_call_result im_read_as_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_read_as r;

    if (im_read_as_decode(&r, wk_blob_slice(c->in)) != WKIM_OK ||
        (r.action > WKIM_ACTION_SEARCH && r.action != IM_ACTION_REPORT) ||
        !enforce_is_covered(&r)) {
        c->code = WKIM_EPROTO;
        return WK_CALL_DONE;
    }
    const struct im_check check = { .uid = r.uid,
                                    .keys = r.request,
                                    .n_keys = 1,
                                    .action = r.action,
                                    .hide_deleted = r.action < WKIM_ACTION_SEARCH,
                                    .asks_ban = r.action == WKIM_ACTION_SEARCH,
                                    .checked = r.checked,
                                    .then = enforce_read };
    return im_check_start(is, c, &check);
}

static void enforce_list(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                         size_t n)
{
    (void)is;
    for (size_t i = 0; i < n; i++)
        im_access_item_encode(&c->out, &(struct im_access_item){ .error = (uint8_t)-v[i].code,
                                                                 .first_seq = v[i].first_seq });
    c->code = c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    wk_call_finish(c);
}

enum wk_call_result im_access_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_channel_key key;
    struct im_access r;

    c->code = im_access_decode(&r, wk_blob_slice(c->in));
    struct im_check check = { .uid = r.uid, .keys = r.keys, .then = enforce_list };
    for (struct wk_cursor keys = wk_cursor(r.keys); wk_cursor_left(&keys) && !keys.bad;) {
        im_channel_key_decode(&keys, &key);
        check.n_keys++;
    }
    if (check.n_keys > WK_LIST_UIDS_MAX)
        c->code = WKIM_ETOOBIG;
    return c->code == WKIM_OK && check.n_keys ? im_check_start(is, c, &check) : WK_CALL_DONE;
}

static void enforce_page_of_source(struct wk_call *c, const struct im_members *members,
                                   struct im_members_as r)
{
    struct im_members_at at = im_members_after(members, r.after);
    wkim_slice uid;

    while (!c->number[1] && im_members_next(members, &at, &uid)) {
        c->number[1] = r.limit-- == 0;
        if (!c->number[1])
            im_row_a(&c->out, uid, 0, 0, 0);
    }
    c->code = c->out.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void enforce_members(struct im_slot *is, struct wk_call *c, const struct im_verdict *v,
                            size_t n)
{
    struct wk_buf in = WK_BUF_INIT;
    struct im_members_as r;
    (void)n;

    (void)im_members_as_decode(&r, wk_blob_slice(c->in));
    c->code = v->open ? WKIM_EDENIED : v->code;
    if (c->code != WKIM_OK || v->from_source) {
        if (c->code == WKIM_OK)
            enforce_page_of_source(c, v->from_source, r);
        wk_call_finish(c);
        return;
    }
    im_channel_key_encode(&in, r.key.type, r.key.id);
    wk_buf_u8(&in, WK_LIST_SUBSCRIBER);
    wk_buf_str(&in, r.after);
    wk_buf_u32(&in, r.limit);
    im_ask_for(is, c, c->slot, IM_LIST_GET, &in);
}

enum wk_call_result im_members_as_handle(struct im_slot *is, struct wk_call *c)
{
    struct im_members_as r;

    c->code = im_members_as_decode(&r, wk_blob_slice(c->in));
    /* The subscribers of an info channel are an audience, who do not know each other. */
    if (c->code == WKIM_OK && r.key.type == WKIM_CHANNEL_INFO)
        c->code = WKIM_EDENIED;
    const struct im_check check = {
        .uid = r.uid, .keys = wk_blob_slice(c->in), .n_keys = 1, .then = enforce_members
    };
    return c->code == WKIM_OK ? im_check_start(is, c, &check) : WK_CALL_DONE;
}
