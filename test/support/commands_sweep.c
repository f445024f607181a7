#include "commands.h"
#include "im/history/sweep.h"

#define ROWS_MAX 10 /* of each table */

struct listing {
    struct commands *c;
    struct wk_buf *out;
    unsigned n;
};

static int list_row(void *arg, const struct wk_browse_row *row)
{
    struct listing *l = arg;

    if (commands_roll(l->c, 2))
        (void)im_sweep_consider(l->c->store, 0, row, l->out);
    return ++l->n == ROWS_MAX;
}

static void put_unused_rows(struct commands *c, struct wk_buf *out)
{
    for (uint8_t table = 1; c->store && table; table++) {
        if (im_sweep_rule(table, true))
            (void)wk_browse_table(c->store, 0, table, list_row, &(struct listing){ c, out, 0 });
    }
}

void commands_sweep_list(struct commands *c, struct wk_buf *out)
{
    im_sweep_state_encode(out, &(struct im_sweep_state){ .time_ms = UINT64_MAX - c->now_ms });
    put_unused_rows(c, out);
}

static int put_list(void *out, wkim_slice key, wkim_slice items)
{
    if (key.n)
        wk_buf_bytes(out, items.p, items.n);
    return key.n != 0;
}

/* Rows that are unused now, or were at the time of the newest list. */
void commands_sweep_remove(struct commands *c, struct wk_buf *out)
{
    im_sweep_remove_encode(out, &(struct im_sweep_remove){ .forget = commands_roll(c, 8) != 0 });
    if (c->store && commands_roll(c, 2))
        (void)wk_row_scan(c->store, 0, IM_TABLE_SWEEP, WK_LIT(""), WK_LIT(""), put_list, out);
    else
        put_unused_rows(c, out);
}
