/* The one check of a configuration's secrets.
 *
 * A secret that a deployment left unfilled still works as a password, and an empty one switches a
 * check off.  Neither shows in normal use.  So this file finds every secret of a key: the value
 * itself, the passwords in accounts and URLs, and the files that hold a key or a password.
 * wkim_config_check, the start, a reload and the verdict all take their answer from here.
 *
 * A report never contains a value, not even a placeholder, whose default may be a real secret.
 * A key that no source mentions gets no report. */
#include "config/secrets.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "base/error.h"
#include "base/secret.h"
#include "config/config.h"
#include "config/generated.h"

#define REMEDY "(docs/operations/security.md#unfilled-secrets)"

struct search {
    const wkim_config *c;
    const struct wk_config_key *key;
    const char *where;
    wkim_config_report_fn report;
    void *user;
    enum wk_unfilled worst;
};

static bool secrets_key_is(const struct wk_config_key *k, const char *name)
{
    return strcmp(k->name, name) == 0;
}

/* Whether callers get into this node with the secret.  A new key counts until it is listed here. */
static bool secrets_admits(const struct wk_config_key *k)
{
    static const char *const outgoing[] = { "webhook.", "files.s3.", "cluster.discovery." };

    for (size_t i = 0; i < sizeof(outgoing) / sizeof(outgoing[0]); i++)
        if (strncmp(k->name, outgoing[i], strlen(outgoing[i])) == 0)
            return false;
    if (k->flags & WK_CONFIG_INERT)
        return false;
    return k->kind == WK_CONFIG_SECRET || secrets_key_is(k, "auth.users") ||
           secrets_key_is(k, "clientJwt.keys");
}

/* Whether the node must not start, because somebody else could get in with this secret.  The manual
 * shows a sample as managerToken, which only this machine can use (http/auth/auth.c). */
static bool secrets_stops(const struct search *s, enum wk_unfilled kind)
{
    if (!secrets_admits(s->key) || kind == WK_UNFILLED_EMPTY)
        return false;
    if (kind == WK_UNFILLED_PLACEHOLDER)
        return true;
    if (strcasestr(s->key->name, "joinToken"))
        return !wk_config_is_loopback(wkim_config_get(s->c, "cluster.addr"));
    return !strcasestr(s->key->name, "managerToken");
}

/* `subject` begins the sentence that `cause` continues.  It is empty for the key's own value. */
static void secrets_say(struct search *s, enum wk_unfilled kind, const char *subject,
                        const char *cause)
{
    const bool stops = secrets_stops(s, kind);
    char text[512];

    WK_ASSERT(kind != WK_FILLED);
    if (kind > s->worst)
        s->worst = kind;
    (void)snprintf(text, sizeof(text), "config: %s: %.150s%s%s " REMEDY " [%.100s]", s->key->name,
                   subject, *subject ? " " : "", cause, s->where);
    if (s->report)
        s->report(s->user, stops, text);
}

static void secrets_judge(struct search *s, const char *subject, wkim_slice secret)
{
    static const char *const causes[] = {
        [WK_UNFILLED_EMPTY] = "is empty: set a random secret",
        [WK_UNFILLED_SAMPLE] = "is a published sample value: set a random secret",
        [WK_UNFILLED_PLACEHOLDER] = "is an unfilled placeholder, and nothing expands it or removes "
                                    "its quotes: set the secret itself"
    };
    const enum wk_unfilled kind = wk_unfilled_of(secret);

    if (kind != WK_FILLED)
        secrets_say(s, kind, subject, causes[kind]);
}

/* The reader of the file reports one that is missing or empty.  A pipe can be read only once. */
static void secrets_judge_file(struct search *s, const char *subject, const char *path)
{
    struct wk_secret_file file;
    struct stat st;

    if (stat(path, &st) != 0 || !S_ISREG(st.st_mode))
        return;
    if (wk_secret_file_read(&file, path) && file.text.n)
        secrets_judge(s, subject, file.text);
    wk_secret_file_fini(&file);
}

static void secrets_judge_generated(struct search *s, const char *name)
{
    char path[PATH_MAX], subject[64];

    (void)snprintf(subject, sizeof(subject), "is not set, and the file <rootDir>/%s", name);
    if (wk_generated_path(s->c, name, path))
        secrets_judge_file(s, subject, path);
}

static void secrets_judge_account(struct search *s, const char *item)
{
    struct wk_config_account account;
    char subject[100];
    const int rc = wk_config_account_split(item, &account);

    WK_ASSERT(rc == 0);
    const char *password = item + account.name_n + 1;

    (void)snprintf(subject, sizeof(subject), "the password of \"%.*s\"",
                   account.name_n < 64 ? (int)account.name_n : 64, item);
    secrets_judge(s, subject, wk_slice(password, (size_t)(account.permission - 1 - password)));
}

/* An item is id:algorithm:file, and only the HS algorithms have a secret. */
static void secrets_judge_client_key(struct search *s, const char *item, size_t index)
{
    const char *algorithm = strchr(item, ':');
    const char *path = algorithm ? strchr(algorithm + 1, ':') : NULL;
    char subject[64];

    (void)snprintf(subject, sizeof(subject), "the secret in the file of item %zu", index);
    if (path && strncasecmp(algorithm + 1, "HS", 2) == 0)
        secrets_judge_file(s, subject, path + 1);
}

/* The password may be empty: some services take a key as the user's name. */
static void secrets_judge_url(struct search *s, const char *url)
{
    const char *host, *scheme_end = strstr(url, "://");

    (void)wk_config_url_host(url, &host);
    const char *colon = scheme_end ? strchr(scheme_end + 3, ':') : NULL;

    if (colon && colon + 2 < host)
        secrets_judge(s, "the password in the URL",
                      wk_slice(colon + 1, (size_t)(host - 2 - colon)));
    /* plugin.install has templates of its own there. */
    if (!scheme_end || s->key->kind != WK_CONFIG_URL)
        return;
    for (const char *at = strchr(url, '?'); at && (at = strchr(at, '=')); at += strcspn(at, "&")) {
        const wkim_slice value = wk_slice(at + 1, strcspn(at + 1, "&"));

        if (value.n)
            secrets_judge(s, "a value in the URL's query", value);
    }
}

/* A source that is empty counts unless another one of at least its rank has given the value. */
static void secrets_judge_sources(struct search *s, const struct wk_config_entry *e)
{
    const bool has_value = e->text && *e->text;
    const bool set_empty =
        !has_value && e->source != WKIM_SOURCE_DEFAULT && s->key->kind == WK_CONFIG_SECRET;
    const bool blank_counts =
        e->blank && (has_value ? e->blank_source > e->source : e->blank_source >= e->source);

    if (blank_counts)
        s->where = e->blank;
    else if (!set_empty)
        return;
    secrets_say(s, WK_UNFILLED_EMPTY, "",
                has_value ? "is empty here, so the value of another source applies: set the "
                            "secret, or remove this source"
                          : "is given but empty: set the secret, or remove it if you want none");
}

enum wk_unfilled wk_secrets_check(const wkim_config *c, int i, wkim_config_report_fn report,
                                  void *user)
{
    WK_ASSERT(i >= 0 && i < WK_CONFIG_KEYS);
    const struct wk_config_key *k = &wk_config_keys[i];
    const struct wk_config_entry *e = &c->entries[i];
    const char *value = e->text ? e->text : "";
    struct search s = { c, k, wk_config_where(c, i), report, user, WK_FILLED };

    for (size_t at = 0; at < e->n_items; at++) {
        if (secrets_key_is(k, "auth.users"))
            secrets_judge_account(&s, e->items[at]);
        else if (secrets_key_is(k, "clientJwt.keys"))
            secrets_judge_client_key(&s, e->items[at], at);
        else
            secrets_judge_url(&s, e->items[at]);
    }
    if (*value && k->kind == WK_CONFIG_SECRET)
        secrets_judge(&s, "", wk_str(value));
    else if (*value && k->kind != WK_CONFIG_LIST)
        secrets_judge_url(&s, value);
    else if (!*value && secrets_key_is(k, "auth.users"))
        secrets_judge_generated(&s, WK_ADMIN_PASSWORD_FILE);
    else if (!*value && secrets_key_is(k, "jwt.secret"))
        secrets_judge_generated(&s, WK_SIGNING_KEY_FILE);
    if (wk_config_holds_secret(i) && !wk_config_is_temporary(i))
        secrets_judge_sources(&s, e);
    return s.worst;
}
