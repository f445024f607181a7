#include <endian.h>
#include "commands.h"

/* The state of the retention index, with another generation and other limits. */
void commands_due(struct commands *c, struct wk_buf *out)
{
    const uint64_t messages = commands_roll(c, 3), bytes = commands_roll(c, 2);
    const uint64_t state[] = { htobe64(c->now_ms), 0, 0, htobe64(messages), htobe64(bytes) };

    wk_buf_str(out, wk_slice("", 1));
    wk_buf_str(out, wk_slice(state, sizeof(state)));
}
