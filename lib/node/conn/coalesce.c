/* Decides when a shard rests between rounds.  With many clients that each send little, most CPU
 * time goes into waking threads and into system calls for single messages, and a short rest lets
 * messages share them.  A client that waits for each answer before it sends again would only be
 * slowed down, so the shard rests only while such clients send the smaller part. */
#include "node/conn/conn.h"

#define PERIOD_MS 100     /* a SEND is occasional if its connection was silent for this long */
#define OCCASIONAL_MIN 20 /* in a period; fewer would rarely share a round */

void wk_coalesce_note_send(struct wk_conn *c)
{
    struct wk_send_mix *mix = &wk_node_shard(c->node, c->shard)->send_mix;
    struct wk_shard *s = c->shard;

    if (s->now_ms >= mix->until_ms) {
        const bool rests = mix->occasional >= OCCASIONAL_MIN && mix->occasional >= mix->rapid;

        s->rest_us = c->node->set.coalesce_ms * 1000;
        s->rest_until_ms = rests ? mix->until_ms + 2 * (uint64_t)PERIOD_MS : 0;
        *mix = (struct wk_send_mix){ .until_ms = s->now_ms + PERIOD_MS };
    }
    if (s->now_ms >= c->sent_ms + PERIOD_MS)
        mix->occasional++;
    else
        mix->rapid++;
    c->sent_ms = s->now_ms;
}
