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

#define WORD_BYTES 32       /* more than the name of any field */
#define SPELT_LETTERS_MIN 5 /* shorter names are close to other words, as `on` is to `os` */

bool wk_enforce_ready(struct wk_req *r, bool enforce, wkim_slice uid)
{
    return !enforce ||
           wk_coded_require(r, !wk_text_blank(uid), "enforce needs the reader: login_uid or uid");
}

bool wk_enforce_by_default(struct wk_req *r, const json_t **enforce, wkim_slice uid)
{
    if (!*enforce && !wk_text_blank(uid) && wk_req_options(r)->compat[WK_COMPAT_CHECKED_READS])
        *enforce = json_true();
    return wk_enforce_ready(r, json_is_true(*enforce), uid);
}

wkim_slice wk_req_reader(const struct wk_req *r, wkim_slice uid)
{
    return !r->user.n && wk_req_options(r)->compat[WK_COMPAT_PEER_CHANNEL_IDS] ? uid : r->user;
}

bool wk_enforce_query(struct wk_req *r, bool *enforce)
{
    const wkim_slice text = wk_req_query(r, "enforce");

    *enforce = wk_text_equal(text, "true") || wk_text_equal(text, "1");
    if (*enforce || !text.n || wk_text_equal(text, "false") || wk_text_equal(text, "0"))
        return wk_enforce_ready(r, *enforce, wk_req_query(r, "login_uid"));
    wk_answer_coded(r, 400, "invalid_request", "enforce must be true or false");
    return false;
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
    return wk_coded_require(r, named || !unclear,
                            "login_uid must name the acting user; the back-end leaves it out");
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
