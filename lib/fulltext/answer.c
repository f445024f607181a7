/* A finished streamed answer counts as text of the first searched field. */
#include "fulltext/internal.h"

#include "base/base64.h"

wkim_slice ft_answer(const json_t *events)
{
    const bool shown = ft_number(events, "end") && !ft_number(events, "stream_private");

    return shown ? wk_json_member(events, "stream_data") : wk_slice(NULL, 0);
}

wkim_slice ft_searched(const struct wk_fulltext *f, struct wk_buf *out, wkim_slice payload,
                       wkim_slice answer)
{
    struct wk_buf text = WK_BUF_INIT;

    if (!answer.n || !f->n_fields)
        return payload;
    json_t *object = ft_parse(payload);
    if (!json_is_object(object)) {
        json_decref(object);
        object = json_object();
    }
    const wkim_slice start = wk_json_member(object, f->fields[0]);
    wk_buf_bytes(&text, start.p, start.n);
    wk_buf_u8(&text, '\n');
    if (wk_buf_reserve(&text, answer.n) == WKIM_OK) {
        const uint8_t *decoded = text.p + text.n;
        const wkim_ssize n = wk_base64_decode(text.p + text.n, answer.p, answer.n);
        const size_t size = n > 0 ? (size_t)n : 0;
        const bool repeats = size >= start.n && memcmp(decoded, text.p, start.n) == 0;
        const wkim_slice all = repeats ? wk_slice(decoded, size) : wk_slice(text.p, text.n + size);

        (void)json_object_set_new(object, f->fields[0], json_stringn((const char *)all.p, all.n));
    }
    wk_json_dump(out, text.oom ? NULL : object, 0);
    json_decref(object);
    wk_buf_fini(&text);
    return wk_buf_slice(out);
}
