/* The JSON reader. It checks the structure; a string's content is checked when it is decoded. */
#include "json.h"

#include <jansson.h>
#include <openssl/evp.h>

#define NONE UINT32_MAX

struct parser {
    struct buffer *values;
    const char *at;
    /* The innermost unfinished container. Until it ends, its `span` is the index of its parent. */
    uint32_t open;
};

static uint32_t count(const struct parser *p)
{
    return (uint32_t)(p->values->size / sizeof(struct value));
}

static struct value *innermost(const struct parser *p)
{
    return (struct value *)(void *)p->values->bytes + p->open;
}

static void add(struct parser *p, const char *end, uint32_t span)
{
    struct value *value = buffer_extend(p->values, sizeof(*value));
    *value = (struct value){ p->at, (uint32_t)(end - p->at), span };
    p->at = end;
}

static char peek(struct parser *p)
{
    while (*p->at == ' ' || *p->at == '\n' || *p->at == '\r' || *p->at == '\t')
        p->at++;
    return *p->at;
}

static bool skip(struct parser *p, char expected)
{
    const bool found = peek(p) == expected;
    p->at += found;
    return found;
}

static bool parse_string(struct parser *p)
{
    if (peek(p) != '"')
        return false;
    for (const char *quote = p->at; (quote = strchr(quote + 1, '"'));) {
        const char *escapes = quote;
        while (escapes[-1] == '\\')
            escapes--;
        if ((quote - escapes) % 2 == 0) {
            add(p, quote + 1, 1);
            return true;
        }
    }
    return false;
}

static size_t literal_size(const char *text)
{
    if (*text == '-' || (*text >= '0' && *text <= '9'))
        return strspn(text, "0123456789+-.eE");
    if (!strncmp(text, "true", 4) || !strncmp(text, "null", 4))
        return 4;
    return strncmp(text, "false", 5) ? 0 : 5;
}

/* Reads a scalar or the opening bracket of a container, after its name if it is in an object. */
static bool parse_start(struct parser *p)
{
    if (p->open != NONE && value_starts(innermost(p), '{') && !(parse_string(p) && skip(p, ':')))
        return false;
    const char first = peek(p);
    if (first == '"')
        return parse_string(p);
    if (first == '{' || first == '[') {
        add(p, p->at + 1, p->open);
        p->open = count(p) - 1;
        return true;
    }
    const size_t size = literal_size(p->at);
    add(p, p->at + size, 1);
    return size > 0;
}

static void parse_ends(struct parser *p)
{
    while (p->open != NONE && skip(p, value_starts(innermost(p), '{') ? '}' : ']')) {
        struct value *container = innermost(p);
        const uint32_t parent = container->span;
        container->size = (uint32_t)(p->at - container->text);
        container->span = count(p) - p->open;
        p->open = parent;
    }
}

const struct value *value_parse(struct buffer *values, const char *text, size_t size)
{
    struct parser p = { values, text, NONE };

    values->size = 0;
    while (size < NONE && parse_start(&p)) {
        parse_ends(&p);
        if (p.open == NONE)
            return !peek(&p) && p.at == text + size ? (const void *)values->bytes : NULL;
        const bool just_opened = p.open == count(&p) - 1;
        if (!just_opened && !skip(&p, ','))
            break;
    }
    return NULL;
}

const struct value *value_next(const struct value *array, const struct value *previous)
{
    if (!value_starts(array, '['))
        return NULL;
    const struct value *next = previous ? previous + previous->span : array + 1;
    return next < array + array->span ? next : NULL;
}

static bool has_text(const struct value *string, const char *text, size_t size)
{
    return string->size == size + 2 && !memcmp(string->text + 1, text, size);
}

const struct value *value_member(const struct value *object, const char *name)
{
    const size_t size = strlen(name);

    if (!value_starts(object, '{'))
        return NULL;
    for (const struct value *key = object + 1; key < object + object->span; key += 1 + key[1].span)
        if (has_text(key, name, size))
            return key + 1;
    return NULL;
}

bool value_equals(const struct value *string, const char *text)
{
    return value_starts(string, '"') && has_text(string, text, strlen(text));
}

uint64_t value_number(const struct value *value)
{
    if (!value)
        return 0;
    return value_starts(value, 't') ? 1 : strtoull(value->text + (*value->text == '"'), NULL, 10);
}

bool value_put_text(struct buffer *out, const struct value *string)
{
    if (!value_starts(string, '"'))
        return true;
    if (!memchr(string->text, '\\', string->size)) {
        buffer_put(out, string->text + 1, string->size - 2);
        return true;
    }
    json_auto_t *decoded =
        json_loadb(string->text, string->size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    if (decoded)
        buffer_put(out, json_string_value(decoded), json_string_length(decoded));
    return decoded != NULL;
}

bool value_put_base64(struct buffer *out, const struct value *string)
{
    struct buffer text = { 0 };
    bool ok = value_put_text(&text, string) && text.size % 4 == 0;

    if (ok && text.size) {
        const size_t size = text.size / 4 * 3;
        ok = EVP_DecodeBlock(buffer_extend(out, size), (const unsigned char *)text.bytes,
                             (int)text.size) == (int)size;
        out->size -=
            (size_t)(text.bytes[text.size - 1] == '=') + (text.bytes[text.size - 2] == '=');
    }
    free(text.bytes);
    return ok;
}

char *value_copy(const struct value *string)
{
    struct buffer copy = { 0 };

    if (!value_starts(string, '"') || !value_put_text(&copy, string))
        return NULL;
    buffer_put(&copy, "", 1);
    return copy.bytes;
}
