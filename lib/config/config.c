#include "config/config.h"
#include "config/compat.h"
#include "config/secrets.h"
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <wkim/hook.h>
#include "base/error.h"
#include "base/mem.h"

#define Z WK_CONFIG_ZERO_OK
#define R WK_CONFIG_ZERO_REFUSED
#define I WK_CONFIG_INERT
#define Q WK_CONFIG_QUIET
#define C WK_CONFIG_CAPPED
#define E WK_CONFIG_EQUAL
#define D WK_CONFIG_EQUAL_DATA
#define O WK_CONFIG_OWN_RULE
#define L WK_CONFIG_LOCAL
#define X(name, kind, def, min, max, flags, extra, text)                                           \
    _Static_assert(__builtin_popcount((flags) & (E | D | O | L | I)) == 1,                         \
                   name " needs one mark that says whether all nodes need the same value");
#include "config/config.def"
#undef X
#define X(name, kind, def, min, max, flags, extra, text)                                           \
    {name, def, extra, text, min, max, WK_CONFIG_##kind, flags},
const struct wk_config_key wk_config_keys[WK_CONFIG_KEYS] = {
#include "config/config.def"
};
#undef X
#undef Z
#undef R
#undef I
#undef Q
#undef C
#undef E
#undef D
#undef O
#undef L

/* Names that older files use for the same thing. */
static const struct {
    const char *old;
    const char *name;
} aliases[] = {{"monitor.on", "manager.on"},
               {"monitor.addr", "manager.addr"},
               {"external.monitorAddr", "external.managerAddr"},
               {"cluster.nodes", "cluster.initNodes"},
               {"limit.connectRate", "limits.connectRate"},
               {"limit.connPerIp", "limits.maxConnectionsPerIp"},
               {"limit.sendPerSecond", "limits.sendPerSecond"}};

static const char *const kind_names[] = {"bool",   "int",   "size", "duration",  "text",
                                         "secret", "path",  "url",  "host:port", "address",
                                         "choice", "level", "list"};

int wk_config_find(const char *key, int *alias)
{
    if (alias)
        *alias = 0;
    for (size_t i = 0; i < sizeof(aliases) / sizeof(aliases[0]); i++) {
        if (strcasecmp(key, aliases[i].old) == 0) {
            if (alias)
                *alias = 1;
            key = aliases[i].name;
            break;
        }
    }
    for (int i = 0; i < WK_CONFIG_KEYS; i++)
        if (strcasecmp(key, wk_config_keys[i].name) == 0)
            return i;
    return -1;
}

#define KEY_BYTES_MAX 63 /* longer names are not compared for likeness */

size_t wk_config_distance(const char *a, const char *b)
{
    uint8_t d[KEY_BYTES_MAX + 1][KEY_BYTES_MAX + 1];
    size_t na = strlen(a), nb = strlen(b);

    if (na > KEY_BYTES_MAX || nb > KEY_BYTES_MAX)
        return KEY_BYTES_MAX;
    for (size_t j = 0; j <= nb; j++)
        d[0][j] = (uint8_t)j;
    for (size_t i = 1; i <= na; i++) {
        d[i][0] = (uint8_t)i;
        for (size_t j = 1; j <= nb; j++) {
            int ca = tolower((unsigned char)a[i - 1]), cb = tolower((unsigned char)b[j - 1]);
            int best = d[i - 1][j - 1] + (ca != cb);
            const bool is_swap = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];

            if (d[i - 1][j] + 1 < best)
                best = d[i - 1][j] + 1;
            if (d[i][j - 1] + 1 < best)
                best = d[i][j - 1] + 1;
            if (is_swap && d[i - 2][j - 2] + 1 < best)
                best = d[i - 2][j - 2] + 1;
            d[i][j] = (uint8_t)best;
        }
    }
    return d[na][nb];
}

const char *wk_config_nearest(const char *key)
{
    size_t best = strlen(key) / 4 + 2; /* more differences than this are another word */
    const char *name = NULL;

    for (int i = 0; i < WK_CONFIG_KEYS; i++) {
        const size_t n = strlen(key), other_n = strlen(wk_config_keys[i].name);
        const bool may_be_nearer = n < other_n + best && other_n < n + best;
        size_t d = may_be_nearer ? wk_config_distance(key, wk_config_keys[i].name) : best;

        if (d < best) {
            best = d;
            name = wk_config_keys[i].name;
        }
    }
    /* Unless it is a small typo, look for a key that is indented too far. */
    for (const char *dot = key; (!name || best > 2) && (dot = strchr(dot, '.')); dot++) {
        const int i = wk_config_find(dot + 1, NULL);

        if (i >= 0 && (!name || strchr(dot + 1, '.')))
            return wk_config_keys[i].name;
    }
    return name;
}

static void config_items_free(char **items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        wk_free(items[i]);
    wk_free(items);
}

static void config_entry_fini(struct wk_config_entry *e)
{
    config_items_free(e->items, e->n_items);
    wk_free(e->text);
    wk_free(e->where);
    wk_free(e->blank);
}

static int config_number_default(const struct wk_config_key *k, int64_t *num)
{
    char reason[200];

    return wk_config_value_parse(k, k->def, num, reason, sizeof(reason));
}

static const char *config_value(const wkim_config *c, int i)
{
    return c->entries[i].text ? c->entries[i].text : wk_config_keys[i].def;
}

static const char *config_value_of(const wkim_config *c, const char *key)
{
    int i = wk_config_find(key, NULL);

    WK_ASSERT(i >= 0);
    return config_value(c, i);
}

/* Sets the text of a key that has no value of its own. */
static int config_derive_value(wkim_config *c, const char *key, const char *value)
{
    struct wk_config_entry *e = &c->entries[wk_config_find(key, NULL)];
    char *text;

    if (e->text && *e->text && !e->derived)
        return WKIM_OK;
    text = wk_strdup_n(value, strlen(value));
    if (!text)
        return WKIM_ENOMEM;
    wk_free(e->text);
    e->text = text;
    e->derived = true;
    return WKIM_OK;
}

static int config_derive_path(wkim_config *c, const char *key, const char *dir, const char *tail)
{
    size_t n = strlen(dir) + strlen(tail) + 2;
    char *text = wk_malloc(n);
    int rc;

    if (!text)
        return WKIM_ENOMEM;
    (void)snprintf(text, n, "%s/%s", dir, tail);
    rc = config_derive_value(c, key, text);
    wk_free(text);
    return rc;
}

/* cluster.serverAddr defaults to the address of this node in cluster.initNodes; a missing port is
 * taken from cluster.addr. */
static int config_derive_server_addr(wkim_config *c)
{
    const struct wk_config_entry *nodes = &c->entries[wk_config_find("cluster.initNodes", NULL)];
    const char *port = strrchr(config_value_of(c, "cluster.addr"), ':');
    char text[320] = "";

    for (size_t i = 0; i < nodes->n_items; i++) {
        const char *at = strchr(nodes->items[i], '@');

        if (at && strtoll(nodes->items[i], NULL, 10) == wkim_config_int(c, "cluster.nodeId"))
            (void)snprintf(text, sizeof(text), "%s%s", at + 1,
                           strchr(at, ':') || !port ? "" : port);
    }
    return config_derive_value(c, "cluster.serverAddr", text);
}

static bool config_switch(const wkim_config *c, const char *name);
static int config_split_items(struct wk_config_entry *e, const char *text);

/* Gives a key that is not set the value of a preset, or with NULL its built-in default. */
static int config_preset_value(wkim_config *c, int i, const char *value)
{
    const struct wk_config_key *k = &wk_config_keys[i];
    struct wk_config_entry *e = &c->entries[i];
    struct wk_config_entry next = {
        .where = e->where, .source = e->source, .alias = e->alias, .zero = e->zero};
    char reason[200];

    if (value ? e->text && (!e->preset || strcmp(e->text, value) == 0) : !e->preset)
        return WKIM_OK;
    next.preset = value != NULL;
    if ((value && !(next.text = wk_strdup_n(value, strlen(value)))) ||
        (k->kind == WK_CONFIG_LIST &&
         config_split_items(&next, value ? value : k->def) != WKIM_OK)) {
        next.where = NULL;
        config_entry_fini(&next);
        return WKIM_ENOMEM;
    }
    (void)wk_config_value_parse(k, value ? value : k->def, &next.num, reason, sizeof(reason));
    e->where = NULL;
    config_entry_fini(e);
    *e = next;
    return WKIM_OK;
}

static int config_derive_presets(wkim_config *c)
{
    const char *values[WK_CONFIG_KEYS] = {0};
    int rc = WKIM_OK;

    for (const struct wk_compat_value *row = wk_compat_values; row->key; row++)
        if (config_switch(c, row->selector))
            values[wk_config_find(row->key, NULL)] = row->value;
    for (int i = 0; rc == WKIM_OK && i < WK_CONFIG_KEYS; i++)
        rc = config_preset_value(c, i, values[i]);
    return rc;
}

/* Defaults that depend on other keys are recomputed after each change. */
static int config_derive(wkim_config *c)
{
    const char *home = getenv("HOME");
    int rc;

    rc = config_derive_path(c, "rootDir", home && *home ? home : ".", "wukongim");
    if (rc == WKIM_OK)
        rc = config_derive_path(c, "dataDir", config_value_of(c, "rootDir"), "data");
    if (rc == WKIM_OK)
        rc = config_derive_path(c, "backup.dir", config_value_of(c, "rootDir"), "backups");
    if (rc == WKIM_OK)
        rc = config_derive_path(c, "plugin.socketPath", config_value_of(c, "rootDir"),
                                "run/wukongim.sock");
    if (rc == WKIM_OK)
        rc = config_derive_server_addr(c);
    return rc == WKIM_OK ? config_derive_presets(c) : rc;
}

int wkim_config_new(wkim_config **out)
{
    wkim_config *c;
    int rc = WKIM_OK;

    if (!out)
        return WKIM_EINVAL;
    *out = NULL;
    c = wk_calloc(1, sizeof(*c));
    if (!c)
        return WKIM_ENOMEM;
    for (int i = 0; rc == WKIM_OK && i < WK_CONFIG_KEYS; i++) {
        const struct wk_config_key *k = &wk_config_keys[i];

        rc = config_number_default(k, &c->entries[i].num);
        WK_ASSERT(rc == WKIM_OK);
        if (k->kind == WK_CONFIG_LIST)
            rc = config_split_items(&c->entries[i], k->def);
    }
    if (rc == WKIM_OK)
        rc = config_derive(c);
    if (rc != WKIM_OK) {
        wkim_config_free(c);
        return rc;
    }
    *out = c;
    return WKIM_OK;
}

void wkim_config_free(wkim_config *c)
{
    if (!c)
        return;
    for (int i = 0; i < WK_CONFIG_KEYS; i++)
        config_entry_fini(&c->entries[i]);
    wk_free(c);
}

static const char *config_source_name(int source)
{
    static const char *const names[] = {"default", "file", "environment", "flag"};

    return source >= 0 && source < 4 ? names[source] : "?";
}

const char *wk_config_where(const wkim_config *c, int i)
{
    return c->entries[i].where ? c->entries[i].where : config_source_name(c->entries[i].source);
}

bool wk_config_holds_secret(int i)
{
    WK_ASSERT(i >= 0 && i < WK_CONFIG_KEYS);
    return wk_config_keys[i].kind == WK_CONFIG_SECRET ||
           strcmp(wk_config_keys[i].name, "auth.users") == 0;
}

bool wk_config_is_temporary(int i)
{
    WK_ASSERT(i >= 0 && i < WK_CONFIG_KEYS);
    return strstr(wk_config_keys[i].name, "previous") ||
           strstr(wk_config_keys[i].name, "sessionToken");
}

int wk_config_note_blank(wkim_config *c, int i, int source, const char *where)
{
    struct wk_config_entry *e = &c->entries[i];

    WK_ASSERT(wk_config_holds_secret(i));
    if (source < e->blank_source)
        return WKIM_OK;
    char *copy = wk_strdup(where);

    if (!copy)
        return wk_refuse(WKIM_ENOMEM, "config: out of memory");
    wk_free(e->blank);
    e->blank = copy;
    e->blank_source = (uint8_t)source;
    return WKIM_OK;
}

/* A change is prepared here, with all its memory, before the entry is touched. */
struct change {
    struct wk_config_entry next;
    const struct wk_config_key *key;
};

static int config_change_fail(struct change *ch, int rc)
{
    config_entry_fini(&ch->next);
    memset(&ch->next, 0, sizeof(ch->next));
    return rc;
}

static int config_push_item(struct wk_config_entry *e, const char *p, size_t n)
{
    char **items = wk_realloc(e->items, (e->n_items + 1) * sizeof(*items));

    if (!items)
        return WKIM_ENOMEM;
    e->items = items;
    items[e->n_items] = wk_strdup_n(p, n);
    if (!items[e->n_items])
        return WKIM_ENOMEM;
    e->n_items++;
    return WKIM_OK;
}

/* Adds one item without the blanks around it; an empty item is left out. */
static int config_push_trimmed(struct wk_config_entry *e, const char *text)
{
    size_t n;

    while (isspace((unsigned char)*text))
        text++;
    for (n = strlen(text); n && isspace((unsigned char)text[n - 1]); n--)
        ;
    return n ? config_push_item(e, text, n) : WKIM_OK;
}

/* Items are separated by blanks and, outside brackets, by commas. */
static int config_split_items(struct wk_config_entry *e, const char *text)
{
    const char *p = text;

    for (;;) {
        const char *start;
        int depth = 0;

        while (*p && (isspace((unsigned char)*p) || *p == ','))
            p++;
        if (!*p)
            return WKIM_OK;
        for (start = p; *p && (depth > 0 || (!isspace((unsigned char)*p) && *p != ',')); p++) {
            if (*p == '[')
                depth++;
            else if (*p == ']' && depth > 0)
                depth--;
        }
        if (config_push_item(e, start, (size_t)(p - start)) != WKIM_OK)
            return WKIM_ENOMEM;
    }
}

static int config_join_items(struct wk_config_entry *e)
{
    size_t n = 1;
    char *at;

    for (size_t i = 0; i < e->n_items; i++)
        n += strlen(e->items[i]) + 1;
    e->text = at = wk_malloc(n);
    if (!at)
        return WKIM_ENOMEM;
    *at = '\0';
    for (size_t i = 0; i < e->n_items; i++) {
        size_t len = strlen(e->items[i]);

        if (i)
            *at++ = ' ';
        memcpy(at, e->items[i], len + 1);
        at += len;
    }
    return WKIM_OK;
}

static int config_check_items(const struct change *ch, size_t from, char *reason, size_t cap)
{
    int rc = WKIM_OK;

    for (size_t i = from; rc == WKIM_OK && i < ch->next.n_items; i++)
        rc = wk_config_item_parse(ch->key, ch->next.items[i], i, reason, cap);
    return rc;
}

/* Stores choices and booleans in one spelling, whatever case or synonym was given. */
static int config_canonical_text(struct change *ch, const char *text, size_t n)
{
    const struct wk_config_key *k = ch->key;

    if (k->kind == WK_CONFIG_BOOL && n)
        ch->next.text = ch->next.num ? wk_strdup_n("true", 4) : wk_strdup_n("false", 5);
    else
        ch->next.text = wk_strdup_n(text, n);
    if (!ch->next.text)
        return WKIM_ENOMEM;
    if (k->kind == WK_CONFIG_CHOICE)
        for (char *p = ch->next.text; *p; p++)
            *p = (char)tolower((unsigned char)*p);
    return WKIM_OK;
}

static bool config_numeric(const struct wk_config_key *k)
{
    return k->kind == WK_CONFIG_INT || k->kind == WK_CONFIG_SIZE || k->kind == WK_CONFIG_DURATION ||
           k->kind == WK_CONFIG_LEVEL;
}

/* gRPC clients spell host:port with the name of a resolver in front. */
static const char *config_skip_resolver(const struct wk_config_key *k, const char *text)
{
    static const char *const resolvers[] = {"dns:///", "passthrough:///"};

    for (size_t i = 0; i < sizeof(resolvers) / sizeof(resolvers[0]); i++) {
        const size_t n = strlen(resolvers[i]);

        if (strcmp(k->name, "webhook.grpcAddr") == 0 && !strncmp(text, resolvers[i], n) && text[n])
            return text + n;
    }
    return text;
}

static int config_change_scalar(struct change *ch, const char *text, char *reason, size_t cap)
{
    const struct wk_config_key *k = ch->key;
    size_t n = strlen(text);
    char *trimmed;
    int rc;

    while (n && isspace((unsigned char)text[n - 1]))
        n--;
    while (n && isspace((unsigned char)*text)) {
        text++;
        n--;
    }
    trimmed = wk_strdup_n(text, n);
    if (!trimmed)
        return WKIM_ENOMEM;
    rc = wk_config_value_parse(k, trimmed, &ch->next.num, reason, cap);
    wk_free(trimmed);
    if (rc != WKIM_OK)
        return rc;
    if (n == 0 ? !(k->flags & WK_CONFIG_ZERO_OK) || config_numeric(k)
               : config_numeric(k) && ch->next.num == 0 && !(k->flags & WK_CONFIG_ZERO_OK)) {
        ch->next.zero = true;
        return config_number_default(k, &ch->next.num);
    }
    return config_canonical_text(ch, text, n);
}

static int config_refuse(wkim_error *err, const struct wk_config_key *k, const char *reason,
                         const char *where)
{
    const char *sep = reason[0] == '[' ? "" : ": ";

    return wk_fail(err, WKIM_ECONFIG, "config: %s%s%s [%s]", k->name, sep, reason, where);
}

static int config_unknown(wkim_error *err, const char *key, const char *where)
{
    const char *near = wk_config_nearest(key);

    if (near)
        return wk_fail(err, WKIM_ENOTFOUND,
                       "config: unknown key \"%.64s\" at %s (did you mean \"%s\"?)", key, where,
                       near);
    return wk_fail(err, WKIM_ENOTFOUND, "config: unknown key \"%.64s\" at %s", key, where);
}

bool wk_config_outranked(const wkim_config *c, int i, int source, bool alias)
{
    const struct wk_config_entry *e = &c->entries[i];

    return e->source > source ||
           (alias && !e->alias && e->source == source && source != WKIM_SOURCE_DEFAULT);
}

/* Put ch->next in place of the entry unless a stronger source holds it. */
static int config_commit(wkim_config *c, int i, struct change *ch, int source, const char *where,
                         int alias, wkim_error *err)
{
    struct wk_config_entry *e = &c->entries[i];

    if (wk_config_outranked(c, i, source, alias))
        return config_change_fail(ch, WKIM_OK);
    if (where) {
        ch->next.where = wk_strdup_n(where, strlen(where));
        if (!ch->next.where)
            return config_change_fail(ch, wk_fail(err, WKIM_ENOMEM, "config: out of memory"));
    }
    ch->next.source = (uint8_t)source;
    ch->next.alias = alias != 0;
    struct wk_config_entry old = *e;
    *e = ch->next;
    if (config_derive(c) != WKIM_OK) {
        config_entry_fini(e);
        *e = old;
        return wk_fail(err, WKIM_ENOMEM, "config: out of memory");
    }
    e->blank = old.blank;
    e->blank_source = old.blank_source;
    old.blank = NULL;
    config_entry_fini(&old);
    return WKIM_OK;
}

static int config_change(wkim_config *c, const char *key, const char *text, bool add, int source,
                         const char *where, wkim_error *err)
{
    const char *shown = where ? where : config_source_name(source);
    struct change ch = {0};
    char reason[200] = "";
    int alias, i, rc = WKIM_OK;

    if (!c || !key || !text || source < WKIM_SOURCE_DEFAULT || source > WKIM_SOURCE_FLAG)
        return wk_fail(err, WKIM_EINVAL, "config: bad argument");
    i = wk_config_find(key, &alias);
    if (i < 0)
        return config_unknown(err, key, shown);
    ch.key = &wk_config_keys[i];
    if (add && ch.key->kind != WK_CONFIG_LIST)
        return config_refuse(err, ch.key, "is not a list, one value is expected", shown);
    /* A variable is blank when its own input is missing, so it never removes the file's secret. */
    if (source == WKIM_SOURCE_ENV && ch.key->kind == WK_CONFIG_SECRET &&
        !wk_config_is_temporary(i) && !text[strspn(text, WK_CONFIG_BLANKS)])
        return wk_config_note_blank(c, i, source, shown);
    if (ch.key->kind != WK_CONFIG_LIST) {
        rc = config_change_scalar(&ch, config_skip_resolver(ch.key, text), reason, sizeof(reason));
    } else {
        const struct wk_config_entry *e = &c->entries[i];
        bool same = e->source == source && e->alias == (alias != 0);
        size_t kept = add && same && e->text && !e->preset ? e->n_items : 0;

        for (size_t k = 0; rc == WKIM_OK && k < kept; k++)
            rc = config_push_item(&ch.next, e->items[k], strlen(e->items[k]));
        if (rc == WKIM_OK)
            rc = add ? config_push_trimmed(&ch.next, text) : config_split_items(&ch.next, text);
        if (rc == WKIM_OK)
            rc = config_check_items(&ch, kept, reason, sizeof(reason));
        if (rc == WKIM_OK)
            rc = config_join_items(&ch.next);
    }
    if (rc == WKIM_ECONFIG && wk_unfilled_is_quoted(wk_str(text)))
        (void)snprintf(reason + strlen(reason), sizeof(reason) - strlen(reason),
                       "; its quotes are part of the value");
    if (rc == WKIM_ECONFIG)
        return config_change_fail(&ch, config_refuse(err, ch.key, reason, shown));
    if (rc != WKIM_OK)
        return config_change_fail(&ch, wk_fail(err, rc, "config: out of memory"));
    return config_commit(c, i, &ch, source, where, alias, err);
}

int wkim_config_set(wkim_config *c, const char *key, const char *text, int source,
                    const char *where)
{
    return config_change(c, key, text, false, source, where, wk_error_last());
}

int wkim_config_add(wkim_config *c, const char *key, const char *item, int source,
                    const char *where)
{
    return config_change(c, key, item, true, source, where, wk_error_last());
}

/* Whatever tokenAuthOn says, a load test logs in without tokens (0), and JWT keys require them (1).
 * -1: the key has its own value. */
static int config_forced(const wkim_config *c, int i)
{
    if (strcmp(wk_config_keys[i].name, "tokenAuthOn") != 0)
        return -1;
    if (c->entries[wk_config_find("stress", NULL)].num)
        return 0;
    if (*wkim_config_get(c, "clientJwt.jwks"))
        return 1;
    return c->entries[wk_config_find("clientJwt.keys", NULL)].n_items ? 1 : -1;
}

const char *wkim_config_get(const wkim_config *c, const char *key)
{
    int i = c && key ? wk_config_find(key, NULL) : -1;

    if (i < 0)
        return NULL;
    const int forced = config_forced(c, i);
    return forced < 0 ? config_value(c, i) : forced ? "true" : "false";
}

static bool config_switch(const wkim_config *c, const char *name)
{
    const struct wk_config_entry *e = c ? &c->entries[wk_config_find("compat", NULL)] : NULL;

    return e && wk_compat_selects(e->items, e->n_items, name);
}

bool wk_compat(const wkim_config *c, enum wk_compat which)
{
    return config_switch(c, wk_compat_name(which));
}

bool wk_preset(const wkim_config *c, enum wk_preset which)
{
    return config_switch(c, wk_preset_name(which));
}

int64_t wkim_config_int(const wkim_config *c, const char *key)
{
    int i = c && key ? wk_config_find(key, NULL) : -1;

    if (i < 0 && key && strncasecmp(key, "compat.", 7) == 0)
        return config_switch(c, key + 7);
    const int forced = i < 0 ? 0 : config_forced(c, i);
    return forced < 0 ? c->entries[i].num : forced;
}

size_t wkim_config_list(const wkim_config *c, const char *key, size_t at, const char **item)
{
    int i = c && key ? wk_config_find(key, NULL) : -1;
    const struct wk_config_entry *e = i < 0 ? NULL : &c->entries[i];

    if (item)
        *item = e && at < e->n_items ? e->items[at] : NULL;
    return e ? e->n_items : 0;
}

int wkim_config_is_set(const wkim_config *c, const char *key)
{
    int i = c && key ? wk_config_find(key, NULL) : -1;

    return i >= 0 && c->entries[i].source != WKIM_SOURCE_DEFAULT && !c->entries[i].zero;
}

bool wk_config_is_chosen(const wkim_config *c, const char *key)
{
    return wkim_config_is_set(c, key) || c->entries[wk_config_find(key, NULL)].preset;
}

int wkim_config_key(size_t i, const char **key, const char **type, const char **def,
                    const char **text, int *effect)
{
    const struct wk_config_key *k = i < WK_CONFIG_KEYS ? &wk_config_keys[i] : NULL;

    if (!k)
        return 0;
    if (key)
        *key = k->name;
    if (type)
        *type = kind_names[k->kind];
    if (def)
        *def = k->def;
    if (text)
        *text = k->text;
    if (effect)
        *effect = (k->flags & WK_CONFIG_INERT) == 0;
    return 1;
}

static int config_entry_clone(struct wk_config_entry *out, const struct wk_config_entry *in)
{
    int rc = WKIM_OK;

    out->num = in->num;
    out->source = in->source;
    out->blank_source = in->blank_source;
    out->zero = in->zero;
    out->alias = in->alias;
    out->derived = in->derived;
    out->preset = in->preset;
    for (size_t i = 0; rc == WKIM_OK && i < in->n_items; i++)
        rc = config_push_item(out, in->items[i], strlen(in->items[i]));
    if (rc == WKIM_OK && in->text && !(out->text = wk_strdup_n(in->text, strlen(in->text))))
        rc = WKIM_ENOMEM;
    if (rc == WKIM_OK && in->where && !(out->where = wk_strdup_n(in->where, strlen(in->where))))
        rc = WKIM_ENOMEM;
    if (rc == WKIM_OK && in->blank && !(out->blank = wk_strdup(in->blank)))
        rc = WKIM_ENOMEM;
    return rc;
}

int wk_config_clone(wkim_config **out, const wkim_config *c)
{
    wkim_config *copy = wk_calloc(1, sizeof(*copy));
    int rc = copy ? WKIM_OK : WKIM_ENOMEM;

    *out = NULL;
    for (int i = 0; rc == WKIM_OK && i < WK_CONFIG_KEYS; i++)
        rc = config_entry_clone(&copy->entries[i], &c->entries[i]);
    if (rc != WKIM_OK) {
        wkim_config_free(copy);
        return rc;
    }
    *out = copy;
    return WKIM_OK;
}
