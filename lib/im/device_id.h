/* The id of a device (wkim/device.h).  Any thread. */
#ifndef WK_IM_DEVICE_ID_H
#define WK_IM_DEVICE_ID_H
#include <wkim/device.h>

#include "base/slice.h"

#define IM_DEVICE_ID_RULE                                                                          \
    "1 to 128 bytes of UTF-8, without control characters or blanks at its ends"

static inline bool im_device_id_fits(wkim_slice id)
{
    if (wk_slice_blank(id) || id.n > WKIM_DEVICE_ID_BYTES_MAX || !wk_slice_is_utf8(id))
        return false;
    for (size_t i = 0; i < id.n; i++) {
        if (id.p[i] < ' ' || id.p[i] == 0x7f)
            return false;
    }
    return id.p[0] != ' ' && id.p[id.n - 1] != ' ';
}

/* Connections with the same id replace each other.  So those of one device, such as the tabs of a
 * browser, differ in what follows a tab character. */
static inline wkim_slice im_device_of(wkim_slice connection_id)
{
    const uint8_t *tab = connection_id.n ? memchr(connection_id.p, '\t', connection_id.n) : NULL;

    return tab ? wk_slice(connection_id.p, (size_t)(tab - connection_id.p)) : connection_id;
}
#endif
