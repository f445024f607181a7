#include "proto/hints.h"

#include "base/slice.h"

#include <jansson.h>

enum { DATA_BYTES_MAX = 256 };

bool wk_hints_parse(const struct wk_event *e, bool *enabled)
{
    if (!wk_slice_eq(e->type, wk_str(WK_HINTS_ENABLE)) || e->data.n > DATA_BYTES_MAX)
        return false;
    json_t *root = json_loadb((const char *)e->data.p, e->data.n, 0, NULL);
    const json_t *value = json_object_get(root, "enabled");
    const bool valid = json_is_boolean(value);

    if (valid)
        *enabled = json_is_true(value);
    json_decref(root);
    return valid;
}

bool wk_event_is_hint(const struct wk_event *e)
{
    return wk_slice_eq(e->type, wk_str("message_updated")) ||
           wk_slice_eq(e->type, wk_str("channel_updated")) ||
           wk_slice_eq(e->type, wk_str("group_updated")) ||
           wk_slice_eq(e->type, wk_str("conversation_updated"));
}
