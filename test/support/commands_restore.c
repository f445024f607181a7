#include "commands.h"
#include "im/restored.h"

/* The slot stays open.  Its channels skip a few numbers, or more than the window of repeats. */
void commands_write_restore(struct commands *c, struct wk_buf *out)
{
    const struct im_restore_state s = { .serial = c->drawn,
                                        .skip = c->drawn / 1500 * 20000 + c->drawn / 600 * 70 };

    im_restore_state_encode(out, &s);
}
