#include "commands.h"
#include "im/channel/revision.h"
#include "im/conversation/conversation.h"
#include "im/conversation/index.h"
#include "store/browse.h"

struct drawing {
    struct commands *c;
    struct wk_buf *out;
    void (*put)(struct drawing *d, const struct im_notice *n);
    unsigned left;
};

static int offer_row(void *arg, const struct wk_browse_row *row)
{
    struct drawing *d = arg;
    struct im_notice n = { .uid = row->uid,
                           .key = row->channel,
                           .changed_ms = d->c->now_ms,
                           .digest = im_conv_digest(&row->u.conversation) };

    if (commands_roll(d->c, 8))
        return 0;
    n.state = (uint8_t)commands_roll(d->c, IM_FORGOTTEN + 2);
    n.newest_ms = commands_roll(d->c, 3);
    d->put(d, &n);
    return --d->left == 0;
}

/* Notices about some of the stored conversations. */
static void draw(struct drawing d)
{
    if (d.c->store)
        (void)wk_browse_table(d.c->store, 0, WK_TABLE_CONVERSATION, offer_row, &d);
}

static uint64_t first_number(struct commands *c, uint8_t table, wkim_slice key)
{
    struct wk_buf row = WK_BUF_INIT;

    (void)wk_row_get(c->store, 0, table, key, &row);
    struct wk_cursor at = wk_cursor(wk_buf_slice(&row));
    const uint64_t number = wk_cursor_u64(&at);
    wk_buf_fini(&row);
    return number;
}

static void put_index(struct drawing *d, const struct im_notice *n)
{
    struct im_conv_index r = { .uid = n->uid };
    struct wk_key k = { .n = 0 };

    wk_key_id(&k, n->uid);
    if (n->state)
        r.generation = first_number(d->c, IM_TABLE_CONV_INDEX, wk_key_slice(&k));
    im_conv_index_encode(d->out, &r);
    im_channel_key_encode(d->out, n->key.type, n->key.id);
}

void commands_conv_index(struct commands *c, struct wk_buf *out)
{
    draw((struct drawing){ c, out, put_index, 1 });
}

static void put_sleeper(struct drawing *d, const struct im_notice *n)
{
    struct im_sleeper s = { .now_ms = d->c->now_ms };
    struct wk_row_channel row = { 0 };
    struct wk_key k;

    (void)wk_channel_get(d->c->store, 0, &n->key, &row);
    (void)wk_message_last_seq(d->c->store, 0, &n->key, 0, &s.stamp);
    s.stamp += row.members_version + row.updated_ms +
               first_number(d->c, IM_TABLE_REVISION, im_key_with_name(&k, &n->key, WK_LIT("")));
    im_sleeper_encode(d->out, &s);
    im_notice_encode(d->out, n);
}

void commands_sleep(struct commands *c, struct wk_buf *out)
{
    draw((struct drawing){ c, out, put_sleeper, 6 });
}

static void put_notice(struct drawing *d, const struct im_notice *n)
{
    struct wk_buf b = WK_BUF_INIT;

    im_notice_encode(&b, n);
    wk_buf_str(d->out, wk_buf_slice(&b));
    wk_buf_fini(&b);
}

void commands_notices(struct commands *c, struct wk_buf *out)
{
    struct wk_buf part = WK_BUF_INIT;

    im_channel_key_encode(&part, 0, WK_LIT(""));
    wk_buf_u64(&part, c->now_ms);
    draw((struct drawing){ c, &part, put_notice, 6 });
    wk_buf_u32(out, 2);
    wk_buf_u64(out, c->drawn);
    wk_buf_u32(out, 0);
    wk_buf_u64(out, c->now_ms);
    wk_buf_u16(out, IM_SLEEP);
    wk_buf_str(out, wk_buf_slice(&part));
    wk_buf_fini(&part);
}
