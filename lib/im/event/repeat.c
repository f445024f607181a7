/* Recognises repeated deltas.  A lane's `seen` has one entry for each of its newest deltas, and is
 * saved with their text, so that a crash forgets exactly the ids whose text it loses. */
#include "im/event/lane.h"
#include "base/hash.h"

#define ID_BYTES 8
#define ENTRY_BYTES ((size_t)12) /* hashes of the id and of the payload */
#define KEPT_BYTES (10000 * ENTRY_BYTES)
#define SLACK_BYTES (500 * ENTRY_BYTES)

static void repeat_entry(uint8_t out[ENTRY_BYTES], const struct im_event *e)
{
    const wkim_slice content = e->bits & IM_EVENT_TEXT ? e->delta : e->payload;
    const uint64_t hashes[] = { htobe64(wk_hash64(e->event_id.p, e->event_id.n, 0)),
                                htobe64(wk_hash64(content.p, content.n, 0)) };

    memcpy(out, hashes, ENTRY_BYTES);
}

enum im_lane_repeat im_lane_repeat_find(const struct im_lane *l, const struct im_event *e)
{
    uint8_t entry[ENTRY_BYTES];

    repeat_entry(entry, e);
    for (size_t end = l->seen.n; end >= ENTRY_BYTES; end -= ENTRY_BYTES) {
        const uint8_t *known = l->seen.p + end - ENTRY_BYTES;

        if (memcmp(known, entry, ID_BYTES) == 0)
            return memcmp(known, entry, ENTRY_BYTES) == 0 ? IM_LANE_REPEAT_SAME
                                                          : IM_LANE_REPEAT_ID_ONLY;
    }
    return IM_LANE_REPEAT_NONE;
}

int im_lane_repeat_make_room(struct im_lane *l)
{
    if (l->seen.n > KEPT_BYTES + SLACK_BYTES) {
        const size_t old = l->seen.n - KEPT_BYTES;

        memmove(l->seen.p, l->seen.p + old, KEPT_BYTES);
        l->seen.n = KEPT_BYTES;
        l->seen_saved = l->seen_saved > old ? l->seen_saved - old : 0;
    }
    const int rc = wk_buf_reserve(&l->seen, ENTRY_BYTES);
    l->seen.oom = false;
    return rc;
}

void im_lane_repeat_note(struct im_lane *l, const struct im_event *e)
{
    uint8_t entry[ENTRY_BYTES];

    repeat_entry(entry, e);
    wk_buf_bytes(&l->seen, entry, ENTRY_BYTES);
}
