/* The id of a device (wkim/device.h).  Any thread. */
#ifndef WK_IM_DEVICE_ID_H
#define WK_IM_DEVICE_ID_H
#include <wkim/device.h>

#include "base/slice.h"

#define IM_DEVICE_ID_RULE                                                                          \
    "1 to 128 bytes of UTF-8, without control characters or blanks at its ends"

static inline bool im_device_id_fits(wkim_slice id)
{
    uint8_t bits = 0;

    if (!id.n || id.n > WKIM_DEVICE_ID_BYTES_MAX || id.p[0] == ' ' || id.p[id.n - 1] == ' ')
        return false;
    for (const uint8_t *p = id.p, *end = p + id.n; p < end; p++) {
        if (*p < ' ' || *p == 0x7f)
            return false;
        bits |= *p;
    }
    return bits < 0x80 || (wk_slice_is_utf8(id) && !wk_slice_blank(id));
}

/* Connections with the same id replace each other.  So those of one device, such as the tabs of a
 * browser, differ in what follows a tab character. */
static inline wkim_slice im_device_of(wkim_slice connection_id)
{
    const uint8_t *tab = connection_id.n ? memchr(connection_id.p, '\t', connection_id.n) : NULL;

    return tab ? wk_slice(connection_id.p, (size_t)(tab - connection_id.p)) : connection_id;
}
#endif
