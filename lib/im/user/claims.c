/* Fills a profile from the claims of a token.  The login does not wait for it, and the next one
 * makes up for a failure. */
#include "im/user/user.h"

#include "base/fold.h"
#include "im/channel/channel.h"
#include "im/profile.h"

static void claims_write(struct im_slot *is, const struct im_profile_change *change)
{
    struct wk_buf in = WK_BUF_INIT;

    im_profile_change_encode(&in, change);
    struct wk_call *c = wk_call_new(IM_PROFILE_SET, wk_blob_take(&in), NULL, wk_call_free);
    if (c)
        wk_slot_send(is->slot, c);
}

/* Sets the fields that the claims change.  The name borrows from *text.  Some providers name a user
 * by their e-mail address. */
static void claims_read(struct im_profile_change *change, struct wk_buf *text, wkim_slice claims,
                        const struct im_profile *now)
{
    struct wk_cursor c = wk_cursor(claims);
    const wkim_slice name = im_profile_mend_name(text, wk_cursor_str(&c)),
                     avatar = wk_cursor_str(&c);

    if (wk_has_glyph(name) && !wk_has_email_address(wk_buf_slice(text)))
        change->to.name = name;
    if (change->to.name.n || wk_has_email_address(now->name)) /* as release 0.4 stored it */
        change->fields |= WKIM_PROFILE_NAME;
    if (avatar.n && !im_profile_problem(&(struct im_profile){ .avatar = avatar })) {
        change->fields |= WKIM_PROFILE_AVATAR;
        change->to.avatar = avatar;
    }
}

void im_claims_fill_profile(struct im_slot *is, wkim_slice uid, const struct im_grant *grant,
                            wkim_slice claims)
{
    struct im_profile_change change = { .key = { WKIM_CHANNEL_PERSON, uid } };
    struct wk_buf row = WK_BUF_INIT, text = WK_BUF_INIT;
    struct wk_row_channel person;
    struct im_profile now;
    const int rc =
        im_profile_get(wk_slot_store(is->slot), wk_slot_id(is->slot), &change.key, &row, &now);

    claims_read(&change, &text, claims, &now);
    if (change.fields) {
        change.how = IM_PROFILE_CONFIRM;
        change.holds_ms = im_profile_holds_ms(is->im, change.to.avatar);
        change.to.token_ms = grant->issued_ms ? grant->issued_ms : grant->expires_ms;
    } else if (is->im->opt.all_users && !row.n) {
        change.fields = change.to.flags = IM_PROFILE_SIGNED_IN;
    }
    if (rc == WKIM_OK && im_profile_merge(&now, &change) > 0 &&
        im_channel_row(is, WKIM_CHANNEL_PERSON, uid, &person) == WKIM_OK && !person.ban &&
        !person.send_ban)
        claims_write(is, &change);
    wk_buf_fini(&row);
    wk_buf_fini(&text);
}
