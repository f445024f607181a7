/* The commands that open and end a stream.  Few names, so that they meet each other's rows. */
#include "commands.h"
#include "im/event/requests.h"
#include "im/stream_requests.h"

static struct wk_channel_key streams_channel(const struct commands *c)
{
    return c->named.id.n ? c->named : (struct wk_channel_key){ WKIM_CHANNEL_GROUP, WK_LIT("g0") };
}

void commands_stream_open(struct commands *c, struct wk_buf *out)
{
    struct im_stream_open row = { .key = streams_channel(c), .client_msg_no = WK_LIT("n0") };

    row.message_id = commands_roll(c, 3);
    row.written_ms = commands_roll(c, 3);
    row.push = commands_roll(c, 2);
    im_stream_open_encode(out, &row);
}

void commands_stream_end(struct commands *c, struct wk_buf *out)
{
    struct im_stream_end end = { .key = streams_channel(c) };
    struct wk_buf lane = WK_BUF_INIT;

    end.message_id = commands_roll(c, 3);
    end.seq = 1 + commands_roll(c, 40);
    end.answered = commands_roll(c, 2);
    end.webhook = commands_roll(c, 2);
    end.goes_on = commands_roll(c, 2);
    im_stream_end_encode(out, &end);
    im_lane_key_encode(&lane, &(struct im_lane_key){
                                  .key = end.key, .stream = WK_LIT("n0"), .lane = WK_LIT("main") });
    wk_buf_str(out, wk_buf_slice(&lane));
    wk_buf_str(out, WK_LIT("row"));
    wk_buf_u64(out, 0);
    wk_buf_u64(out, 0);
    wk_buf_fini(&lane);
}
