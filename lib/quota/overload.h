/* Decides when a shard refuses SENDs because it cannot serve them soon.
 *
 * Senders that are merely not read wait without a bound, and their RECVACKs wait with them until
 * the node closes their connections. A refusal costs little, and clients repeat the message later.
 * But a slow answer proves no overload: the machine may stall, or a leader may be missing. So a
 * shard judges periods, each of which begins with an answer, and sheds load in two cases:
 *   - For two periods, it has many SENDs and does not catch up. At its pace they would take over a
 *     second, and most answers are slow, so that a single silent slot is not the cause. While
 *     senders wait, their SENDs are not counted, so neither a fall nor the pace proves anything.
 *   - For four periods, senders wait at every answer because its memory for input is full.
 *
 * It then keeps half as much under way as was needed to begin, so that it stays busy and goes on
 * reading. While its receivers lag, it takes nothing. It stops shedding when its own backlog has
 * caused no refusal for a while.
 *
 * This always holds:
 *   - A shard with less than half of its SENDs and of each memory refuses nothing.
 *   - Time without answers starts no shedding, however long it lasts. */
#ifndef WK_QUOTA_OVERLOAD_H
#define WK_QUOTA_OVERLOAD_H
#include <stdint.h>

/* This is what a shard has read and not yet answered. */
struct wk_unanswered {
    uint64_t sends, bytes, bytes_max;
    bool senders_wait;  /* Some are not read, because the memory is full. */
    bool receivers_lag; /* Clients hold so much output that more would have some closed. */
};

/* A zeroed one is ready for use. */
struct wk_overload {
    struct wk_overload_period {
        uint64_t began_ms, sends_at_first, answers, slow_answers;
        bool was_always_full;
    } period;
    uint64_t periods_behind, periods_full; /* Each counts the latest ones in a row. */
    uint64_t sheds_until_ms;
};

/* Notes that a slot has answered a SEND after waited_ms. The SEND still counts in `u`. */
void wk_overload_note_answer(struct wk_overload *o, uint64_t now_ms, uint64_t waited_ms,
                             const struct wk_unanswered *u);

/* Whether a new SEND is refused. A sender who has nothing else under way is refused later than the
 * others, so that those who flood cannot take all the room. */
bool wk_overload_refuses(struct wk_overload *o, uint64_t now_ms, const struct wk_unanswered *u,
                         bool is_senders_only);
#endif
