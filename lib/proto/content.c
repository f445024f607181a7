/* The SDKs disagree about anything but plain JSON.  Android takes comments, single quotes, bare
 * keys, octal and hexadecimal numbers, and wraps long ones; iOS takes UTF-16 and "99 bottles";
 * JavaScript compares [1000] and "1e3" as numbers; and either of two equal keys may win.  So this
 * file imitates none of them.  It lets a payload pass if all must read it alike and its type is
 * plain, or if none can find a type in it.  The same holds for the buttons of a card. */
#include "proto/content.h"

#include <stdlib.h>

#include "base/cursor.h"
#include "base/json.h"
#include "proto/id.h"

enum { COMMAND = 99, NOTICE_FIRST = 1000, NOTICE_LAST = 2000, TYPING_BYTES_MAX = 1024 };
enum { END = -1, ANY = -2, BYTE_ORDER_MARK = 0xfeff, CJK_FIRST = 0x3040, CJK_LAST = 0x9fff };
enum { LONG_S = 0x17f };

/* A key of the payload's own object, some of whose values only the back-end may send. */
struct reserved_key {
    const char *name;                      /* in lower case */
    bool (*is_ordinary)(wkim_slice token); /* of the value's first token */
    bool inherits; /* JavaScript finds it in a member `__proto__` too, once that is copied */
};

/* ---- characters, as the most lenient decoder sees them --------------------------------------- */

/* Skips NULs, which pad ASCII in UTF-16 and UTF-32, and accepts overlong UTF-8. */
static int32_t content_char(struct wk_cursor *c)
{
    while (c->p != c->end && !*c->p)
        c->p++;
    if (c->p == c->end)
        return END;
    const uint8_t lead = *c->p++;
    if (lead < 0xc0 || lead >= 0xfe)
        return lead < 0xc0 ? lead : BYTE_ORDER_MARK;
    int more = 1;
    while (lead & 0x40 >> more)
        more++;
    int32_t v = lead & 0x3f >> more;
    for (; more && c->p != c->end && (*c->p & 0xc0) == 0x80; more--)
        v = v << 6 | (*c->p++ & 0x3f);
    return more ? 0xfffd : v;
}

static bool content_is_digit(int32_t ch)
{
    return ch >= '0' && ch <= '9';
}

static int32_t content_lower(int32_t ch)
{
    return ch >= 'A' && ch <= 'Z' ? ch - 'A' + 'a' : ch;
}

/* A character of a string, with its escape resolved.  Java also takes a sign and the digits of
 * other scripts after \u, which gives ANY. */
static int32_t content_letter(struct wk_cursor *c)
{
    int32_t ch = content_char(c), v = 0;

    if (ch != '\\')
        return ch;
    ch = content_char(c);
    if (ch != 'u')
        return ch == 'b' || ch == 'f' || ch == 'n' || ch == 'r' || ch == 't' ? ' ' : ch;
    for (int i = 0; i < 4; i++) {
        ch = content_lower(content_char(c));
        if (v != ANY && content_is_digit(ch))
            v = v << 4 | (ch - '0');
        else
            v = v != ANY && ch >= 'a' && ch <= 'f' ? v << 4 | (ch - 'a' + 10) : ANY;
    }
    return v;
}

/* In either case, which Go's decoder ignores.  It also takes a long s for an s. */
static bool content_may_spell(struct wk_cursor *c, const char *name)
{
    for (const char *wanted = name; *wanted; wanted++) {
        const int32_t ch = content_letter(c);
        if (ch != ANY && (ch == LONG_S ? 's' : content_lower(ch)) != *wanted)
            return false;
    }
    return true;
}

/* Whether the text begins with an object or a comment, and spells the name after a brace. */
static bool content_may_have_key(wkim_slice text, const char *name)
{
    struct wk_cursor c = wk_cursor(text);
    int32_t ch = content_char(&c);

    while (ch != END && (ch <= ' ' || ch == BYTE_ORDER_MARK))
        ch = content_char(&c);
    if (ch == '/') {
        ch = content_char(&c);
        if (ch != '/' && ch != '*')
            return false;
    } else if (ch != '{' && ch != '#') {
        return false;
    }
    while (ch != END && ch != '{')
        ch = content_char(&c);
    for (; ch != END; ch = content_char(&c)) {
        struct wk_cursor rest = c;
        if (content_may_spell(&rest, name))
            return true;
    }
    return false;
}

/* ---- plain JSON ------------------------------------------------------------------------------ */

/* A decimal of 32 bits, without leading zeros or a fraction, that is not reserved. */
static bool content_is_ordinary_number(wkim_slice s)
{
    const bool negative = s.n && s.p[0] == '-';
    size_t i = negative;
    int64_t v = 0;

    for (; i < s.n && content_is_digit(s.p[i]) && v <= INT32_MAX; i++)
        v = v * 10 + (s.p[i] - '0');
    if (i == negative || v > INT32_MAX || (v && s.p[negative] == '0'))
        return false;
    if (i < s.n && s.p[i] == '.')
        i++;
    while (i < s.n && s.p[i] == '0')
        i++;
    return i == s.n && (negative || (v != COMMAND && (v < NOTICE_FIRST || v > NOTICE_LAST)));
}

/* The inside of a string token; any other token as it is. */
static wkim_slice content_unquoted(wkim_slice token)
{
    return token.n >= 2 && token.p[0] == '"' ? wk_slice(token.p + 1, token.n - 2) : token;
}

/* token: the first of the value.  No SDK makes a number of an object or of a word. */
static bool content_is_ordinary_type(wkim_slice token)
{
    const wkim_slice value = content_unquoted(token);
    struct wk_cursor c = wk_cursor(value);
    const int32_t first = content_letter(&c);

    if (first == END || (first > '9' && first <= '~') || (first >= CJK_FIRST && first <= CJK_LAST))
        return token.p[0] != '[';
    return content_is_ordinary_number(value);
}

static bool content_is_key(wkim_slice token, const char *name)
{
    struct wk_cursor c = wk_cursor(content_unquoted(token));

    return content_may_spell(&c, name) && content_char(&c) == END;
}

static bool content_is_in_word(uint8_t c)
{
    const int32_t lower = content_lower(c);

    return content_is_digit(c) || (lower >= 'a' && lower <= 'z') || c == '+' || c == '-' ||
           c == '.';
}

static size_t content_token_length(const uint8_t *p, size_t left)
{
    size_t n = 0;

    if (*p == '"')
        return wk_json_string_length(p, left);
    while (n < left && content_is_in_word(p[n]))
        n++;
    return n ? n : 1;
}

/* Enough of the grammar that every parser finds the same strings, keys and depths, or fails. */
static bool content_may_follow(uint8_t last, uint8_t next)
{
    if (next == '"' || next == '{' || next == '[' || content_is_in_word(next))
        return last == '{' || last == '[' || last == ',' || last == ':';
    return next == ':' ? last == '"' : next == ',' || next == '}' || next == ']';
}

/* Whether the text is one plain JSON object, in which the key has only ordinary values. */
static bool content_is_plainly_ordinary(wkim_slice text, const struct reserved_key *key)
{
    wkim_slice last = wk_slice(NULL, 0);
    bool value_follows = false;
    size_t depth = 0;

    for (size_t i = 0, n; i < text.n; i += n) {
        const uint8_t c = text.p[i];

        n = content_token_length(text.p + i, text.n - i);
        if (c == ' ' || c == '\t' || c == '\r' || c == '\n')
            continue;
        const wkim_slice token = wk_slice(text.p + i, n);
        if (!last.p ? c != '{' : !depth || !content_may_follow(last.p[0], c))
            return false;
        if (value_follows && !key->is_ordinary(token))
            return false;
        value_follows = c == ':' && depth == 1 &&
                        (content_is_key(last, key->name) ||
                         (key->inherits && content_is_key(last, "__proto__")));
        depth += c == '{' || c == '[';
        depth -= c == '}' || c == ']';
        last = token;
    }
    return last.p && !depth && wk_slice_is_utf8(text);
}

static bool content_may_use(wkim_slice payload, const struct reserved_key *key)
{
    const wkim_slice mark = WK_LIT("\xef\xbb\xbf");
    wkim_slice text = payload;

    if (text.n >= mark.n && memcmp(text.p, mark.p, mark.n) == 0)
        text = wk_slice(text.p + mark.n, text.n - mark.n);
    while (text.n && !text.p[text.n - 1]) /* the terminator of a C string */
        text.n--;
    return !content_is_plainly_ordinary(text, key) && content_may_have_key(text, key->name);
}

bool wk_content_may_be_system(wkim_slice payload)
{
    static const struct reserved_key type = { "type", content_is_ordinary_type, false };

    return content_may_use(payload, &type);
}

static bool content_is_null(wkim_slice token)
{
    return wk_slice_eq(token, WK_LIT("null"));
}

bool wk_content_may_have_buttons(wkim_slice payload)
{
    static const struct reserved_key buttons = { "buttons", content_is_null, true };

    return content_may_use(payload, &buttons);
}

/* ---- typing ---------------------------------------------------------------------------------- */

static bool content_says(const json_t *value, wkim_slice text)
{
    return json_is_string(value) &&
           wk_slice_eq(wk_slice(json_string_value(value), json_string_length(value)), text);
}

/* Apps take the typist and the chat from here.  The other person names a chat by its sender. */
static bool content_param_is_true(const json_t *param, const struct wk_record *r)
{
    const json_t *channel = json_object_get(param, "channel_id");
    const json_t *type = json_object_get(param, "channel_type");
    size_t true_fields = content_says(json_object_get(param, "from_uid"), r->from_uid);

    true_fields += content_says(channel, r->channel_id) ||
                   (r->channel_type == WKIM_CHANNEL_PERSON && content_says(channel, r->from_uid));
    true_fields += json_is_integer(type) && json_integer_value(type) == r->channel_type;
    return json_is_null(param) || (json_is_object(param) && json_object_size(param) == true_fields);
}

bool wk_content_is_typing(const struct wk_record *r)
{
    if (!r->payload.n || r->payload.n > TYPING_BYTES_MAX)
        return false;
    json_t *root =
        json_loadb((const char *)r->payload.p, r->payload.n, JSON_REJECT_DUPLICATES, NULL);
    const json_t *param = json_object_get(root, "param");
    const bool typing = json_object_size(root) == (param ? 3 : 2) &&
                        json_integer_value(json_object_get(root, "type")) == COMMAND &&
                        content_says(json_object_get(root, "cmd"), WK_LIT("typing")) &&
                        (!param || content_param_is_true(param, r));

    json_decref(root);
    return typing;
}

/* ---- mentions: shards read them, so no tree is built of a payload ---------------------------- */

enum { VISIBLES_MAX = 10000 }; /* those that are compared with the names */

/* The next key or value, with all that it contains; empty at the end of its object or array. */
static wkim_slice content_next(struct wk_cursor *c)
{
    size_t depth = 0;

    while (c->p != c->end && (*c->p <= ' ' || *c->p == ',' || *c->p == ':'))
        c->p++;
    const uint8_t *start = c->p;
    while (c->p != c->end && (depth || (c->p == start && *c->p != '}' && *c->p != ']'))) {
        depth += *c->p == '{' || *c->p == '[';
        depth -= *c->p == '}' || *c->p == ']';
        c->p += content_token_length(c->p, wk_cursor_left(c));
    }
    return wk_slice(start, (size_t)(c->p - start));
}

static struct wk_cursor content_inside(wkim_slice value, uint8_t bracket)
{
    return wk_cursor(value.n && value.p[0] == bracket ? wk_slice(value.p + 1, value.n - 1)
                                                      : WK_LIT(""));
}

static bool content_spells(wkim_slice text, const char *name)
{
    struct wk_cursor c = wk_cursor(text);

    while (*name && content_letter(&c) == *name)
        name++;
    return !*name && !wk_cursor_left(&c);
}

/* The last of equal keys counts, as in JavaScript. */
static wkim_slice content_among(struct wk_cursor c, const char *name, bool unescape)
{
    wkim_slice key, found = WK_LIT("");

    while ((key = content_next(&c)).n) {
        const wkim_slice value = content_next(&c);
        key = content_unquoted(key);
        if (unescape ? content_spells(key, name) : wk_slice_eq(key, wk_str(name)))
            found = value;
    }
    return found;
}

static wkim_slice content_member(wkim_slice object, const char *name, bool unescape)
{
    return content_among(content_inside(object, '{'), name, unescape);
}

wkim_slice wk_content_text(wkim_slice members, const char *name)
{
    return content_unquoted(content_among(wk_cursor(members), name, false));
}

bool wk_content_members(wkim_slice object, const char *const *names, size_t n, wkim_slice *values)
{
    struct wk_cursor c = content_inside(object, '{');
    bool plain = true;

    for (size_t i = 0; i < n; i++)
        values[i] = WK_LIT("");
    for (wkim_slice key; (key = content_next(&c)).n;) {
        const wkim_slice value = content_next(&c);

        key = content_unquoted(key);
        plain &= !memchr(key.p, '\\', key.n);
        for (size_t i = 0; i < n; i++)
            if (wk_slice_eq(key, wk_str(names[i])))
                values[i] = value;
    }
    return plain;
}

wkim_slice wk_content_item(wkim_slice *rest)
{
    /* The text begins with the bracket, or with what follows the previous item. */
    const bool ended = !rest->n || rest->p[0] == ']';
    struct wk_cursor c = wk_cursor(ended ? WK_LIT("") : wk_slice(rest->p + 1, rest->n - 1));
    const wkim_slice item = content_next(&c);

    *rest = wk_cursor_rest(&c);
    return item;
}

struct wk_addressing wk_content_addressing(wkim_slice payload, bool unescape)
{
    struct wk_cursor c = wk_cursor(payload.n ? payload : WK_LIT(""));
    const wkim_slice root = content_next(&c), mention = content_member(root, "mention", unescape);
    const wkim_slice all = content_unquoted(content_member(mention, "all", unescape));
    const wkim_slice visibles = content_member(root, "visibles", unescape);

    c = content_inside(visibles, '[');
    return (struct wk_addressing){
        .all = wk_slice_eq(all, WK_LIT("1")) || wk_slice_eq(all, WK_LIT("true")),
        .uids = content_member(mention, "uids", unescape),
        .visibles = content_next(&c).n ? visibles : WK_LIT(""),
    };
}

bool wk_content_uids(struct wk_buf *out, wkim_slice array, size_t max, bool numbers)
{
    struct wk_cursor c = content_inside(array, '[');
    wkim_slice item;

    for (; (item = content_next(&c)).n && max; max--) {
        const bool number = numbers && (content_is_digit(item.p[0]) || item.p[0] == '-');
        wkim_slice uid = number || item.p[0] == '"' ? content_unquoted(item) : WK_LIT("");
        json_t *text = NULL;
        json_error_t error;

        if (memchr(uid.p, '\\', uid.n)) {
            text = json_loadb((const char *)item.p, item.n, JSON_DECODE_ANY, &error);
            uid = wk_slice(json_string_value(text), json_string_length(text));
            out->oom |= !text && !error.text[0]; /* a syntax error has a text */
        }
        if (uid.n && wk_uid_fits(uid))
            wk_buf_str(out, uid);
        json_decref(text);
    }
    return item.n != 0;
}

static const wkim_slice *content_find(const struct wk_mentions *m, wkim_slice uid)
{
    return bsearch(&uid, m->uids, m->n, sizeof(uid), wk_slice_order);
}

/* Keeps one of each name that is among the (str uid)*. */
static void content_keep(struct wk_mentions *m, wkim_slice uids)
{
    bool kept[WK_MENTIONS_MAX] = { false };
    size_t n = 0;

    for (struct wk_cursor c = wk_cursor(uids); wk_cursor_left(&c) && !c.bad;) {
        const wkim_slice *name = content_find(m, wk_cursor_str(&c));
        if (name)
            kept[name - m->uids] = true;
    }
    for (size_t i = 0; i < m->n; i++) {
        if (kept[i])
            m->uids[n++] = m->uids[i];
    }
    m->n = n;
}

bool wk_content_may_mention(wkim_slice bytes)
{
    const wkim_slice key = WK_LIT("\"mention\"");

    return bytes.n > key.n && memmem(bytes.p, bytes.n, key.p, key.n);
}

int wk_content_mentions(struct wk_mentions *out, wkim_slice payload, bool numbers)
{
    const struct wk_addressing to = wk_content_addressing(payload, false);
    const bool hidden = to.visibles.n != 0;
    struct wk_buf admitted = WK_BUF_INIT;
    struct wk_cursor c;

    *out = (struct wk_mentions){ .all = to.all && !hidden };
    out->too_many = wk_content_uids(&out->text, to.all && hidden ? to.visibles : to.uids,
                                    WK_MENTIONS_MAX, numbers && !(to.all && hidden));
    for (c = wk_cursor(wk_buf_slice(&out->text)); !out->text.oom && wk_cursor_left(&c);)
        out->uids[out->n++] = wk_cursor_str(&c);
    qsort(out->uids, out->n, sizeof(*out->uids), wk_slice_order);
    (void)wk_content_uids(&admitted, to.visibles, out->n ? VISIBLES_MAX : 0, false);
    content_keep(out, wk_buf_slice(hidden ? &admitted : &out->text));
    const int rc = out->text.oom || admitted.oom ? WKIM_ENOMEM : WKIM_OK;
    wk_buf_fini(&admitted);
    return rc;
}

void wk_mentions_fini(struct wk_mentions *m)
{
    wk_buf_fini(&m->text);
}
