/* A list shows only the beginning of a message.  The first bytes of a JSON payload would not do,
 * because no client could decode them, and SDKs write `type` last.  So the structure stays, and
 * each long string loses its end.  That needs no parser, since only quotes and escapes matter.
 *
 * Valid JSON stays valid: a string is never cut inside a character, an escape or a surrogate pair.
 * Other bytes give some result within the limit, and are never read beyond their end. */
#include "http/preview.h"

#include "base/error.h"
#include "base/slice.h"

#define STRING_BYTES_MIN 32 /* no key of ours is longer */
#define BASE64_GROUP 4      /* strings are cut at a multiple of it, so stream_data still decodes */
#define ESCAPE_BYTES 6      /* of \uXXXX */

/* The length of the escape, or of the single byte, with which a string goes on at `at`. */
static size_t preview_step(wkim_slice json, size_t at)
{
    const size_t left = json.n - at;

    if (json.p[at] != '\\' || left == 1)
        return 1;
    return json.p[at + 1] == 'u' && left >= ESCAPE_BYTES ? ESCAPE_BYTES : 2;
}

/* Whether the step at `at` is the rest of a character: in UTF-8, or as \uDC00 to \uDFFF. */
static bool preview_continues(wkim_slice json, size_t at)
{
    const uint8_t *p = json.p + at;

    if (preview_step(json, at) == ESCAPE_BYTES)
        return (p[2] | 0x20) == 'd' && (p[3] | 0x20) >= 'c';
    return (p[0] & 0xc0) == 0x80;
}

/* Copies up to `keep` bytes of the string whose text begins at `start`, and returns its end. */
static size_t preview_put_string(struct wk_buf *out, wkim_slice json, size_t start, size_t keep)
{
    size_t at = start, cut = start;

    for (; at < json.n && json.p[at] != '"'; at += preview_step(json, at)) {
        if (at - start <= keep && !preview_continues(json, at))
            cut = at;
    }
    WK_ASSERT(at <= json.n);
    wk_buf_bytes(out, json.p + start, (at - start <= keep ? at : cut) - start);
    return at;
}

/* Returns whether the text has at most `max` bytes when its strings are cut to `keep`. */
static bool preview_cut_strings(struct wk_buf *out, wkim_slice json, size_t keep, size_t max)
{
    wk_buf_clear(out);
    for (size_t at = 0; at < json.n && out->n <= max && !out->oom; at++) {
        wk_buf_u8(out, json.p[at]);
        if (json.p[at] == '"') {
            at = preview_put_string(out, json, at + 1, keep);
            wk_buf_u8(out, '"');
        }
    }
    return out->n <= max;
}

/* False: the structure alone is too long, as that of a large array is. */
static bool preview_shorten(struct wk_buf *out, wkim_slice json, size_t max)
{
    for (size_t keep = max / 2; keep >= STRING_BYTES_MIN; keep /= 2) {
        if (preview_cut_strings(out, json, keep - keep % BASE64_GROUP, max))
            return true;
    }
    return false;
}

static bool preview_begins_an_object(wkim_slice payload)
{
    size_t at = 0;

    while (at < payload.n && payload.p[at] <= ' ')
        at++;
    return at < payload.n && payload.p[at] == '{';
}

int wk_preview_init(struct wk_preview *p, const wkim_message *m, size_t max)
{
    wkim_message *shown = &p->message;

    *p = (struct wk_preview){ .message = *m };
    if (!max)
        return WKIM_OK;
    if (max < WK_PREVIEW_BYTES_MIN)
        max = WK_PREVIEW_BYTES_MIN;
    p->truncated = m->payload.n > max || m->events.n > max || m->client_msg_no.n > max;
    if (m->payload.n > max) {
        const bool as_json =
            preview_begins_an_object(m->payload) && preview_shorten(&p->payload, m->payload, max);
        shown->payload = as_json ? wk_buf_slice(&p->payload) : wk_slice(m->payload.p, max);
    }
    if (m->events.n > max) {
        const bool fits = preview_shorten(&p->events, m->events, max);
        shown->events = fits ? wk_buf_slice(&p->events) : WK_LIT("");
    }
    if (m->client_msg_no.n > max) /* its beginning could be taken for another message's */
        shown->client_msg_no = WK_LIT("");
    WK_ASSERT(shown->payload.n <= max && shown->events.n <= max);
    return p->payload.oom || p->events.oom ? WKIM_ENOMEM : WKIM_OK;
}

void wk_preview_fini(struct wk_preview *p)
{
    wk_buf_fini(&p->payload);
    wk_buf_fini(&p->events);
}
