#include "hook/hook.h"
#include <stdio.h>
#include <stdlib.h>
#include "base/clock.h"
#include "base/cursor.h"

/* Nanoseconds for a msg.offline of an unstored message while the receiver is away and the queue is
 * full.  They must not grow with the number of stored messages that wait. */

#define QUEUE_BYTES (16u << 20)
#define FILL 100000
#define MEASURED 5000

struct bench {
    struct wk_webhook *hook;
    struct wk_webhook_request *out; /* it is never answered */
    struct wk_webhook_offline list;
};

static void on_send(void *user, struct wk_webhook_request *r)
{
    ((struct bench *)user)->out = r;
}

static void on_wake(void *user, uint64_t at_ms)
{
    (void)user;
    (void)at_ms;
}

static void add(struct bench *b, uint32_t n, bool stored)
{
    for (uint32_t i = 0; i < n; i++) {
        b->list.id++;
        b->list.epoch = stored ? wk_webhook_offline_stored(b->hook, 0, b->list.id, 1) : 0;
        wk_webhook_offline(b->hook, &b->list, 1);
    }
}

static void measure(const struct wk_webhook_offline *list, uint32_t stored)
{
    uint64_t accepted[WK_WEBHOOK_TARGETS] = { 0 };
    struct bench b = { .list = *list };
    const struct wk_webhook_options opt = { .ops = { .send = on_send, .wake = on_wake },
                                            .user = &b,
                                            .n_slots = 1,
                                            .notify_max = 1,
                                            .in_flight_max = 1,
                                            .rows_max = UINT32_MAX,
                                            .offline_bytes_max = QUEUE_BYTES,
                                            .accepted = accepted };

    if (wk_webhook_new(&b.hook, &opt) != WKIM_OK)
        exit(1);
    wk_webhook_lead(b.hook, 0);
    wk_webhook_recovered(b.hook, WK_WEBHOOK_OFFLINE, 0, 0, 1);
    add(&b, stored, true);
    add(&b, FILL, false);
    const uint64_t began_us = wk_now_us();
    add(&b, MEASURED, false);
    const uint64_t took_us = wk_now_us() - began_us;
    printf("%6u stored messages wait: %8.0f ns\n", stored, (double)took_us * 1000 / MEASURED);
    wk_webhook_free(b.hook);
    wk_webhook_request_unref(b.out);
}

int main(void)
{
    const struct wk_record record = { .channel_type = 2, .channel_id = WK_LIT("g") };
    struct wk_buf row = WK_BUF_INIT, uids = WK_BUF_INIT;

    wk_record_encode(&row, &record);
    wk_buf_str(&uids, WK_LIT("away"));
    const struct wk_webhook_offline list = { .message = wk_blob_copy(row.p, row.n),
                                             .record = &record,
                                             .uids = wk_buf_slice(&uids) };
    if (!list.message)
        return 1;
    measure(&list, 0);
    measure(&list, 20000);
    wk_blob_unref(list.message);
    wk_buf_fini(&row);
    wk_buf_fini(&uids);
    return 0;
}
