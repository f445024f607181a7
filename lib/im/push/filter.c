/* IM_PUSH_FILTER_AT: one job reads the rows of all candidates, then the shard drops the devices
 * whose connection has the message. */
#include "im/push/push.h"
#include "im/deliver/written.h"
#include "im/history_requests.h"
#include "im/state_requests.h"
#include "im/told/user.h"
#include "im/user/user.h"

#define GATHER_MS 2000      /* a new leader waits this long for nodes to name their clients */
#define BADGES_MS 1000      /* no count begins after this, so that the call does not time out */
#define BADGE_WAIT_MS 30000 /* a younger message waits for another selection to get its badges */
#define BATCH_BYTES 4096    /* of the uids that are counted together */
#define QUICK_BYTES 256

/* others: (str device_id)* of the user's other registrations with this flag. */
#define FOUND_FIELDS(X)                                                                            \
    X(str, uid) X(str, device_id) X(u8, device_flag) X(str, others) X(str, open_json)
IM_REQUEST(found, FOUND_FIELDS)

struct filter {
    struct im_slot *is;
    struct wk_call *call;
    struct im_push_filter_at at;
    struct im_push_filter request;
    wkim_slice sender;
    struct im_user_query query;
    struct wk_buf row, others, json;
    struct wk_buf found; /* (found)* */
    struct wk_cursor next;
    struct wk_call unread;
    wkim_slice batch[IM_UNREAD_USERS_MAX]; /* the uids that `unread` is about, in their order */
    struct wk_cursor totals;               /* of those from `n_passed` on */
    size_t n_passed, n_asked, n_wanted;
    wkim_slice counted; /* the uid whose total is `badge` */
    uint64_t badge;
    uint64_t badges_until_ms; /* 0: none are wanted, or a count has failed */
};

/* ---- on a reader thread ---------------------------------------------------------------------- */

void im_push_list_others(struct wk_buf *others, wkim_slice all, const struct im_registration *own)
{
    struct wk_cursor devices = wk_cursor(all);
    struct im_registration d;

    wk_buf_clear(others);
    while (im_registration_next(&d, &devices)) {
        if (d.device_flag == own->device_flag && !wk_slice_eq(d.device_id, own->device_id))
            wk_buf_str(others, d.device_id);
    }
}

static int filter_read_user(struct filter *f, const struct im_push_candidate *user)
{
    struct im_recipient recipient;
    struct im_registration d;
    uint64_t blocked = 0;

    wk_buf_clear(&f->row);
    int rc =
        wk_row_get(wk_slot_store(f->is->slot), f->call->slot, IM_TABLE_PUSH, user->uid, &f->row);
    if (rc == WKIM_OK)
        rc = im_user_query_read(&f->query, user->uid, &recipient, &blocked);
    const struct im_told_message message = { .seq = f->request.seq,
                                             .is_blocked = blocked,
                                             .overrides_mute = user->mentioned };
    if (rc != WKIM_OK || !im_is_told(IM_OUTLET_PUSH, &recipient, &message))
        return im_push_optional(rc);
    struct wk_cursor devices = wk_cursor(wk_buf_slice(&f->row));
    while (rc == WKIM_OK && im_registration_next(&d, &devices)) {
        if (user->device_id.n && !wk_slice_eq(user->device_id, d.device_id))
            continue;
        im_push_list_others(&f->others, wk_buf_slice(&f->row), &d);
        wk_buf_clear(&f->json);
        im_registration_json(&f->json, &d);
        wk_buf_printf(&f->json, ",\"mentioned\":%s", user->mentioned ? "true" : "false");
        found_encode(&f->found, &(struct found){ .uid = d.uid,
                                                 .device_id = d.device_id,
                                                 .device_flag = d.device_flag,
                                                 .others = wk_buf_slice(&f->others),
                                                 .open_json = wk_buf_slice(&f->json) });
        rc = f->others.oom || f->json.oom || f->found.oom ? WKIM_ENOMEM : WKIM_OK;
    }
    return rc;
}

static void filter_read(struct im_slot *is, struct wk_call *c)
{
    struct filter *f = c->mark;
    struct wk_cursor candidates = wk_cursor(f->request.candidates);
    struct im_push_candidate user;
    (void)is;

    wk_buf_clear(&f->found);
    while (c->code == WKIM_OK && im_push_candidate_next(&user, &candidates))
        c->code = filter_read_user(f, &user);
}

/* ---- on the shard ---------------------------------------------------------------------------- */

static bool filter_knows_clients(const struct im_slot *is)
{
    for (const struct wk_list *n = is->holders.next; n != &is->holders; n = n->next) {
        const struct im_holder *h = WK_CONTAINER(n, struct im_holder, link);
        if (h->unlisted && !h->off && wk_slot_shard(is->slot)->now_ms < h->silent_ms + GATHER_MS)
            return false;
    }
    return is->leads || is->im->alone;
}

/* An app need not register with the device id of its connection, so a connection stands for every
 * registration of its flag unless it has the id of one. */
bool im_push_stands_for(uint8_t flag, wkim_slice device_id, uint8_t own_flag, wkim_slice others)
{
    struct wk_cursor at = wk_cursor(others);
    bool is_other = flag != own_flag;

    while (!is_other && wk_cursor_left(&at)) {
        const wkim_slice other = wk_cursor_str(&at);

        is_other = wk_slice_eq(other, device_id) || wk_slice_eq(other, im_device_of(device_id));
    }
    return !is_other;
}

/* The best of the device's logins. */
static enum im_receipt filter_receipt(const struct filter *f, const struct found *d)
{
    const struct im_user *u = im_user_find(f->is, d->uid);
    enum im_receipt best = IM_RECEIPT_MISSED;

    for (const struct wk_list *n = u ? u->logins.next : NULL; n && n != &u->logins; n = n->next) {
        struct im_login *l = WK_CONTAINER(n, struct im_login, link);
        if (best == IM_RECEIPT_WRITTEN ||
            !im_push_stands_for(l->flag, im_login_device(l), d->device_flag, d->others) ||
            !im_push_stands_for(l->flag, im_login_signed_in_as(l), d->device_flag, d->others))
            continue;
        const enum im_receipt one = im_written_receipt(f->is, l, f->at.stored_ms, f->at.answered);
        best = one == IM_RECEIPT_MISSED ? best : one;
    }
    return best;
}

static void filter_put_undecided(const struct filter *f, const struct found *d)
{
    struct wk_call *c = f->call;

    im_push_target_add(&c->out,
                       &(struct im_push_target){ .uid = d->uid, .device_id = d->device_id });
    c->number[0]++;
    c->code = c->out.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void filter_continue(struct filter *f);

static void filter_counted(struct wk_call *c)
{
    struct filter *f = WK_CONTAINER(c, struct filter, unread);
    struct im_conv_total sum;
    size_t answered = 0;

    f->totals = wk_cursor(c->code == WKIM_OK ? wk_buf_slice(&c->out) : WK_LIT(""));
    for (struct wk_cursor at = f->totals; im_conv_total_next(&sum, &at);)
        answered++;
    if (!answered)
        f->badges_until_ms = 0;
    f->n_passed = 0;
    f->n_wanted = 2 * answered; /* the rows of those who get no answer are read in vain */
    filter_continue(f);
}

/* Sets f->badge.  False: uid is not among those who were counted last. */
static bool filter_find_badge(struct filter *f, wkim_slice uid)
{
    struct im_conv_total sum;

    while (!wk_slice_eq(uid, f->counted)) {
        if (f->n_passed == f->n_asked || !im_conv_total_next(&sum, &f->totals))
            return false;
        f->counted = f->batch[f->n_passed++];
        f->badge = sum.total;
    }
    return true;
}

/* Counts for uid and the users after it.  True: filter_continue will be called. */
static bool filter_count_unread(struct filter *f, wkim_slice uid)
{
    struct wk_buf in = WK_BUF_INIT;
    struct found d;

    im_conv_unread_encode(&in, &(struct im_conv_unread){ .uid = uid,
                                                         .enforce = true,
                                                         .new_key = f->request.key,
                                                         .new_seq = f->request.seq });
    f->batch[0] = uid;
    f->n_asked = f->n_passed = 1;
    for (struct wk_cursor at = f->next; f->n_asked < f->n_wanted &&
                                        f->n_asked < IM_UNREAD_USERS_MAX && in.n < BATCH_BYTES &&
                                        found_next(&d, &at);) {
        if (wk_slice_eq(d.uid, f->batch[f->n_asked - 1]) ||
            filter_receipt(f, &d) != IM_RECEIPT_MISSED)
            continue;
        wk_buf_str(&in, d.uid);
        f->batch[f->n_asked++] = d.uid;
    }
    f->totals = wk_cursor(WK_LIT(""));
    struct wk_blob *blob = wk_blob_take(&in);
    if (!blob)
        return false;
    wk_call_fini(&f->unread);
    wk_call_init(&f->unread, IM_CONV_UNREAD, blob, filter_counted);
    f->unread.slot = f->call->slot;
    f->unread.origin = wk_slot_shard(f->is->slot);
    wk_call_send(wk_slot_cluster(f->is->slot), &f->unread);
    return true;
}

/* Whether a device for whose badge there was no time is left to the next selection. */
static bool filter_badge_may_wait(const struct filter *f)
{
    return f->badges_until_ms && f->call->op == IM_PUSH_FILTER_AT &&
           wk_slot_shard(f->is->slot)->wall_ms < f->at.stored_ms + BADGE_WAIT_MS;
}

static void filter_put(struct filter *f, const struct found *d)
{
    struct wk_call *c = f->call;

    wk_buf_clear(&f->json);
    wk_buf_bytes(&f->json, d->open_json.p, d->open_json.n);
    if (wk_slice_eq(d->uid, f->counted))
        wk_buf_printf(&f->json, ",\"badge\":%llu", (unsigned long long)f->badge);
    wk_buf_u8(&f->json, '}');
    im_push_target_add(&c->out, &(struct im_push_target){ .uid = d->uid,
                                                          .device_id = d->device_id,
                                                          .json = wk_buf_slice(&f->json) });
    c->number[0]++;
    c->code = f->json.oom || c->out.oom ? WKIM_ENOMEM : WKIM_OK;
}

static void filter_continue(struct filter *f)
{
    struct wk_call *c = f->call;
    struct found d;

    if (c->code == WKIM_OK && f->found.n && !filter_knows_clients(f->is))
        c->code = WKIM_EBUSY;
    for (struct wk_cursor at = f->next; c->code == WKIM_OK && found_next(&d, &at); f->next = at) {
        const enum im_receipt receipt = filter_receipt(f, &d);
        if (receipt == IM_RECEIPT_PENDING)
            filter_put_undecided(f, &d);
        if (receipt != IM_RECEIPT_MISSED)
            continue;
        const bool lacks_badge = !filter_find_badge(f, d.uid);
        if (lacks_badge && wk_slot_shard(f->is->slot)->now_ms < f->badges_until_ms &&
            filter_count_unread(f, d.uid))
            return;
        if (lacks_badge && filter_badge_may_wait(f))
            filter_put_undecided(f, &d);
        else
            filter_put(f, &d);
    }
    wk_call_fini(&f->unread);
    wk_buf_fini(&f->row);
    wk_buf_fini(&f->others);
    wk_buf_fini(&f->json);
    wk_buf_fini(&f->found);
    wk_free(f);
    wk_call_finish(c);
}

static void filter_rows_read(struct im_slot *is, struct wk_call *c)
{
    struct filter *f = c->mark;

    f->next = wk_cursor(wk_buf_slice(&f->found));
    f->n_wanted = IM_UNREAD_USERS_MAX;
    f->badges_until_ms = f->request.badge ? wk_slot_shard(is->slot)->now_ms + BADGES_MS : 0;
    filter_continue(f);
}

static int filter_decode(struct filter *f, const struct wk_call *c)
{
    const int rc = im_push_filter_at_decode(&f->at, wk_blob_slice(c->in));

    return rc == WKIM_OK ? im_push_filter_decode(&f->request, f->at.filter) : rc;
}

static void filter_take_sender(struct filter *f)
{
    struct wk_cursor rest = wk_cursor(f->request.candidates);
    struct im_push_candidate first;

    if (!im_push_candidate_next(&first, &rest) || first.uid.n)
        return;
    f->request.candidates = wk_cursor_rest(&rest);
    f->sender = first.sender;
}

enum wk_call_result im_push_filter_handle(struct im_slot *is, struct wk_call *c)
{
    struct filter *f = c->mark = wk_calloc(1, sizeof(*f));

    c->number[0] = 0;
    c->code = f ? filter_decode(f, c) : WKIM_ENOMEM;
    if (c->code == WKIM_OK) {
        const bool slow = f->request.candidates.n > QUICK_BYTES;
        f->is = is;
        f->call = c;
        filter_take_sender(f);
        f->query = (struct im_user_query){ .is = is,
                                           .outlet = IM_OUTLET_PUSH,
                                           .key = f->request.key,
                                           .listed = f->request.listed,
                                           .seq = f->request.seq,
                                           .senders = &f->sender,
                                           .n_senders = 1 };
        im_user_query_begin(&f->query);
        /* All selections together take the turns of one user. */
        const wkim_slice owner = WK_LIT(WKIM_SYSTEM_UID);
        if ((slow ? im_read_for_user(is, c, owner, true, filter_read, filter_rows_read)
                  : im_read_small(is, c, owner, filter_read, filter_rows_read)) == WK_CALL_DONE)
            filter_continue(f); /* ends the call with its error */
        return WK_CALL_PENDING;
    }
    wk_free(f);
    return WK_CALL_DONE;
}

static void filter_read_devices(struct im_slot *is, struct wk_call *c)
{
    c->code = im_push_optional(
        wk_row_get(wk_slot_store(is->slot), c->slot, IM_TABLE_PUSH, wk_blob_slice(c->in), &c->out));
}

enum wk_call_result im_push_devices_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, filter_read_devices);
}
