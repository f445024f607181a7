/* IM_SEARCH: scans a bounded number of rows and returns the best of them as JSON. */
#include "im/search/search.h"

#include "im/search/internal.h"

static int search_scan(struct im_scan *scan)
{
    switch (scan->query.kind) {
    case WKIM_SEARCH_USERS: return im_scan_for_users(scan);
    case WKIM_SEARCH_DEVICES: return im_scan_for_devices(scan);
    case WKIM_SEARCH_CHANNELS: return im_scan_for_channels(scan);
    case WKIM_SEARCH_CONVERSATIONS: return im_scan_for_conversations(scan);
    case WKIM_SEARCH_MESSAGES: return im_scan_for_messages(scan);
    default: return WKIM_EPROTO;
    }
}

static void search_read(struct im_slot *is, struct wk_call *c)
{
    struct wk_cursor in = wk_cursor(wk_blob_slice(c->in));
    struct im_scan scan = { .is = is, .store = wk_slot_store(is->slot), .slot = c->slot };

    im_search_step_decode(&scan.step, &in);
    im_search_query_decode(&scan.query, &in);
    if (in.bad || !scan.query.limit || scan.query.limit > WKIM_SEARCH_PAGE_MAX) {
        c->code = WKIM_EPROTO;
        return;
    }
    scan.best = (struct im_best){ .limit = scan.query.limit, .cutoff = scan.step.cutoff };
    const int rc = search_scan(&scan);

    c->code = rc < 0 ? rc : scan.resume.oom ? WKIM_ENOMEM : WKIM_OK;
    c->number[0] = scan.cost;
    wk_buf_str(&c->out, wk_buf_slice(&scan.resume));
    im_best_encode(&c->out, &scan.best);
    im_best_fini(&scan.best);
    wk_buf_fini(&scan.resume);
    wk_buf_fini(&scan.json);
}

enum wk_call_result im_search_handle(struct im_slot *is, struct wk_call *c)
{
    return im_read_slowly(is, c, search_read, NULL);
}
