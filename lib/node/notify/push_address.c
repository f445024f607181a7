#include "node/notify/push_address.h"

#include <strings.h>

#include "base/base64.h"
#include "im/push_requests.h"
#include "crypto/p256.h"

#define STAND_IN_BYTES_MAX 20 /* the shortest real value, auth, has 22 */
#define APNS_DIGITS_MIN 64
#define AUTH_BYTES 16
#define KEY_TEXT_MAX WK_BASE64_LEN(WK_P256_POINT_BYTES)
#define DIGITS "0123456789abcdefABCDEF"
#define BLANKS " \t\r\n"

static bool address_among(uint8_t c, const char *set)
{
    return c && strchr(set, c);
}

static bool address_is_letter(uint8_t c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

/* What languages print for a value that has not arrived yet. */
static bool address_is_nothing(wkim_slice text)
{
    static const char *const words[] = { "null", "(null)", "undefined", "nil", "<nil>", "none" };

    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
        if (text.n == strlen(words[i]) && !strncasecmp((const char *)text.p, words[i], text.n))
            return true;
    return false;
}

static bool address_is_stand_in(wkim_slice text)
{
    if (text.n > STAND_IN_BYTES_MAX || address_is_nothing(text))
        return false;
    for (size_t i = 0; i < text.n; i++)
        if (!address_is_letter(text.p[i]) && !address_among(text.p[i], "0123456789-_."))
            return false;
    return true;
}

/* ---- APNs ------------------------------------------------------------------------------------ */

/* The number of digits, or 0 if there is anything but digits and punctuation. */
static size_t address_scan(struct wk_buf *out, wkim_slice token)
{
    size_t n = 0;

    for (size_t i = 0; i < token.n; i++) {
        const uint8_t c = token.p[i];

        if (!n && c == '0' && i + 1 < token.n && (token.p[i + 1] | 0x20) == 'x') {
            i++;
        } else if (address_among(c, DIGITS)) {
            n++;
            if (out)
                wk_buf_u8(out, c | 0x20);
        } else if (!address_among(c, BLANKS "<>[]-:")) {
            return 0;
        }
    }
    return n;
}

static const char *address_apns_problem(wkim_slice token)
{
    const size_t n = address_scan(NULL, token);

    if (n >= APNS_DIGITS_MIN && n % 2 == 0)
        return NULL;
    if (n)
        return "token has the wrong length: an APNs token has an even number of hexadecimal "
               "digits, at least 64";
    if (token.n && memmem(token.p, token.n, "bytes", 5))
        return "token is the description of a Data object, which omits bytes: give all bytes of "
               "the APNs token in hexadecimal";
    return "token is not hexadecimal: give the bytes of the APNs token as hexadecimal digits, not "
           "in base64. A Firebase token needs the provider \"fcm\"";
}

bool wk_push_apns_digits(struct wk_buf *out, wkim_slice token)
{
    return !address_apns_problem(token) && address_scan(out, token);
}

void wk_push_apns_spellings(struct wk_buf *out, wkim_slice digits, wkim_slice given)
{
    struct wk_buf capitals = WK_BUF_INIT, described = WK_BUF_INIT;

    for (size_t i = 0; i < digits.n; i++) {
        wk_buf_u8(&capitals, digits.p[i] >= 'a' ? digits.p[i] - ('a' - 'A') : digits.p[i]);
        if (i % 8 == 0)
            wk_buf_u8(&described, i ? ' ' : '<');
        wk_buf_u8(&described, digits.p[i]);
    }
    wk_buf_u8(&described, '>');
    const wkim_slice all[] = { digits, wk_buf_slice(&capitals), wk_buf_slice(&described), given };
    for (size_t i = 1; i < sizeof(all) / sizeof(all[0]); i++) {
        size_t first = 0;

        while (!wk_slice_eq(all[first], all[i]))
            first++;
        if (first == i)
            wk_buf_str(out, all[i]);
    }
    out->oom |= capitals.oom || described.oom;
    wk_buf_fini(&capitals);
    wk_buf_fini(&described);
}

/* ---- Web Push -------------------------------------------------------------------------------- */

/* Either base64 alphabet, with or without padding.  Negative: it is neither, or too long. */
static wkim_ssize address_decode_key(uint8_t out[KEY_TEXT_MAX], wkim_slice key)
{
    uint8_t text[KEY_TEXT_MAX];
    size_t n = 0;

    for (size_t i = 0; i < key.n; i++) {
        const uint8_t c = key.p[i];

        if (address_among(c, "=\r\n"))
            continue;
        if (n == sizeof(text))
            return -1;
        text[n++] = c == '-' ? '+' : c == '_' ? '/' : c;
    }
    while (n % 4)
        text[n++] = '=';
    return n ? wk_base64_decode(out, text, n) : 0;
}

static const char *address_web_problem(const wkim_push_device *d, bool stand_ins)
{
    const size_t host = strlen("https://");
    uint8_t key[KEY_TEXT_MAX];

    if (d->endpoint.n <= host || address_among(d->endpoint.p[host], "/?#:") ||
        wk_slice_has_any(d->endpoint, BLANKS))
        return "endpoint must be an https URL with a host and without white space";
    if (!(stand_ins && address_is_stand_in(d->p256dh)) &&
        (address_decode_key(key, d->p256dh) != WK_P256_POINT_BYTES || !wk_p256_is_point(key)))
        return "p256dh is not a P-256 public key of 65 bytes in base64: take it from "
               "subscription.toJSON().keys";
    if (!(stand_ins && address_is_stand_in(d->auth)) &&
        address_decode_key(key, d->auth) != AUTH_BYTES)
        return "auth is not a secret of 16 bytes in base64: take it from "
               "subscription.toJSON().keys";
    return NULL;
}

bool wk_push_is_web(wkim_slice provider)
{
    return wk_slice_eq(im_provider_service(provider), WK_LIT("web"));
}

const char *wk_push_address_problem(const wkim_push_device *d, bool stand_ins)
{
    const wkim_slice id = d->fid.n ? d->fid : d->token;

    if (d->endpoint.n && wk_push_is_web(d->provider))
        return address_web_problem(d, stand_ins);
    if (!id.n || wk_slice_eq(d->provider, WK_LIT("web")))
        return NULL;
    if (wk_slice_blank(id) || address_is_nothing(id))
        return d->fid.n ? "fid is blank or a word such as \"null\": register when it has arrived"
                        : "token is blank or a word such as \"null\": register when it has arrived";
    if (wk_slice_eq(d->provider, WK_LIT("apns")))
        return stand_ins && address_is_stand_in(id) ? NULL : address_apns_problem(id);
    if (wk_slice_eq(d->provider, WK_LIT("fcm")) && wk_slice_has_any(id, BLANKS "\"<>(){}"))
        return d->fid.n ? "fid has white space, quotes or brackets, which no Firebase id has"
                        : "token has white space, quotes or brackets, which no FCM token has";
    return NULL;
}
