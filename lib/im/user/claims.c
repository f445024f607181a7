/* Fills a profile from the claims of a token.  The login does not wait for it, and the next one
 * makes up for a failure. */
#include "im/user/user.h"

#include "im/channel/channel.h"
#include "im/level.h"
#include "im/profile.h"

static void claims_written(struct wk_call *c)
{
    wk_call_fini(c);
    wk_free(c);
}

static void claims_write(struct im_slot *is, const struct im_profile_change *change)
{
    struct wk_call *c = wk_malloc(sizeof(*c));
    struct wk_buf in = WK_BUF_INIT;

    im_profile_change_encode(&in, change);
    struct wk_blob *blob = c && !in.oom ? wk_blob_copy(in.p, in.n) : NULL;
    wk_buf_fini(&in);
    if (!blob) {
        wk_free(c);
        return;
    }
    wk_call_init(c, IM_PROFILE_SET, blob, claims_written);
    wk_slot_send(is->slot, c);
}

void im_claims_fill_profile(struct im_slot *is, wkim_slice uid, const struct im_grant *grant,
                            wkim_slice claims)
{
    struct im_profile_change change = { .key = { WKIM_CHANNEL_PERSON, uid } };
    struct wk_cursor c = wk_cursor(claims);
    const wkim_slice name = im_profile_cut_name(wk_cursor_str(&c)), avatar = wk_cursor_str(&c);
    struct wk_buf row = WK_BUF_INIT;
    struct wk_row_channel person;
    struct im_profile now;

    if (!wk_slice_blank(name)) {
        change.fields |= WKIM_PROFILE_NAME;
        change.to.name = name;
    }
    if (avatar.n && !im_profile_problem(&(struct im_profile){ .avatar = avatar })) {
        change.fields |= WKIM_PROFILE_AVATAR;
        change.to.avatar = avatar;
    }
    if (!change.fields)
        return;
    change.how = im_level(is->im) >= WK_LEVEL_5 ? IM_PROFILE_CONFIRM : IM_PROFILE_FILL;
    change.to.token_ms = grant->issued_ms ? grant->issued_ms : grant->expires_ms;
    const int rc =
        im_profile_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &change.key, &row, &now);
    if (rc == WKIM_OK && im_profile_merge(&now, &change) > 0 &&
        im_channel_row(is, WKIM_CHANNEL_PERSON, uid, &person) == WKIM_OK && !person.ban)
        claims_write(is, &change);
    wk_buf_fini(&row);
}
