/* Random commands of a slot's log: every operation, lengths around the limits, bytes that no
 * handler lets pass.  Choices come from a seed, or first from bytes that a fuzzer varies. */
#ifndef TEST_COMMANDS_H
#define TEST_COMMANDS_H
#include "base/buf.h"
#include "base/clock.h"
#include "proto/record.h"
#include "store/store.h"

struct commands {
    struct wk_rng rng;
    wkim_slice choices;     /* taken before the generator is asked */
    struct wk_store *store; /* rows that a command must agree with are looked up here; NULL: not */
    bool edges;             /* also ids and texts of lengths around the limits */
    struct wk_channel_key named; /* id set: every channel is this one, users are called like it */
    bool busy;              /* nearly all are messages of one channel */
    bool threads;           /* some messages are replies in thread channels of the group g0 */
    uint64_t sent;          /* messages drawn for it */
    uint64_t drawn;         /* commands: the id of the last one is drawn << 16 */
    uint64_t now_ms;
    int64_t message_id;
};
void commands_init(struct commands *c, uint64_t seed);
uint64_t commands_roll(struct commands *c, uint64_t n); /* 0 .. n-1 */
/* Clears *body and writes the next command into it; returns its operation. */
uint16_t commands_next(struct commands *c, struct wk_buf *body);
void commands_group_change(struct commands *c, struct wk_buf *out); /* appends an im_group_change */
void commands_agents_change(struct commands *c, struct wk_buf *out);
bool commands_has(uint16_t op); /* it is among those that are drawn */
void commands_due(struct commands *c, struct wk_buf *out);
/* commands_devices.c */
void commands_device_set(struct commands *c, struct wk_buf *out);
void commands_device_out(struct commands *c, struct wk_buf *out);
void commands_device_seen(struct commands *c, struct wk_buf *out);
/* commands_sweep.c */
void commands_sweep_list(struct commands *c, struct wk_buf *out);
void commands_sweep_remove(struct commands *c, struct wk_buf *out);
/* commands_dormant.c */
void commands_conv_index(struct commands *c, struct wk_buf *out);
void commands_sleep(struct commands *c, struct wk_buf *out);
void commands_notices(struct commands *c, struct wk_buf *out);
/* commands_files.c */
struct im_send_head;
void commands_send_encode(const struct commands *c, struct wk_buf *out, struct im_send_head h,
                          struct wk_record r);
void commands_edit_payload(uint64_t number, struct wk_buf *out); /* a mention, or ids of files */
void commands_file_add(struct commands *c, struct wk_buf *out);
void commands_file_end(struct commands *c, struct wk_buf *out);
void commands_file_steps(struct commands *c, struct wk_buf *out);
/* commands_streams.c */
void commands_remind_period(struct commands *c, struct wk_buf *out);
void commands_unacked(struct commands *c, struct wk_buf *out);
void commands_remind_put(struct commands *c, struct wk_buf *out);
void commands_stream_open(struct commands *c, struct wk_buf *out);
void commands_stream_end(struct commands *c, struct wk_buf *out);
/* commands_tombstones.c: gives the tombstones of untrimmed messages their true fingerprints. */
void commands_match_tombstones(const struct commands *c, struct wk_buf *body);
/* commands_people.c */
void commands_send_ban(struct commands *c, struct wk_buf *out);
void commands_profile(struct commands *c, struct wk_buf *out);
void commands_report(struct commands *c, struct wk_buf *out);
void commands_reports_drop(struct commands *c, struct wk_buf *out);
/* One after the other: every operation with ids of every length around the limits, with every end
 * an id can have, in every type of channel.  0: those were all. */
uint16_t commands_next_edge(struct commands *c, uint64_t *at, struct wk_buf *body);
void commands_owner_swap(struct commands *c, struct wk_buf *out);
void commands_write_restore(struct commands *c, struct wk_buf *out); /* of IM_RESTORE_SET */
/* Ends the IM_CHANNEL_SET whose key begins at `start`, or makes it one for a live channel. */
void commands_flags(struct commands *c, struct wk_buf *out, size_t start);
#endif
