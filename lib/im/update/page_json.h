/* A page of the update cursor as the JSON of the event messages_changed.  Any thread. */
#ifndef WK_IM_UPDATE_PAGE_JSON_H
#define WK_IM_UPDATE_PAGE_JSON_H
#include "im/internal.h"

struct im_page {
    wkim_slice records, items; /* as im/update/update.h describes the answer of a read */
    uint64_t revision;         /* where it ends */
    uint64_t from;             /* set by the caller: where it begins, */
    uint64_t first_seq;        /* and the first message that its readers may see */
    bool more, reset, pins_changed;
    bool of_chat, with_receipts; /* set by the caller */
};

struct im_page_contents {
    uint64_t first_seq, last_seq; /* of the messages that it names; 0: there is none */
    bool receipts;
    bool general; /* a trim or a change of the pins, which concerns every reader */
};

/* Borrows from the answer of IM_UPDATES.  WKIM_EPROTO. */
int im_page_decode(struct im_page *out, const struct wk_call *answered);
struct im_page_contents im_page_contents(const struct im_page *page);
bool im_page_has_message_before(const struct im_page *page, uint64_t seq);
void im_page_put_range(struct wk_buf *out, uint64_t from, uint64_t to);
/* Appends the page as members of an object, each after a comma.  False: `out` would have more than
 * `max` bytes. */
bool im_page_put_json(struct wk_buf *out, const struct im_page *page, size_t max);
#endif
