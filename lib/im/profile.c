#include "im/profile.h"

#include <strings.h>

#include "base/fold.h"
#include "im/file_requests.h"
#include "im/level.h"

/* Controls, line separators, and the overrides that would reverse the text around a name. */
static bool profile_is_control(const uint8_t *p, size_t n)
{
    if (n == 1)
        return p[0] < ' ' || p[0] == 0x7f;
    if (n == 2)
        return p[0] == 0xc2 && p[1] < 0xa0;
    return p[0] == 0xe2 && p[1] == 0x80 && memchr("\xa8\xa9\xad\xae", p[2], 4);
}

/* The longest start of the text that is one line of at most `max` code points. */
static wkim_slice profile_line(wkim_slice text, size_t max)
{
    size_t at = 0;

    for (; at < text.n && max; max--) {
        const size_t n = wk_utf8_length(text.p + at, text.n - at);

        if (!n || profile_is_control(text.p + at, n))
            break;
        at += n;
    }
    return wk_slice(text.p, at);
}

wkim_slice im_profile_mend_name(struct wk_buf *out, wkim_slice text)
{
    for (size_t at = 0, n; at < text.n && (n = wk_utf8_length(text.p + at, text.n - at)); at += n) {
        if (!profile_is_control(text.p + at, n))
            wk_buf_bytes(out, text.p + at, n);
        else if (wk_slice_blank(wk_slice(text.p + at, n)) && out->n && out->p[out->n - 1] != ' ')
            wk_buf_u8(out, ' ');
    }
    return profile_line(wk_buf_slice(out), out->oom ? 0 : WKIM_PROFILE_NAME_MAX);
}

uint64_t im_profile_holds_ms(const struct im *im, wkim_slice avatar)
{
    return im_is_recorded_avatar(avatar) && im_level(im) >= WK_LEVEL_10 ? im_wall_ms(im) : 0;
}

static bool profile_is_url(wkim_slice url)
{
    const char *text = (const char *)url.p;

    return url.n > 8 && url.n <= WKIM_PROFILE_BYTES_MAX &&
           (!strncasecmp(text, "https://", 8) || !strncasecmp(text, "http://", 7)) &&
           profile_line(url, url.n).n == url.n && !wk_slice_has_any(url, " \"<>\\");
}

bool im_profile_is_text(wkim_slice text)
{
    return !text.n || (text.n <= WKIM_PROFILE_BYTES_MAX && wk_slice_is_utf8(text) &&
                       !memchr(text.p, 0, text.n));
}

const char *im_profile_row_problem(const struct im_profile *p)
{
    if (profile_line(p->name, WKIM_PROFILE_NAME_MAX).n != p->name.n)
        return "name must be UTF-8 of at most 100 characters, without control characters";
    if (p->name.n && wk_slice_blank(p->name))
        return "name must not be only white space";
    if (p->avatar.n && !profile_is_url(p->avatar) && !im_is_avatar_id(p->avatar))
        return "avatar must be an http or https URL of at most 2048 bytes, or the file id of an "
               "avatar upload";
    return im_profile_is_text(p->extra) ? NULL
                                        : "extra must be UTF-8 of at most 2048 bytes, without NUL";
}

const char *im_profile_problem(const struct im_profile *p)
{
    const char *problem = im_profile_row_problem(p);

    return problem || !p->name.n || wk_has_glyph(p->name) ? problem
                                                          : "name must have a visible character";
}

int im_profile_of_row(struct im_profile *out, int rc, const struct wk_buf *row)
{
    *out = (struct im_profile){ .flags = 0 };
    if (rc != WKIM_OK)
        return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
    return im_profile_decode(out, wk_buf_slice(row)) == WKIM_OK ? WKIM_OK : WKIM_ECORRUPT;
}

int im_profile_get(struct wk_store *s, uint32_t slot, const struct wk_channel_key *key,
                   struct wk_buf *row, struct im_profile *out)
{
    struct wk_buf k = WK_BUF_INIT;

    im_channel_key_encode(&k, key->type, key->id);
    wk_buf_clear(row);
    const int rc =
        k.oom ? WKIM_ENOMEM : wk_row_get(s, slot, IM_TABLE_PROFILE, wk_buf_slice(&k), row);
    wk_buf_fini(&k);
    return im_profile_of_row(out, rc, row);
}

static bool profile_same(const struct im_profile *a, const struct im_profile *b)
{
    return a->flags == b->flags && wk_slice_eq(a->name, b->name) &&
           wk_slice_eq(a->avatar, b->avatar) && wk_slice_eq(a->extra, b->extra);
}

int im_profile_merge(struct im_profile *p, const struct im_profile_change *change)
{
    const struct im_profile old = *p, *to = &change->to;
    unsigned fields = change->fields;

    if (change->how == IM_PROFILE_REPLACE) {
        *p = *to;
        return !profile_same(p, &old);
    }
    if (change->actor.n && p->flags & WKIM_PROFILE_NAME_LOCKED) {
        if (fields & WKIM_PROFILE_NAME && !wk_slice_eq(p->name, to->name))
            return WKIM_EDENIED;
        fields &= ~(unsigned)WKIM_PROFILE_NAME;
    }
    if (change->how != IM_PROFILE_FILL && change->how != IM_PROFILE_CONFIRM) {
        p->flags = (uint8_t)((p->flags & ~fields) | ((to->flags | IM_PROFILE_TEXTS) & fields));
    } else if (to->token_ms > p->token_ms) { /* or two devices would take turns */
        fields &= ~(unsigned)p->flags;
        p->token_ms = to->token_ms;
    } else {
        return 0;
    }
    p->name = fields & WKIM_PROFILE_NAME ? to->name : p->name;
    p->avatar = fields & WKIM_PROFILE_AVATAR ? to->avatar : p->avatar;
    p->extra = fields & WKIM_PROFILE_EXTRA ? to->extra : p->extra;
    if (!profile_same(p, &old))
        return 1;
    return change->how == IM_PROFILE_CONFIRM && fields ? IM_PROFILE_CONFIRMED : 0;
}
