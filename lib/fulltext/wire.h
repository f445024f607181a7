/* What one node asks of another's index (WK_RELAY_SEARCH). */
#ifndef WK_FULLTEXT_WIRE_H
#define WK_FULLTEXT_WIRE_H
#include "im/request.h"

/* clang-format off */
/* states: an enum ft_state for each slot.  anyway: also scan the slots that are behind.
 * channels: (key)*, where type 0 is any; none: all channels of the slots. */
#define FT_PART_FIELDS(X) \
    X(str, states) X(flag, anyway) X(u32, fields) X(str, request) X(str, channels)
IM_REQUEST(ft_part, FT_PART_FIELDS)

/* channels: (key)* of those with hits.  hits: (ft_found_hit)*, newest first. */
#define FT_FOUND_FIELDS(X) X(str, states) X(str, channels) X(str, hits)
IM_REQUEST(ft_found, FT_FOUND_FIELDS)

#define FT_FOUND_HIT_FIELDS(X) X(u32, channel) X(u64, seq) X(u64, time_ms) X(u64, digest)
IM_REQUEST(ft_found_hit, FT_FOUND_HIT_FIELDS)
/* clang-format on */
#endif
