#include "im/directory.h"
#include <wkim/directory.h>

/* Rows that one call looks at.  Most rows of channels may be of pairs, which are not listed. */
#define LOOKS_MAX 10000

struct directory {
    struct wk_call *call;
    struct wk_channel_key after;
    uint32_t left, looks;
    struct wk_buf last; /* uid of the row before: a user has one for each device */
};

static int directory_add(struct directory *d, uint8_t type, wkim_slice id, bool listed)
{
    if (listed) {
        im_row_a(&d->call->out, id, type, 0, 0);
        d->call->number[0]++;
        d->left--;
    }
    if (d->left && ++d->looks < LOOKS_MAX)
        return 0;
    d->call->number[1] = d->call->out.n;
    im_channel_key_encode(&d->call->out, type, id);
    return 1;
}

static int directory_channel(void *arg, const struct wk_channel_key *ch,
                             const struct wk_row_channel *row)
{
    return directory_add(arg, ch->type, ch->id, row->exists);
}

static int directory_device(void *arg, wkim_slice uid)
{
    struct directory *d = arg;

    if (wk_slice_eq(uid, wk_buf_slice(&d->last)))
        return 0;
    wk_buf_clear(&d->last);
    wk_buf_bytes(&d->last, uid.p, uid.n);
    return d->last.oom ? WKIM_ENOMEM : directory_add(d, 0, uid, true);
}

static void directory_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    struct wk_store *store = wk_slot_store(is->slot);
    struct directory d = { .call = c, .left = wk_cursor_u32(&in) };
    const bool first = wk_cursor_left(&in) == 0;
    int rc;

    if (!first)
        im_channel_key_decode(&in, &d.after);
    c->number[0] = 0;
    if (in.bad || wk_cursor_left(&in) || d.left == 0 || d.left > WKIM_DIRECTORY_PAGE_MAX)
        rc = WKIM_EINVAL;
    else if (c->op == IM_CHANNELS)
        rc = wk_channel_scan(store, c->slot, first ? NULL : &d.after, directory_channel, &d);
    else
        rc = wk_device_scan(store, c->slot, d.after.id, directory_device, &d);
    if (rc == WKIM_OK)
        c->number[1] = c->out.n;
    c->code = rc < 0 ? rc : WKIM_OK;
    wk_buf_fini(&d.last);
}

enum wk_call_result im_directory_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read(is, c, directory_read);
}

enum wk_call_result im_applied_get_handle(struct im_slot *is, struct wk_call *c)
{
    struct wk_slot_look look;

    wk_cluster_look(wk_slot_cluster(is->slot), wk_slot_id(is->slot), &look);
    im_row_a(&c->out, wk_slice(NULL, 0), look.applied, 0, 0);
    c->code = c->out.oom ? WKIM_ENOMEM : WKIM_OK;
    return WK_CALL_DONE;
}

void im_forget_nodes(struct wk_txn *txn, uint32_t slot)
{
    wk_row_delete_prefix(txn, slot, IM_TABLE_HOLDER, WK_LIT(""));
}
