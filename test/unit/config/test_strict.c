/* No mistake in a key leaves a node running without it.  The cases are generated from the table of
 * keys, so a new key gets them too. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "config/config.h"
#include "config/load/load.h"
#include "config/protect.h"
#include "tmpdir.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define SECRET "9f3c1b7e5a0d4c68"
#define MODERATED "webhook.before_send: {enabled: true, http_addr: 'http://127.0.0.1:1'}\n"

static struct tmpdir folder;
static char file[600];

struct outcome {
    wkim_config *cfg;
    char errors[8192], others[8192];
};

static void collect(void *user, int level, const char *text)
{
    struct outcome *o = user;
    char *to = level > 0 ? o->errors : o->others;
    const size_t n = strlen(to);

    (void)snprintf(to + n, sizeof(o->errors) - n, "%s\n", text);
}

static void write_file(const char *text)
{
    FILE *f = fopen(file, "w");

    assert_non_null(f);
    assert_true(fputs(text, f) >= 0);
    assert_int_equal(fclose(f), 0);
}

/* Reads a file and at most one variable, and applies the rules.  It lasts until the next call. */
static const struct outcome *load(const char *text, const char *variable)
{
    static struct outcome o;
    struct wk_problems p = { .report = collect, .user = &o };
    char *environment[] = { (char *)variable, nullptr };

    wkim_config_free(o.cfg);
    o.errors[0] = o.others[0] = '\0';
    write_file(text);
    assert_int_equal(wkim_config_new(&o.cfg), WKIM_OK);
    wk_config_file(o.cfg, file, 0, &p);
    wk_config_env(o.cfg, environment, &p);
    wk_config_settle(o.cfg, &p);
    if (!p.errors)
        (void)wkim_config_check(o.cfg, collect, &o);
    return &o;
}

static void assert_refused(const char *text, const char *variable, const char *named)
{
    const struct outcome *o = load(text, variable);

    if (!strstr(o->errors, named))
        fail_msg("%s %s: no error names %s:\n%s%s", text, variable ? variable : "", named,
                 o->errors, o->others);
}

static void assert_starts(const char *text, const char *variable)
{
    const struct outcome *o = load(text, variable);

    if (*o->errors)
        fail_msg("%s %s: %s", text, variable ? variable : "", o->errors);
}

static void assert_line_refused(const char *name, const char *value)
{
    char text[256];

    (void)snprintf(text, sizeof(text), "%s: %s", name, value);
    assert_refused(text, nullptr, name);
}

static bool has_effect(int i)
{
    return !(wk_config_keys[i].flags & WK_CONFIG_INERT);
}

static bool protects(int i)
{
    return has_effect(i) &&
           (wk_protection_of(wk_config_keys[i].name) || wk_config_keys[i].kind == WK_CONFIG_SECRET);
}

enum slip { LEFT_OUT, DOUBLED, SWAPPED, WRONG, SNAKE_CASE, OUTDENTED, SLIPS };

static void misspell(const char *key, enum slip slip, char out[128])
{
    const char *dot = strrchr(key, '.');
    const size_t n = strlen(key);
    size_t at = 0;

    (void)snprintf(out, 128, "%s", slip == OUTDENTED && dot ? dot + 1 : key);
    if (slip == LEFT_OUT)
        out[n - 1] = '\0';
    if (slip == DOUBLED)
        (void)snprintf(out + n, 2, "%c", key[n - 1]);
    if (slip == SWAPPED)
        (void)snprintf(out + n - 2, 3, "%c%c", key[n - 1], key[n - 2]);
    if (slip == WRONG)
        out[0] = 'q';
    for (; slip == SNAKE_CASE && *key; key++)
        at += (size_t)sprintf(out + at, isupper((unsigned char)*key) ? "_%c" : "%c", tolower(*key));
}

static void every_misspelt_key_is_refused(void **state)
{
    char name[128];
    int cases = 0;

    (void)state;
    for (int i = 0; i < WK_CONFIG_KEYS; i++) {
        for (enum slip slip = 0; has_effect(i) && slip < SLIPS; slip++) {
            /* The other keys get one kind each, which keeps the test short. */
            if (!protects(i) && slip != (enum slip)(i % SLIPS))
                continue;
            misspell(wk_config_keys[i].name, slip, name);
            if (wk_config_find(name, nullptr) >= 0)
                continue;
            assert_line_refused(name, "1");
            cases++;
        }
    }
    assert_true(cases > 500);
}

static void every_misspelt_variable_of_a_protecting_key_is_refused(void **state)
{
    char name[128], variable[160];

    (void)state;
    for (int i = 0; i < WK_CONFIG_KEYS; i++) {
        if (!protects(i))
            continue;
        misspell(wk_config_keys[i].name, DOUBLED, name);
        for (char *at = name; *at; at++)
            *at = *at == '.' ? '_' : (char)toupper((unsigned char)*at);
        (void)snprintf(variable, sizeof(variable), "WK_%s=1", name);
        assert_refused("", variable, name);
    }
}

/* The ports are open so that the keys of their certificates have an effect. */
static void every_mistyped_protecting_key_is_refused(void **state)
{
    char text[256];

    (void)state;
    for (int i = 0; i < WK_CONFIG_KEYS; i++) {
        const struct wk_config_key *k = &wk_config_keys[i];
        const bool takes_any_word = k->kind == WK_CONFIG_TEXT || k->kind == WK_CONFIG_SECRET ||
                                    k->kind == WK_CONFIG_PATH || strcmp(k->extra, "text") == 0 ||
                                    strcmp(k->extra, "key") == 0; /* test_jwt.py loads those. */
        const char *values[] = { "{value: 1}", k->kind == WK_CONFIG_LIST ? "[[1]]" : "[1]",
                                 "'wrong word'" };

        for (size_t v = 0; protects(i) && v < COUNT(values) - takes_any_word; v++) {
            (void)snprintf(text, sizeof(text), "tlsAddr: tls://:1\nwssAddr: wss://:2\n%s: %s",
                           k->name, values[v]);
            assert_refused(text, nullptr, k->name);
        }
    }
}

static void assert_has_default(const struct outcome *o, const struct wk_config_key *k)
{
    assert_false(wkim_config_is_set(o->cfg, k->name));
    assert_string_equal(wkim_config_get(o->cfg, k->name), k->def);
}

/* The default is the documented meaning, but a switch, or a limit that it leaves off, has none. */
static void a_null_is_refused_or_gives_the_default(void **state)
{
    static const char *const nothing[] = { "", "null", "{}", "[]", "''" };
    char text[256];

    (void)state;
    for (int i = 0; i < WK_CONFIG_KEYS; i++) {
        const struct wk_config_key *k = &wk_config_keys[i];

        if (!protects(i))
            continue;
        if (k->kind == WK_CONFIG_BOOL || strcmp(k->def, "0") == 0) {
            for (size_t v = 0; v < COUNT(nothing); v++)
                assert_line_refused(k->name, nothing[v]);
            continue;
        }
        (void)snprintf(text, sizeof(text), "%s: null", k->name);
        const struct outcome *o = load(text, nullptr);

        if (!strstr(o->errors, k->name))
            assert_has_default(o, k);
    }
}

/* Each key of a protection that takes several keys.  The others need those that are marked. */
static const struct {
    const char *key, *value;
    bool is_needed;
} protected_node[] = {
    { "webhook.before_send.enabled", "true", true },
    { "webhook.before_send.http_addr", "http://127.0.0.1:1", true },
    { "datasource.addr", "http://127.0.0.1:1", true },
    { "datasource.membersOn", "true", true },
    { "datasource.channelInfoOn", "true", false },
    { "clientJwt.jwks", "https://127.0.0.1:1", false },
    { "clientJwt.audience", "chat", true },
    { "tlsAddr", "tls://:1", false },
    { "tlsConfig.certFile", "a", true },
    { "tlsConfig.keyFile", "a", true },
    { "wssAddr", "wss://:2", false },
    { "wssConfig.certFile", "a", true },
    { "wssConfig.keyFile", "a", true },
    { "cluster.tls.caFile", "a", true },
    { "cluster.tls.certFile", "a", true },
    { "cluster.tls.keyFile", "a", true },
    { "retention.on", "true", true },
    { "retention.maxAge", "90d", false },
    { "clients.startChats", "false", false },
    { "managerToken", SECRET, true },
    { "previousManagerToken", SECRET "0", false },
    { "webhook.secret", SECRET "1", true },
    { "webhook.previousSecret", SECRET "2", false },
};

/* Returns whether the dropped key is needed. */
static bool write_protected_node(const char *dropped, char *text)
{
    bool is_needed = false;

    *text = '\0';
    for (size_t row = 0; row < COUNT(protected_node); row++) {
        if (strcmp(protected_node[row].key, dropped) == 0)
            is_needed = protected_node[row].is_needed;
        else
            text += sprintf(text, "%s: '%s'\n", protected_node[row].key, protected_node[row].value);
    }
    return is_needed;
}

static void a_dropped_key_is_refused_or_gives_the_default(void **state)
{
    char text[2048];

    (void)state;
    for (int i = 0; i < WK_CONFIG_KEYS; i++) {
        const struct wk_config_key *k = &wk_config_keys[i];

        if (!protects(i))
            continue;
        if (write_protected_node(k->name, text)) {
            assert_refused(text, nullptr, k->name);
            continue;
        }
        const struct outcome *o = load(text, nullptr);

        assert_string_equal(o->errors, "");
        assert_has_default(o, k);
    }
}

/* Whoever adds a section must decide whether it belongs in protect.c. */
static void every_section_protects_or_is_known_not_to(void **state)
{
    static const char others[] =
        " proto message api event cmd external intranet manager demo push files logger log trace "
        "channel conversation messageRetry tag webhook outbound agent plugin cluster backup "
        "storage feed search streamCache ";
    char word[64];

    (void)state;
    for (int i = 0; i < WK_CONFIG_KEYS; i++) {
        const char *key = wk_config_keys[i].name;

        (void)snprintf(word, sizeof(word), " %.*s ", (int)strcspn(key, "."), key);
        if (has_effect(i) && !protects(i) && strchr(key, '.') && !strstr(others, word))
            fail_msg("does the section of %s protect something?", key);
    }
}

static void keys_as_other_programs_spell_them_are_refused(void **state)
{
    static const char *const cases[][2] = {
        { "webhook.before_send: {on: true}", "mean \"webhook.before_send.enabled\"" },
        { "webhook.beforeSend: {httpAddr: a}", "mean \"webhook.before_send.http_addr\"" },
        { "search.enabled: true", "mean \"search.on\"" },
        { "clientApi.startChats: false", "mean \"clients.startChats\"" },
        { "clientJwt: {audience: a, iss: b}", "mean \"clientJwt.issuer\"" },
        { "webhook.before-send: {url: a}", "moderation is off" },
        { "moderation.url: a", "moderation is off" },
        { "retention: {on: true, days: 30}", "retention.days" },
        { "limits.messagesPerMinute: 5", "limits.messagesPerMinute" },
        { "clients.strangers: false", "clients.strangers" },
        { "cluster.tls.enabled: true", "TLS is off" },
        { "webhook.before_send: http://a", "is a section" },
        { "clients: [{startChats: false}]", "is a section" },
        { "webhook.focusEvents: [msg.notfy]", "msg.notfy" },
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++)
        assert_refused(cases[i][0], nullptr, cases[i][1]);
    assert_refused("", "WK_WEBHOOK_BEFORE_SEND_URL=a", "moderation is off");
    assert_refused("", "WK_CLIENTS_START_CHATS=false", "mean WK_CLIENTS_STARTCHATS?");
}

static void keys_of_a_later_release_or_another_program_only_warn(void **state)
{
    static const char *const cases[] = {
        "translation: {on: true, addr: a, maxAge: 1d}",
        "storage.encryptionKeyFile: a",
        "search.mode: a",
        "clientApi.polls: true",
        "x-defaults: &a {tokenAuthOn: true}",
        "x: &a {demo: {on: true}}",
        "db.shardNumm: 1",
        MODERATED "webhook.before_send.retries: 2",
        "webhook.before_send: {enabled: false, retries: 2}",
        "retention: {on: true, maxAge: 90d, keepPinned: true}",
    };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        assert_starts(cases[i], nullptr);
        assert_non_null(strstr(load(cases[i], nullptr)->others, "unknown key"));
    }
    assert_starts("clients:\nlimits: {}\nretention: ''\nwebhook: []", nullptr);
    assert_starts("retention: {on: true, keepPinned: true}", "WK_RETENTION_MAXAGE=90d");
    assert_starts("clients.startChats:", "WK_CLIENTS_STARTCHATS=false");
    assert_starts("", "WK_CLIENTS_SERVICE_HOST=10.0.0.1");
    assert_starts("", "WK_NODE=a");
}

static void a_file_that_was_not_read_whole_gets_no_advice(void **state)
{
    static const char *const cases[] = { "mode: test", "search:\n\ton: true", "tokenAuthOn: maybe",
                                         "tokenAuthOm: true" };

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct outcome o = { .cfg = nullptr };

        write_file(cases[i]);
        assert_int_equal(wkim_config_new(&o.cfg), WKIM_OK);
        assert_int_equal(wkim_config_set(o.cfg, "rootDir", folder.path, WKIM_SOURCE_FLAG, "test"),
                         WKIM_OK);
        assert_int_equal(wkim_config_load(o.cfg, file, WKIM_LOAD_FOR_SERVER, collect, &o),
                         i == 0 ? WKIM_OK : WKIM_ECONFIG);
        assert_int_equal(strstr(o.others, "upgrade:") != nullptr, i == 0);
        wkim_config_free(o.cfg);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_misspelt_key_is_refused),
        cmocka_unit_test(every_misspelt_variable_of_a_protecting_key_is_refused),
        cmocka_unit_test(every_mistyped_protecting_key_is_refused),
        cmocka_unit_test(a_null_is_refused_or_gives_the_default),
        cmocka_unit_test(a_dropped_key_is_refused_or_gives_the_default),
        cmocka_unit_test(every_section_protects_or_is_known_not_to),
        cmocka_unit_test(keys_as_other_programs_spell_them_are_refused),
        cmocka_unit_test(keys_of_a_later_release_or_another_program_only_warn),
        cmocka_unit_test(a_file_that_was_not_read_whole_gets_no_advice),
    };

    tmpdir_new(&folder);
    (void)tmpdir_path(&folder, file, sizeof(file), "wk.yaml");
    const int failed = cmocka_run_group_tests(tests, nullptr, nullptr);

    tmpdir_remove(&folder);
    return failed;
}
