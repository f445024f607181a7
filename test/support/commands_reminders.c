/* The commands of reminders and of missed messages.  Few values, so that their rows meet. */
#include "commands.h"
#include "im/remind_requests.h"
#include "im/unacked_requests.h"

#define GROUP ((struct wk_channel_key){ WKIM_CHANNEL_GROUP, WK_LIT("g0") })

void commands_remind_period(struct commands *c, struct wk_buf *out)
{
    struct im_remind_period period = { .key = GROUP };

    period.since_ms = commands_roll(c, 3);
    period.until_ms = period.since_ms + 1;
    period.least_seq = commands_roll(c, 40);
    im_remind_period_encode(out, &period);
}

void commands_remind_put(struct commands *c, struct wk_buf *out)
{
    const uint64_t seq = commands_roll(c, 3);
    const struct im_reminder reminder = {
        .key = GROUP, .uid = WK_LIT("u0"), .unread = 1, .seqs = { .n = seq != 0, .array = &seq }
    };

    im_remind_put_encode(out, &(struct im_remind_put){ .previous_seq = commands_roll(c, 3) });
    im_reminder_encode(out, &reminder);
}

void commands_unacked(struct commands *c, struct wk_buf *out)
{
    struct im_unacked missed = { .key = GROUP };

    missed.seq = commands_roll(c, 3);
    missed.uids = commands_roll(c, 2) ? WK_LIT("\2u0") : WK_LIT("");
    missed.devices = commands_roll(c, 2) ? WK_LIT("\5\2u0\1d") : WK_LIT("");
    im_unacked_encode(out, &missed);
}
