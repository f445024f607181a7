/* Any bytes as an answer to wkim-mirror. What Jansson accepts is accepted, with the same content.
 */
#include <jansson.h>

#include "../../bindings/postgres/json.h"
#include "base/error.h"

void *allocated(void *pointer)
{
    WK_ASSERT(pointer);
    return pointer;
}

static void compare(const struct value *ours, json_t *theirs)
{
    const struct value *item = NULL;
    struct buffer text = { 0 };
    size_t count = 0;

    WK_ASSERT(value_starts(ours, '{') == json_is_object(theirs));
    WK_ASSERT(value_starts(ours, '[') == json_is_array(theirs));
    WK_ASSERT(value_put_text(&text, ours) && text.size == json_string_length(theirs));
    WK_ASSERT(!text.size || memcmp(text.bytes, json_string_value(theirs), text.size) == 0);
    free(text.bytes);
    if (json_is_integer(theirs) && json_integer_value(theirs) >= 0)
        WK_ASSERT(value_number(ours) == (uint64_t)json_integer_value(theirs));
    while ((item = value_next(ours, item)))
        compare(item, json_array_get(theirs, count++));
    WK_ASSERT(count == json_array_size(theirs));
    for (void *at = json_object_iter(theirs); at; at = json_object_iter_next(theirs, at)) {
        const char *name = json_object_iter_key(at);

        /* Names with escapes cannot be looked up. */
        item = strchr(name, '\\') ? NULL : value_member(ours, name);
        WK_ASSERT(item || memchr(ours->text, '\\', ours->size));
        if (item)
            compare(item, json_object_iter_value(at));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buffer values = { 0 }, decoded = { 0 };
    char *text = memcpy(allocated(calloc(1, size + 1)), data, size);
    const struct value *root = value_parse(&values, text, size);
    json_t *reference =
        json_loads(text, JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, NULL);

    for (const struct value *v = root; root && v < root + root->span; v++) {
        WK_ASSERT(v->span && v + v->span <= root + root->span);
        WK_ASSERT(v->size && v->text >= text && v->text + v->size <= text + size);
        decoded.size = 0;
        WK_ASSERT(!value_put_base64(&decoded, v) || decoded.size < v->size);
        (void)value_member(v, "id");
        (void)value_number(v);
        free(value_copy(v));
    }
    if (reference && strlen(text) == size) {
        WK_ASSERT(root);
        compare(root, reference);
    }
    json_decref(reference);
    free(decoded.bytes);
    free(values.bytes);
    free(text);
    return 0;
}
