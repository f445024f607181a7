/* Without retention.on: true, a new leader reads the rows of its slot's channels once.  It counts
 * the limits that are asleep (channel/limits.h), for the verdict, and learns whether the slot needs
 * the retention index at all.  Reader thread. */
#include "im/history/internal.h"

#include "im/channel/limits.h"
#include "im/channel/revision.h"

#define SURVEY_ROWS 16384 /* in one look */

struct survey {
    struct im_look *look;
    uint32_t rows;
    struct wk_key last;
};

static int survey_count(void *arg, const struct wk_channel_key *key,
                        const struct wk_row_channel *row)
{
    struct survey *s = arg;

    s->look->pass.sleeping += im_limits_may_sleep(&row->keep);
    s->look->has_awake |= im_limits_are_awake(&row->keep);
    if (++s->rows < SURVEY_ROWS)
        return 0;
    (void)im_key_with_name(&s->last, key, WK_LIT(""));
    return 1;
}

void im_look_survey(struct im_look *l)
{
    struct wk_cursor c = wk_cursor(wk_buf_slice(&l->cursor));
    struct survey s = { .look = l };
    struct wk_channel_key after;

    if (!l->old_limits_sleep || l->pass.surveyed)
        return;
    after.type = wk_cursor_u8(&c);
    after.id = wk_cursor_str(&c);
    const int rc =
        wk_channel_scan(l->store, l->slot, l->cursor.n ? &after : NULL, survey_count, &s);

    l->rc = rc < 0 ? rc : WKIM_OK;
    l->more = rc == 1;
    l->pass.surveyed = rc == 0;
    if (l->more)
        im_look_set_cursor(l, wk_key_slice(&s.last));
}
