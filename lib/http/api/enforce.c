#include "http/api/enforce.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "http/answer.h"
#include "http/api/coded.h"
#include "http/route.h"
#include "http/text.h"
#include "node/node.h"
#include "proto/id.h"

#define NO_ACTOR "login_uid must name the acting user; the back-end leaves it out"
#define WORD_BYTES 32       /* more than the name of any field */
#define SPELT_LETTERS_MIN 5 /* shorter names are close to other words, as `on` is to `os` */

static bool enforce_is_default(const struct wk_req *r, enum wk_enforce_route route)
{
    return route == WK_ENFORCE_OURS || !wk_req_options(r)->preset[WK_PRESET_WUKONGIM2] ||
           wk_req_options(r)->compat[WK_COMPAT_CHECKED_READS];
}

static bool enforce_require_user(struct wk_req *r, bool enforce, wkim_slice uid)
{
    return wk_coded_require(r, !enforce || !wk_text_blank(uid),
                            "enforce needs the reader: login_uid or uid");
}

uint8_t wk_enforce_value(const json_t *enforce)
{
    return json_is_false(enforce) ? WKIM_ENFORCE_OFF : json_is_true(enforce);
}

bool wk_enforce_drop_user(struct wk_req *r, wkim_slice *login_uid, wkim_slice *channel_id,
                          uint8_t channel_type)
{
    struct wk_buf id = WK_BUF_INIT;

    wk_channel_id_put(&id, channel_type, *channel_id, *login_uid, false);
    void *copy = id.oom ? NULL : wk_req_alloc(r, id.n + 1);
    if (!copy)
        wk_answer_code(r, WKIM_ENOMEM, NULL);
    else if (id.n)
        *channel_id = wk_slice(memcpy(copy, id.p, id.n), id.n);
    *login_uid = WK_LIT("");
    wk_buf_fini(&id);
    return copy != NULL;
}

wkim_slice wk_req_reader(const struct wk_req *r, wkim_slice uid)
{
    return !r->user.n && wk_req_options(r)->compat[WK_COMPAT_PEER_CHANNEL_IDS] ? uid : r->user;
}

bool wk_enforce_query(struct wk_req *r, enum wk_enforce_route route, bool *enforce)
{
    const wkim_slice text = wk_req_query(r, "enforce"), uid = wk_req_query(r, "login_uid");

    *enforce = wk_text_equal(text, "true") || wk_text_equal(text, "1");
    if (*enforce || wk_text_equal(text, "false") || wk_text_equal(text, "0"))
        return enforce_require_user(r, *enforce, uid);
    if (!wk_coded_require(r, !text.n, "enforce must be true or false"))
        return false;
    const bool named = !wk_text_blank(uid);
    *enforce = named && enforce_is_default(r, route);
    return wk_coded_require(r, named || !wk_req_query_has(r, "login_uid") || wk_req_has_dialect(r),
                            NO_ACTOR);
}

/* Whether a is b, but for at most one wrong, missing or extra letter, or one swapped pair. */
static bool enforce_is_near(const char *a, const char *b)
{
    for (; *a && *a == *b; a++)
        b++;
    if (!*a || !*b)
        return strlen(a) + strlen(b) <= 1;
    return strcmp(a + 1, b + 1) == 0 || strcmp(a + 1, b) == 0 || strcmp(a, b + 1) == 0 ||
           (a[0] == b[1] && a[1] == b[0] && strcmp(a + 2, b + 2) == 0);
}

/* Copies the letters and digits of a name in lower case, as far as they fit. */
static void enforce_letters(char word[WORD_BYTES], const char *name)
{
    size_t n = 0;

    for (const char *at = name; *at && n + 1 < WORD_BYTES; at++)
        if (isalnum((unsigned char)*at))
            word[n++] = (char)tolower((unsigned char)*at);
    word[n] = 0;
}

/* Whether the key is a spelling of login_uid or uid.  Case and punctuation do not count.  A
 * back-end's own fields, such as login_ip, log_uuid and operator_uid, stay ignored. */
static bool enforce_means_actor(const char *key)
{
    char word[WORD_BYTES];

    enforce_letters(word, key);
    return strcasecmp(key, "uid") == 0 || enforce_is_near(word, "loginuid") ||
           strcmp(word, "loginuser") == 0 || strcmp(word, "loginuserid") == 0;
}

/* The field of which the key is a misspelling, or NULL. */
static const char *enforce_field_meant(const struct wk_body *body, const char *key)
{
    char word[WORD_BYTES], known[WORD_BYTES];
    const char *meant = NULL;

    enforce_letters(word, key);
    for (size_t i = 0; i < body->n; i++) {
        if (strcasecmp(key, body->fields[i].name) == 0)
            return NULL;
        enforce_letters(known, body->fields[i].name);
        if (strlen(known) >= SPELT_LETTERS_MIN && enforce_is_near(word, known))
            meant = body->fields[i].name;
    }
    return meant;
}

bool wk_enforce_spelling(struct wk_req *r)
{
    for (void *it = json_object_iter(r->root); it; it = json_object_iter_next(r->root, it)) {
        const char *meant = enforce_field_meant(r->route->body, json_object_iter_key(it));
        char text[100];

        if (!meant || json_object_get(r->root, meant))
            continue;
        (void)snprintf(text, sizeof(text), "the body has a misspelling of the field %s", meant);
        return wk_coded_require(r, false, text);
    }
    return true;
}

bool wk_decode_with_actor(struct wk_req *r, void *out, bool takes_uid)
{
    bool named = false, unclear = wk_req_query(r, "login_uid").n;
    const char *key;
    json_t *v;

    if (wk_decode_root(r) != WKIM_OK || wk_decode_object(r, r->route->body, out) != WKIM_OK)
        return false;
    json_object_foreach(r->root, key, v)
    {
        if (strcasecmp(key, "login_uid") == 0)
            named = json_string_length(v);
        if (takes_uid && strcasecmp(key, "uid") == 0)
            unclear |= !json_string_length(v);
        else
            unclear |= enforce_means_actor(key);
    }
    return wk_coded_require(r, named || !unclear, NO_ACTOR);
}

bool wk_enforce_choose(struct wk_req *r, enum wk_enforce_route route, const json_t **enforce,
                       wkim_slice uid)
{
    const bool named = !wk_text_blank(uid);

    if (*enforce)
        return enforce_require_user(r, json_is_true(*enforce), uid);
    *enforce = json_boolean(named && enforce_is_default(r, route));
    /* WuKongIM's back-ends send an empty login_uid where they have no user. */
    if (named || wk_req_has_dialect(r))
        return true;
    bool unclear = wk_req_query_has(r, "login_uid");
    for (void *it = json_object_iter(r->root); it; it = json_object_iter_next(r->root, it)) {
        /* Serialisers write null for what is not set. */
        if (!json_is_null(json_object_iter_value(it)))
            unclear |= enforce_means_actor(json_object_iter_key(it));
    }
    return wk_coded_require(r, !unclear, NO_ACTOR);
}

wkim_slice wk_enforce_actor(const struct wk_req *r, wkim_slice login_uid, wkim_slice otherwise)
{
    return login_uid.n || json_object_get(r->root, "login_uid") ? login_uid : otherwise;
}

bool wk_enforce_refused(struct wk_http_call *c, const wkim_reply *reply)
{
    const char *refusal = wkim_reply_refusal(reply);

    if (refusal)
        wk_answer_coded(c->req, 403, refusal, refusal);
    return refusal != NULL;
}
