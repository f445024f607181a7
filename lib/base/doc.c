#include "base/doc.h"

#include "base/json_write.h"
#include "base/slice.h"

json_t *wk_doc_text(wkim_slice text)
{
    struct wk_buf b = WK_BUF_INIT;

    if (text.n && wk_slice_is_utf8(text))
        return json_stringn_nocheck((const char *)text.p, text.n);
    wk_json_quote(&b, text, WK_JSON_PLAIN);
    json_t *value =
        b.oom ? NULL : json_loadb((const char *)b.p, b.n, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    wk_buf_fini(&b);
    return value;
}

json_int_t wk_doc_int(const json_t *object, const char *name)
{
    const json_t *v = json_object_get(object, name);

    return json_is_real(v) ? (json_int_t)json_real_value(v) : json_integer_value(v);
}

bool wk_doc_flag(const json_t *object, const char *name)
{
    return json_is_true(json_object_get(object, name));
}

const char *wk_doc_str(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text ? text : "";
}
