/* The effects that one slot's outbox sends to another (outbox.c, machine/effects.c). */
#ifndef WK_IM_EFFECT_REQUESTS_H
#define WK_IM_EFFECT_REQUESTS_H
#include "im/request.h"

/* IM_EFFECTS and IM_EFFECTS_LEAVE hold the source as a u32, and then any number of these. */
#define IM_EFFECT_PART_FIELDS(X)                                                                   \
    X(u64, position) X(u32, part) X(u64, now_ms) X(u16, op) X(str, request)
IM_REQUEST(im_effect_part, IM_EFFECT_PART_FIELDS)

/* A row of IM_TABLE_EFFECTS: the last part from one source, and the newest time of any. */
#define IM_EFFECT_MARK_FIELDS(X) X(u64, position) X(u32, part) X(u64, newest_ms)
IM_REQUEST(im_effect_mark, IM_EFFECT_MARK_FIELDS)
#endif
