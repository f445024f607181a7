/* Tells the book of every SEND that a leader refuses.  If that answer is lost, the node that asked
 * repeats the SEND by itself, and no client could tell.  The linker sends the library's calls of
 * wk_call_answer here (--wrap). */
#include "refusals.h"
#include "im/im.h"
#include "proto/record.h"

static struct book *watching;

void refusals_watch(struct book *b)
{
    watching = b;
}

/* After the other failures the SEND is repeated in its old place. */
static bool is_refused(int code)
{
    return code != WKIM_OK && code != WKIM_ENOTLEADER && code != WKIM_EUNKNOWN &&
           code != WKIM_ESTOPPED;
}

void __real_wk_call_answer(struct wk_call *c);
void __wrap_wk_call_answer(struct wk_call *c);

void __wrap_wk_call_answer(struct wk_call *c)
{
    struct im_send_head head;
    struct wk_record r;

    if (watching && c->slot != WK_SLOT_CONTROL && c->op == IM_SEND && is_refused(c->code) &&
        im_send_decode(&head, wk_blob_slice(c->in)) == WKIM_OK &&
        wk_record_decode(&r, head.record) == WKIM_OK)
        book_turned_down(watching, &r);
    __real_wk_call_answer(c);
}
