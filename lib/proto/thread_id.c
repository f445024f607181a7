#include "proto/thread_id.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/base64.h"
#include "proto/id.h"

#define PREFIX "t1/"

uint64_t wk_thread_root_read(wkim_slice text)
{
    uint64_t number = 0;

    if (text.n && text.p[0] == '0')
        return 0;
    for (size_t i = 0; i < text.n; i++) {
        const unsigned digit = text.p[i] - (unsigned)'0';

        if (digit > 9 || number > (UINT64_MAX - digit) / 10)
            return 0;
        number = number * 10 + digit;
    }
    return number;
}

/* Takes a number and its slash off the text.  Returns 0 if it does not begin with them. */
static uint64_t thread_take_number(wkim_slice *text)
{
    const uint8_t *slash = text->n ? memchr(text->p, '/', text->n) : NULL;

    if (!slash)
        return 0;
    const wkim_slice digits = wk_slice(text->p, (size_t)(slash - text->p));

    *text = wk_slice(slash + 1, text->n - digits.n - 1);
    return wk_thread_root_read(digits);
}

static void thread_replace(char *text, size_t n, const char from[2], const char to[2])
{
    for (size_t i = 0; i < n; i++) {
        if (text[i] == from[0] || text[i] == from[1])
            text[i] = to[text[i] == from[1]];
    }
}

static bool thread_decode_parent(struct wk_thread_id *out, wkim_slice encoded)
{
    char padded[WK_THREAD_ID_BYTES_MAX];
    const size_t n = (encoded.n + 3) / 4 * 4;

    memcpy(padded, encoded.p, encoded.n);
    memset(padded + encoded.n, '=', n - encoded.n);
    thread_replace(padded, n, "-_", "+/");
    const wkim_ssize bytes = wk_base64_decode(out->parent, padded, n);

    out->parent_bytes = bytes > 0 ? (size_t)bytes : 0;
    return bytes > 0;
}

bool wk_thread_id_parse(struct wk_thread_id *out, wkim_slice id)
{
    const wkim_slice prefix = WK_LIT(PREFIX);
    struct wk_thread_name again;

    if (id.n <= prefix.n || id.n > WK_THREAD_ID_BYTES_MAX || memcmp(id.p, prefix.p, prefix.n) != 0)
        return false;
    wkim_slice rest = wk_slice(id.p + prefix.n, id.n - prefix.n);
    const uint64_t type = thread_take_number(&rest);

    out->parent_type = (uint8_t)type;
    out->root_id = thread_take_number(&rest);
    if (!wk_type_has_threads(out->parent_type) || !out->root_id || !thread_decode_parent(out, rest))
        return false;
    const wkim_slice parent = wk_thread_parent_id(out);

    /* Writing it again rules out padding, the other alphabet and unused bits that are set. */
    return wk_slice_eq(id, wk_thread_id_write(&again, out->parent_type, parent, out->root_id)) &&
           !wk_id_is_command(id) && !wk_id_is_command(parent);
}

wkim_slice wk_thread_id_write(struct wk_thread_name *out, uint8_t parent_type, wkim_slice parent_id,
                              uint64_t root_id)
{
    const size_t head = (size_t)snprintf(out->text, sizeof(out->text), PREFIX "%u/%" PRIu64 "/",
                                         parent_type, root_id);
    const size_t digits = (parent_id.n * 4 + 2) / 3;

    if (head + digits > WK_THREAD_ID_BYTES_MAX)
        return WK_LIT("");
    wk_base64_encode(out->text + head, parent_id.p, parent_id.n);
    thread_replace(out->text + head, digits, "+/", "-_");
    return wk_slice(out->text, head + digits);
}
