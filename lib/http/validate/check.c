/* The rules that a body and a query have in common. */
#include "http/validate/check.h"

#include "http/answer.h"
#include "http/client/client.h"
#include "http/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void wk_check_path(const struct wk_check *c, const char *name, char out[WK_CHECK_PATH_BYTES])
{
    if (!c->parent)
        (void)snprintf(out, WK_CHECK_PATH_BYTES, "%.64s", name);
    else if (c->index == WK_CHECK_NO_INDEX)
        (void)snprintf(out, WK_CHECK_PATH_BYTES, "%s.%.64s", c->parent, name);
    else
        (void)snprintf(out, WK_CHECK_PATH_BYTES, "%s[%zu].%.64s", c->parent, c->index, name);
}

bool wk_check_refuse(const struct wk_check *c, const char *name, const char *format, ...)
{
    char path[WK_CHECK_PATH_BYTES], text[800];
    va_list arguments;

    wk_check_path(c, name, path);
    const size_t n = (size_t)snprintf(text, sizeof(text), "%s", path);

    va_start(arguments, format);
    (void)vsnprintf(text + n, sizeof(text) - n, format, arguments);
    va_end(arguments);
    wk_answer_invalid(c->r, path, text);
    return false;
}

const char *wk_check_range(const struct wk_check *c, const struct wk_field *f, enum wk_trait trait,
                           uint64_t number)
{
    if (c->is_strict && trait == WK_TRAIT_FLAG)
        return number <= 1 ? NULL : "the number 0 or 1";
    if (c->is_strict && trait == WK_TRAIT_DEVICE)
        return number + 1 <= UINT8_MAX + 1 ? NULL : "a whole number from -1 to 255";
    if (f->kind == WK_FIELD_U8)
        return number <= UINT8_MAX ? NULL : "a whole number from 0 to 255";
    if (f->kind == WK_FIELD_U32)
        return number <= UINT32_MAX ? NULL : "a whole number from 0 to 4294967295";
    return NULL;
}

static const struct wk_field *check_first(const struct wk_shape *shape, uint32_t bits)
{
    return &shape->fields[__builtin_ctz(bits)];
}

static const char *check_emptiness(const struct wk_field *f)
{
    switch (f->kind) {
    case WK_FIELD_U8:
    case WK_FIELD_U32:
    case WK_FIELD_U64:
    case WK_FIELD_I64:
    case WK_FIELD_DECIMAL: return "0";
    case WK_FIELD_BOOL: return "false";
    default: return "empty";
    }
}

static bool check_refuse_need(const struct wk_check *c, const struct wk_shape *shape,
                              struct wk_given given, const struct wk_need *need)
{
    const uint32_t empty = need->any & given.present;
    const struct wk_field *f = check_first(shape, empty ? empty : need->any);
    char others[200] = "", reason[80] = "";

    if (need->their_text && !wk_req_is_client(c->r)) {
        wk_answer_error(c->r, need->their_text);
        return false;
    }
    if (empty)
        return wk_check_refuse(c, f->name, " must not be %s", check_emptiness(f));
    for (uint32_t bits = need->any & (need->any - 1); bits; bits &= bits - 1) {
        const size_t n = strlen(others);

        (void)snprintf(others + n, sizeof(others) - n, " or %s", check_first(shape, bits)->name);
    }
    if (need->when)
        (void)snprintf(reason, sizeof(reason), " with %s",
                       check_first(shape, need->when & given.filled)->name);
    const bool is_list = f->kind == WK_FIELD_STRS || f->kind == WK_FIELD_OBJECTS;

    return wk_check_refuse(c, f->name, "%s is required%s%s", others, reason,
                           need->may_be_empty && is_list && !*others ? "; [] is the empty list"
                                                                     : "");
}

/* Whether the body, or the query if `object` is NULL, sets enforce to false. */
static bool check_is_unenforced(const struct wk_check *c, const json_t *object)
{
    bool enforce = true;

    if (object)
        return json_is_false(wk_decode_member(object, "enforce"));
    return wk_text_bool(wk_req_query(c->r, "enforce"), &enforce) && !enforce;
}

/* A generated client writes null for every field that its caller has not set, enforce included.
 * There, a null says nothing about what the caller meant. */
static bool check_writes_all_fields(const json_t *object)
{
    return json_is_null(json_object_get(object, "enforce"));
}

/* A request without a user has the back-end's rights, so one that meant to name a user must do so.
 * WuKongIM's back-ends send an empty login_uid where they have no user. */
static bool check_actor(const struct wk_check *c, const struct wk_shape *shape,
                        struct wk_given given, const json_t *object)
{
    const uint32_t actors = shape->login_uid | shape->uid;
    const uint32_t meant = check_writes_all_fields(object) ? given.present : given.named;
    const uint32_t unclear = meant & ~given.filled & actors;

    if (!unclear || given.filled & shape->login_uid || c->is_theirs ||
        check_is_unenforced(c, object))
        return true;
    return wk_check_refuse(c, check_first(shape, unclear)->name,
                           " must name the acting user; the back-end leaves it out");
}

bool wk_check_needs(const struct wk_check *c, const struct wk_shape *shape, struct wk_given given,
                    const json_t *object)
{
    const struct wk_needs *needs = c->is_theirs ? &shape->theirs : &shape->ours;

    for (const struct wk_need *need = needs->of; need < needs->of + needs->n; need++) {
        const bool applies = !need->when || need->when & given.filled;

        if (applies && !(need->any & (need->may_be_empty ? given.present : given.filled)))
            return check_refuse_need(c, shape, given, need);
    }
    return check_actor(c, shape, given, object);
}
