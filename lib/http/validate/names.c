/* Decides about a name that the route does not have, and finds the one that was meant. */
#include "http/validate/check.h"

#include "base/hash.h"
#include "base/logger.h"
#include "base/slice.h"
#include "config/config.h"
#include "http/client/client.h"
#include "http/text.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define WORD_BYTES 48       /* This is more than the name of any field. */
#define SPELT_LETTERS_MIN 5 /* Shorter names are close to other words, as `on` is to `os`. */
#define NO_RIGHTS                                                                                  \
    "this route takes no login_uid%s, so it would not limit the request to that user's rights"

static const struct their_field {
    const char *path, *name, *lacking;
} their_fields[] = {
#define WK_THEIR_ROUTE(...)
#define WK_THEIR_FIELD(path, name, lacking, harmless_because) { (path), (name), (lacking) },
#include "http/validate/dialect.def"
};

/* Copies the letters and digits of a name in lower case, as far as they fit. */
static const char *names_letters(char word[WORD_BYTES], const char *name)
{
    size_t n = 0;

    for (const char *at = name; *at && n + 1 < WORD_BYTES; at++) {
        if (isalnum((unsigned char)*at) || (unsigned char)*at > 0x7f)
            word[n++] = (char)tolower((unsigned char)*at);
    }
    word[n] = 0;
    return word;
}

/* Case and punctuation do not count. */
static size_t names_distance(const char *a, const char *b)
{
    char first[WORD_BYTES], second[WORD_BYTES];

    return wk_config_distance(names_letters(first, a), names_letters(second, b));
}

static bool names_misspells(const char *name, const char *known)
{
    return names_distance(name, known) <= (strlen(known) >= SPELT_LETTERS_MIN);
}

/* A back-end's own fields, such as login_ip and operator_uid, do not count. */
static bool names_means_login_uid(const char *name)
{
    return names_misspells(name, "login_uid") || !names_distance(name, "login_user") ||
           !names_distance(name, "login_user_id");
}

const struct wk_field *wk_check_find_loosely(const struct wk_shape *shape, const char *name)
{
    for (size_t i = 0; i < shape->n; i++) {
        if (!names_distance(name, shape->fields[i].name))
            return &shape->fields[i];
    }
    return NULL;
}

/* Returns the field outside the bits `except` that the name probably misspells, or NULL. */
static const char *names_misspelt(const struct wk_shape *shape, uint32_t except, const char *name)
{
    for (size_t i = 0; i < shape->n; i++) {
        if (!(except >> i & 1) && names_misspells(name, shape->fields[i].name))
            return shape->fields[i].name;
    }
    return NULL;
}

/* Returns the absent field that is spelt most like the name, or else the only absent list of uids
 * for a list, or NULL. */
static const char *names_nearest(const struct wk_shape *shape, struct wk_given given,
                                 const char *name, const json_t *value)
{
    const char *nearest = NULL, *list = NULL;
    size_t best = strlen(name) / 3 + 1, lists = 0;

    for (size_t i = 0; i < shape->n; i++) {
        const struct wk_field *f = &shape->fields[i];
        const size_t distance = names_distance(name, f->name);

        if (given.named >> i & 1)
            continue;
        if (distance < best) {
            best = distance;
            nearest = f->name;
        }
        if (f->kind == WK_FIELD_STRS && shape->of[i].trait == WK_TRAIT_USER) {
            list = f->name;
            lists++;
        }
    }
    if (!nearest && lists == 1 && json_is_array(value))
        return list;
    return nearest;
}

static bool names_suggest(const struct wk_check *c, const char *name, const char *meant)
{
    return wk_check_refuse(c, name, " is not a field of this route; did you mean %s?", meant);
}

static bool names_list_fields(const struct wk_check *c, const struct wk_shape *shape,
                              const char *name)
{
    char all[600] = "";
    size_t n = 0;

    for (size_t i = 0; i < shape->n && n < sizeof(all); i++) {
        const char *field = shape->fields[i].name;

        if (!wk_req_is_client(c->r) || !wk_client_field_is_set(field))
            n += (size_t)snprintf(all + n, sizeof(all) - n, "%s%s", n ? ", " : "", field);
    }
    return wk_check_refuse(c, name, " is not a field of this route, which takes %s",
                           n ? all : "none");
}

/* The log names each ignored field of a route once, until it has named WK_HTTP_IGNORED_MAX. */
static void names_log_ignored(const struct wk_check *c, const char *name)
{
    struct wk_http *http = c->r->thread->http;
    const uint64_t hash = wk_hash64(name, strlen(name), (uint64_t)(c->r->route - wk_routes)) | 1;
    char path[WK_CHECK_PATH_BYTES], quoted[2 * WK_CHECK_PATH_BYTES];

    /* Users could fill the table with names of their own. */
    if (wk_req_is_client(c->r) || wk_route_is_open(c->r->route))
        return;
    for (size_t i = 0; i < WK_HTTP_IGNORED_MAX; i++) {
        uint64_t known = atomic_load(&http->ignored[i]);

        if (!known && atomic_compare_exchange_strong(&http->ignored[i], &known, hash)) {
            wk_check_path(c, name, path);
            wk_service_logf(http->host.log, WKIM_LOG_WARN, "http_field_ignored",
                            "route=%s field=%s", c->r->route->path,
                            wk_log_quote(quoted, sizeof(quoted), path, strlen(path)));
            return;
        }
        if (known == hash)
            return;
    }
}

/* Go writes the zero value of a field that its caller has not set. */
static bool names_is_unset(const json_t *v)
{
    return !json_is_true(v) && !json_string_length(v) && !json_array_size(v) &&
           !json_object_size(v) && json_number_value(v) == 0;
}

static const struct their_field *names_their_field(const struct wk_check *c, const char *name)
{
    for (size_t i = 0; i < WK_COUNT(their_fields); i++) {
        if (strcmp(their_fields[i].path, c->r->route->path) == 0 &&
            strcasecmp(their_fields[i].name, name) == 0)
            return &their_fields[i];
    }
    return NULL;
}

/* A back-end that passes its users' requests on may add uid, login_uid and enforce to all of them.
 * Where they only repeat that the named user acts, they have their effect already. */
static bool names_repeats_actor(const struct wk_shape *shape, struct wk_given given,
                                const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);

    if (!(given.filled & (shape->login_uid | shape->uid)))
        return false;
    if (strcmp(name, "enforce") == 0)
        return json_is_true(value);
    const char *actor = given.filled & shape->login_uid ? "login_uid" : "uid";

    return (strcmp(name, "uid") == 0 || strcmp(name, "login_uid") == 0) &&
           json_equal(value, wk_decode_member(object, actor));
}

/* visitor.c has applied these. */
static bool names_is_visitors_room(const struct wk_check *c, const char *name)
{
    return !c->parent && wk_req_is_client(c->r) && wk_client_is_visitor(c->r, c->r->user) &&
           (strcmp(name, "channel_id") == 0 || strcmp(name, "channel_type") == 0);
}

bool wk_check_unknown_field(const struct wk_check *c, const struct wk_shape *shape,
                            struct wk_given given, const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);
    const struct their_field *their = names_their_field(c, name);
    const bool means_user = names_means_login_uid(name) || strcasecmp(name, "uid") == 0;
    const char *meant = names_misspelt(shape, given.named, name);

    if (names_repeats_actor(shape, given, object, name) || names_is_visitors_room(c, name))
        return true;
    if (their && json_is_null(value)) /* A generated client has not set it. */
        return true;
    if (their && their->lacking && (c->is_strict || !names_is_unset(value)))
        return wk_check_refuse(c, name, " is not supported: %s", their->lacking);
    if (means_user && shape->login_uid & ~given.filled)
        meant = "login_uid";
    /* No back-end of WuKongIM calls our own routes, so a dialect need not excuse a slip in them. */
    if (meant && !c->is_theirs)
        return names_suggest(c, name, meant);
    if (!c->is_strict) {
        if (!their)
            names_log_ignored(c, name);
        return true;
    }
    if (names_means_login_uid(name) && !shape->login_uid && !shape->uid)
        return wk_check_refuse(c, name, ": " NO_RIGHTS, "");
    meant = names_nearest(shape, given, name, value);
    return meant ? names_suggest(c, name, meant) : names_list_fields(c, shape, name);
}

bool wk_check_unknown_parameter(const struct wk_check *c, const char *name)
{
    const char *parameter = names_misspelt(&c->rules->query, 0, name);
    const char *field = names_misspelt(&c->rules->body, 0, name);

    if (names_means_login_uid(name) && !wk_req_is_client(c->r)) {
        if (!c->rules->query.login_uid)
            return wk_check_refuse(c, name, ": " NO_RIGHTS, " in its query");
        parameter = "login_uid";
    }
    if (parameter)
        return wk_check_refuse(c, name, " is not a parameter of this route; did you mean %s?",
                               parameter);
    if (field && !wk_decode_member(c->r->root, field))
        return wk_check_refuse(c, name, " belongs in the body of this route, as %s", field);
    if (!field && strcmp(name, "enforce") == 0 && !wk_req_is_client(c->r) &&
        !wk_text_equal(wk_req_query(c->r, name), "false"))
        return wk_check_refuse(c, name, ": " NO_RIGHTS, " in its query");
    return true;
}
