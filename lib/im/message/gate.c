/* A user can put text before a room's audience in several ways: as a message, an edit, an event of
 * a stream, or a reaction in words.  A limit that counted only one of them could be avoided through
 * the others, so they all come here, after the access rule (permission.c) has let them through.
 *
 * They share one turn of the slow mode and one budget.  Both are kept in the memory of the room's
 * leader, and are taken before the log: apply never asks.  What is refused costs nothing. */
#include "im/message/gate.h"
#include "im/channel/channel.h"
#include "im/channel/revision.h"
#include "im/channel/roles.h"
#include "im/deliver/live.h"

/* wukongimjssdk passes each byte of a frame as an argument, and so overflows its stack at about
 * 120 kB in Chromium and Node.js.  Encryption adds a third to the payload. */
#define MESSAGE_BYTES_MAX 32768u
#define SECOND_US UINT64_C(1000000)

static bool gate_is_system(struct im_slot *is, wkim_slice uid)
{
    return im_is_system(is->im, wk_slot_shard(is->slot)->index, uid);
}

static bool gate_is_admin(const struct im_channel *ch, wkim_slice uid)
{
    return im_entry_of(ch, uid).role >= WKIM_ROLE_ADMIN;
}

/* The key of the user's bucket.  It includes the setting, so a shorter pause applies at once. */
static uint64_t gate_bucket(const struct im *im, const struct im_channel *ch, wkim_slice uid)
{
    const struct wk_channel_key key = im_channel_key(ch);
    struct wk_key k;
    const wkim_slice name = im_key_with_name(&k, &key, uid);

    return wk_hash64(name.p, name.n, im->slow_mode.seed + ch->row.slow_mode_s);
}

static bool gate_take_turn(struct im_slot *is, const struct im_channel *ch, wkim_slice uid)
{
    if (!ch->row.slow_mode_s)
        return true;
    const struct wk_rate_limit rate = { 1, ch->row.slow_mode_s * SECOND_US };
    const uint64_t bucket = gate_bucket(is->im, ch, uid);

    return wk_rates_take(&is->im->slow_mode, wk_slice(&bucket, sizeof(bucket)), rate, 1,
                         wk_slot_shard(is->slot)->now_us, &(uint64_t){ 0 }) == WKIM_OK;
}

uint64_t im_slow_mode_left_us(struct im_slot *is, const struct im_channel *ch, wkim_slice uid)
{
    if (!ch->row.open || !ch->row.slow_mode_s || gate_is_system(is, uid) || gate_is_admin(ch, uid))
        return 0;
    const uint64_t bucket = gate_bucket(is->im, ch, uid);

    return wk_rates_debt(&is->im->slow_mode, wk_slice(&bucket, sizeof(bucket)),
                         wk_slot_shard(is->slot)->now_us);
}

enum im_refusal im_gate_pass(struct im_slot *is, const struct im_channel *ch,
                             const struct im_content *content)
{
    if (!ch->row.open)
        return IM_PERMITTED;
    const bool trusted = content->backend || gate_is_system(is, content->uid);
    const bool staff = trusted || gate_is_admin(ch, content->uid);
    const enum im_live_traffic traffic = staff ? IM_LIVE_STAFF : IM_LIVE_USERS;
    const wkim_slice id = im_channel_id(ch);

    if (!trusted && content->size > MESSAGE_BYTES_MAX)
        return IM_REFUSED_ROOM_LONG;
    if (!staff && im_live_is_too_long(is, id, content->copy_bytes))
        return IM_REFUSED_LIVE_LONG;
    if (!im_live_has_budget(is, id, traffic))
        return IM_REFUSED_LIVE_COPIES;
    if (!staff && !content->says_nothing && !gate_take_turn(is, ch, content->uid))
        return IM_REFUSED_SLOW_MODE;
    im_live_charge(is, id, traffic, content->copy_bytes);
    return IM_PERMITTED;
}

int im_gate_admit(struct im_slot *is, struct wk_call *c, const struct wk_channel_key *key,
                  const struct im_content *content)
{
    struct im_channel *ch;

    if (key->type != WKIM_CHANNEL_LIVE)
        return WKIM_OK;
    const int rc = im_channel_get(is, key->type, key->id, &ch);
    if (rc != WKIM_OK)
        return rc;
    const enum im_refusal why = im_gate_pass(is, ch, content);
    if (why == IM_PERMITTED)
        return WKIM_OK;
    im_refuse(c, why);
    c->number[0] = why == IM_REFUSED_LIVE_COPIES || why == IM_REFUSED_SLOW_MODE;
    if (why == IM_REFUSED_SLOW_MODE)
        c->number[0] += im_slow_mode_left_us(is, ch, content->uid) / SECOND_US;
    return WKIM_EDENIED;
}
