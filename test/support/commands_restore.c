#include "commands.h"
#include "im/tenure.h"
#include "im/restored.h"

/* The slot stays open.  Its channels skip a few numbers, or more than the window of repeats. */
void commands_write_restore(struct commands *c, struct wk_buf *out)
{
    const struct im_restore_state s = { .serial = c->drawn,
                                        .skip = c->drawn / 1500 * 20000 + c->drawn / 600 * 70 };

    im_restore_state_encode(out, &s);
}

/* It expects no row, or one of the few that it writes. */
void commands_owner_swap(struct commands *c, struct wk_buf *out)
{
    struct wk_buf expected = WK_BUF_INIT, row = WK_BUF_INIT;
    struct im_tenure o = { .format = IM_TENURE_FORMAT, .id = c->drawn % 3 };

    if (o.id)
        im_tenure_encode(&expected, &o);
    o.id = 1 + c->drawn / 3 % 2;
    im_tenure_encode(&row, &o);
    im_tenure_swap_encode(out, &(struct im_tenure_swap){ .place = IM_TENURE_OF_FOLDER,
                                                         .expected = wk_buf_slice(&expected),
                                                         .row = wk_buf_slice(&row) });
    wk_buf_fini(&expected);
    wk_buf_fini(&row);
}
