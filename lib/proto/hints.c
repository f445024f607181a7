#include "proto/hints.h"

#include "base/slice.h"

#include <jansson.h>

enum { DATA_BYTES_MAX = 256 };

bool wk_hints_parse(const struct wk_event *e, uint8_t *wanted)
{
    if (!wk_slice_eq(e->type, wk_str(WK_HINTS_ENABLE)) || e->data.n > DATA_BYTES_MAX)
        return false;
    json_t *root = json_loadb((const char *)e->data.p, e->data.n, 0, NULL);
    const json_t *value = json_object_get(root, "enabled");
    const bool valid = json_is_boolean(value);

    if (valid)
        *wanted = !json_is_true(value)                             ? WK_HINTS_OFF
                  : json_is_true(json_object_get(root, "changes")) ? WK_HINTS_WITH_CHANGES
                                                                   : WK_HINTS_PLAIN;
    if (json_is_true(value) && json_is_true(json_object_get(root, "positions")))
        *wanted |= WK_HINTS_POSITIONS;
    if (valid && json_is_true(json_object_get(root, "requests")))
        *wanted |= WK_HINTS_REQUESTS;
    json_decref(root);
    return valid;
}

static bool hints_include(const struct wk_event *e)
{
    return wk_slice_eq(e->type, wk_str("message_updated")) ||
           wk_slice_eq(e->type, wk_str("channel_updated")) ||
           wk_slice_eq(e->type, wk_str("group_updated")) ||
           wk_slice_eq(e->type, wk_str("conversation_updated"));
}

static bool hints_tell_position(const struct wk_event *e)
{
    const wkim_slice prefix = wk_str(WK_HINT_READ);

    return e->id.n > prefix.n && wk_slice_eq(wk_slice(e->id.p, prefix.n), prefix);
}

bool wk_hints_exclude(const struct wk_event *e, bool visitor)
{
    return wk_slice_eq(e->id, wk_str(visitor ? WK_CHANGES_FOR_USERS : WK_CHANGES_FOR_VISITORS)) &&
           wk_slice_eq(e->type, wk_str(WK_HINTS_CHANGES));
}

bool wk_hints_target(const struct wk_event *e, struct wk_target *out)
{
    return wk_target_read(out, e->id) &&
           (hints_include(e) || wk_slice_eq(e->type, wk_str(WK_HINTS_CHANGES)));
}

bool wk_hints_admit(struct wk_event *e, uint8_t wanted, const struct wk_shown *shown)
{
    const bool changes = wk_slice_eq(e->type, wk_str(WK_HINTS_CHANGES));
    const bool wants_positions = wanted & WK_HINTS_POSITIONS;
    struct wk_target target;

    wanted &= (uint8_t)~(WK_HINTS_POSITIONS | WK_HINTS_REQUESTS);
    if (wk_hints_target(e, &target)) {
        const bool page_follows = target.audience == WK_TO_ALL && wk_shown_has(shown, &target);

        e->id = page_follows ? wk_str(WK_HINT_CARRIED) : e->type;
        return wanted != WK_HINTS_OFF && wk_shown_admits(shown, &target);
    }
    if (!changes && !hints_include(e))
        return true;
    const bool carried = wk_slice_eq(e->id, wk_str(WK_HINT_CARRIED));
    if (!wants_positions && hints_tell_position(e))
        e->id = e->type;
    if (e->id.n == 0 || carried || changes) /* The Easy SDKs drop events without an id. */
        e->id = e->type;
    return wanted == WK_HINTS_WITH_CHANGES ? !carried : wanted == WK_HINTS_PLAIN && !changes;
}
