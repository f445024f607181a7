#include "http/auth/accounts.h"

#include "base/error.h"
#include "base/folder.h"
#include "base/mem.h"
#include "base/secret.h"
#include "config/generated.h"
#include "crypto/crypto.h"
#include "http/auth/jwt.h"
#include "http/auth/password.h"
#include "http/text.h"

#include <wkim/error.h>

#include <endian.h>
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>

#define SECRET_BYTES (WK_CREDENTIAL_CHARS / 2)
#define SIGNING_KEY_BYTES_MIN 16
#define GUEST "guest"
#define GUEST_GRANTS "overview:r,node:r,slot:r,metrics:r"
/* The guest's name in tokens.  No name in auth.users has a colon, so a token that anybody can get
 * never opens a configured account that is also called guest. */
#define GUEST_CLAIM "builtin:guest"

struct account {
    char *name, *password, *permissions; /* owned */
};

struct wk_accounts {
    struct account *users;
    size_t n, cap;
    char *secret, *previous_secret, *issuer;
    const char *nobody; /* what passwords of unknown names are compared with; of users, or fixed */
    int64_t expire_s;
    const char *generated[WK_CREDENTIALS]; /* borrowed; NULL: it is configured */
    char *too_long[WK_CREDENTIALS];        /* to share, so `generated` is its digest; or NULL */
    struct wk_keyring *keyring;            /* borrowed; may be NULL */
};

/* name:password:permission, the permission `*` or `[resource:actions,...]`. */
static int account_read(struct account *a, const char *text)
{
    wkim_slice name, password, rest, grants, behind;

    if (!wk_text_split(wk_text_slice(text), ':', &name, &rest) ||
        !wk_text_split(rest, ':', &password, &grants))
        return WKIM_ECONFIG;
    a->name = wk_strdup_n((const char *)name.p, name.n);
    a->password = wk_strdup_n((const char *)password.p, password.n);
    if (grants.n && grants.p[0] == '[') {
        grants.p++;
        grants.n--;
        wk_text_split(grants, ']', &grants, &behind);
        a->permissions = wk_strdup_n((const char *)grants.p, grants.n);
    } else {
        a->permissions = wk_strdup(wk_text_equal(grants, "*") ? "*:*" : "");
    }
    return a->name && a->password && a->permissions ? WKIM_OK : WKIM_ENOMEM;
}

static int account_read_accounts(struct wk_accounts *a, const wkim_config *cfg)
{
    size_t n = wkim_config_list(cfg, "auth.users", 0, NULL);

    a->users = wk_calloc(n + 2, sizeof(*a->users));
    if (!a->users)
        return WKIM_ENOMEM;
    a->cap = n;
    for (size_t i = 0; i < n; i++) {
        const char *item = NULL;

        (void)wkim_config_list(cfg, "auth.users", i, &item);
        int rc = item ? account_read(&a->users[a->n], item) : WKIM_ECONFIG;

        if (rc == WKIM_OK)
            a->n++;
        else if (rc == WKIM_ENOMEM)
            return rc;
    }
    return WKIM_OK;
}

static const char *account_secret_problem(enum wk_credential kind, wkim_slice text)
{
    if (kind == WK_CREDENTIAL_PASSWORD)
        return wk_secret_line_problem(text);
    const char *problem = wk_secret_text_problem(text);

    return !problem && text.n < SIGNING_KEY_BYTES_MIN ? "has fewer than 16 bytes" : problem;
}

static char *account_hex(const uint8_t bytes[SECRET_BYTES])
{
    char *text = wk_malloc(2 * SECRET_BYTES + 1);

    for (size_t i = 0; text && i < SECRET_BYTES; i++)
        snprintf(text + 2 * i, 3, "%02x", bytes[i]);
    return text;
}

/* *out is what the nodes share, and make tokens with: the secret, or the digest of one that is too
 * long for the keyring.  WKIM_ENOTFOUND: there is no file or no byte. */
static int account_read_secret(struct wk_accounts *a, const char *path, enum wk_credential kind,
                               char **out)
{
    struct wk_secret_file file;
    const int error = wk_secret_file_read(&file, path) ? 0 : errno;

    if (!file.raw.n) {
        wk_secret_file_fini(&file);
        return !error || error == ENOENT || error == ENOTDIR
                   ? WKIM_ENOTFOUND
                   : wk_refuse(WKIM_EIO, "cannot read %.150s: %s", path, strerror(error));
    }
    const char *problem = account_secret_problem(kind, file.text);
    int rc = WKIM_OK;

    if (problem) {
        rc = wk_refuse(WKIM_ECONFIG, "%.120s %s; delete it to have one generated", path, problem);
    } else if (!(*out = wk_strdup_n(file.text.p, file.text.n))) {
        rc = WKIM_ENOMEM;
    } else if (file.text.n > WK_CREDENTIAL_CHARS) {
        uint8_t digest[SECRET_BYTES];

        wk_hmac_sha256(digest, file.text, (wkim_slice[]){wk_str("shared credential")}, 1);
        a->too_long[kind] = *out;
        *out = account_hex(digest);
        rc = *out ? WKIM_OK : WKIM_ENOMEM;
    }
    wk_secret_file_fini(&file);
    return rc;
}

static bool account_path(const wkim_config *cfg, enum wk_credential kind, char path[PATH_MAX])
{
    return wk_generated_path(
        cfg, kind == WK_CREDENTIAL_PASSWORD ? WK_ADMIN_PASSWORD_FILE : WK_SIGNING_KEY_FILE, path);
}

int wk_accounts_file_exists(const wkim_config *cfg, enum wk_credential kind)
{
    char path[PATH_MAX];

    return account_path(cfg, kind, path) && wk_folder_has(path) != 0;
}

void wk_accounts_file_write(const wkim_config *cfg, enum wk_credential kind, const char *text)
{
    char path[PATH_MAX];

    /* The text comes from another node.  One that the next start would refuse is not kept. */
    if (!account_secret_problem(kind, wk_secret_trim(wk_str(text))) &&
        account_path(cfg, kind, path))
        (void)wk_generated_write(path, text);
}

/* That of a file in rootDir, which is made when there is none. */
static int account_find_secret(struct wk_accounts *a, const wkim_config *cfg,
                               enum wk_credential kind, char **out)
{
    char path[PATH_MAX], text[WK_GENERATED_CHARS + 1];
    const bool kept = account_path(cfg, kind, path);
    const int rc = kept ? account_read_secret(a, path, kind, out) : WKIM_ENOTFOUND;

    if (rc != WKIM_ENOTFOUND)
        return rc;
    *out = wk_generated_make(text) ? wk_strdup(text) : NULL;
    if (*out && kept)
        (void)wk_generated_write(path, *out);
    return *out ? WKIM_OK : WKIM_ENOMEM;
}

int wk_accounts_file_check(const wkim_config *cfg, enum wk_credential kind)
{
    const bool configured = kind == WK_CREDENTIAL_PASSWORD
                                ? wkim_config_list(cfg, "auth.users", 0, NULL) != 0
                                : *wkim_config_get(cfg, "jwt.secret") != '\0';
    struct wk_accounts scratch = {0};
    char path[PATH_MAX], *secret = NULL;
    struct stat st;

    /* A pipe can be read only once, which is left to the start. */
    if (configured || !account_path(cfg, kind, path) ||
        (stat(path, &st) == 0 && S_ISFIFO(st.st_mode)))
        return WKIM_OK;
    const int rc = account_read_secret(&scratch, path, kind, &secret);

    wk_free(scratch.too_long[kind]);
    wk_free(secret);
    if (rc == WKIM_ENOMEM)
        return wk_refuse(rc, "out of memory");
    return rc == WKIM_ENOTFOUND ? WKIM_OK : rc;
}

/* So that the console can be opened with nothing configured. */
static int account_add_default(struct wk_accounts *a, const wkim_config *cfg)
{
    struct account *u = &a->users[0];

    a->n = a->cap = 2;
    u->name = wk_strdup("admin");
    u->permissions = wk_strdup("*:*");
    int rc = u->name && u->permissions
                 ? account_read(&a->users[1], GUEST ":" GUEST ":[" GUEST_GRANTS "]")
                 : WKIM_ENOMEM;
    if (rc == WKIM_OK)
        rc = account_find_secret(a, cfg, WK_CREDENTIAL_PASSWORD, &u->password);
    a->generated[WK_CREDENTIAL_PASSWORD] = u->password;
    return rc;
}

int wk_accounts_new(struct wk_accounts **out, const wkim_config *cfg)
{
    struct wk_accounts *a = wk_calloc(1, sizeof(*a));
    const char *issuer = wkim_config_get(cfg, "jwt.issuer");
    const char *secret = wkim_config_get(cfg, "jwt.secret");

    if (!a)
        return wk_refuse(WKIM_ENOMEM, "out of memory");
    int rc = WKIM_OK;
    if (secret && *secret) {
        a->secret = wk_strdup(secret);
    } else {
        rc = account_find_secret(a, cfg, WK_CREDENTIAL_SIGNING_KEY, &a->secret);
        a->generated[WK_CREDENTIAL_SIGNING_KEY] = a->secret;
    }
    a->previous_secret = wk_strdup(wkim_config_get(cfg, "jwt.previousSecret"));
    a->issuer = wk_strdup(issuer ? issuer : "");
    a->expire_s = wkim_config_int(cfg, "jwt.expire") / 1000;
    if (rc == WKIM_OK)
        rc = a->secret && a->previous_secret && a->issuer ? account_read_accounts(a, cfg)
                                                          : WKIM_ENOMEM;
    if (rc == WKIM_OK && a->cap == 0)
        rc = account_add_default(a, cfg);
    if (rc != WKIM_OK) {
        wk_accounts_free(a);
        return rc == WKIM_ENOMEM ? wk_refuse(rc, "out of memory") : rc;
    }
    a->nobody = "no such account";
    for (size_t i = 0; i < a->n; i++) {
        if (wk_password_hashed(a->users[i].password))
            a->nobody = a->users[i].password;
    }
    *out = a;
    return WKIM_OK;
}

void wk_accounts_free(struct wk_accounts *a)
{
    if (!a)
        return;
    for (size_t i = 0; i < a->cap; i++) {
        wk_free(a->users[i].name);
        wk_free(a->users[i].password);
        wk_free(a->users[i].permissions);
    }
    for (int kind = 0; kind < WK_CREDENTIALS; kind++)
        wk_free(a->too_long[kind]);
    wk_free(a->users);
    wk_free(a->secret);
    wk_free(a->previous_secret);
    wk_free(a->issuer);
    wk_free(a);
}

void wk_accounts_share(struct wk_accounts *a, struct wk_keyring *keyring)
{
    if (!a || !keyring)
        return;
    a->keyring = keyring;
    pthread_mutex_lock(&keyring->lock);
    memset(&keyring->own, 0, sizeof(keyring->own));
    for (int kind = 0; kind < WK_CREDENTIALS; kind++)
        if (a->generated[kind])
            memcpy(keyring->own.text[kind], a->generated[kind], strlen(a->generated[kind]));
    pthread_mutex_unlock(&keyring->lock);
}

/* Copies the next credential of another node that differs from this node's; *at starts at 0.
 * A node that has its own configured accepts no other. */
static bool account_next_shared(const struct wk_accounts *a, enum wk_credential kind, size_t *at,
                                char out[WK_CREDENTIAL_CHARS + 1])
{
    bool found = false;

    if (!a->keyring || !a->generated[kind])
        return false;
    pthread_mutex_lock(&a->keyring->lock);
    while (!found && *at < a->keyring->n_others) {
        memcpy(out, a->keyring->others[(*at)++].text[kind], WK_CREDENTIAL_CHARS + 1);
        found = *out && strcmp(out, a->generated[kind]) != 0;
    }
    pthread_mutex_unlock(&a->keyring->lock);
    return found;
}

int wk_accounts_is_guest(const struct wk_accounts *a, wkim_slice name)
{
    return a->generated[WK_CREDENTIAL_PASSWORD] && wk_text_equal(name, GUEST);
}

static const struct account *account_find(const struct wk_accounts *a, wkim_slice name)
{
    for (size_t i = 0; i < a->n; i++) {
        if (wk_text_equal(name, a->users[i].name))
            return &a->users[i];
    }
    return NULL;
}

int wk_accounts_know(const struct wk_accounts *a, wkim_slice name, wkim_slice password)
{
    const struct account *u = account_find(a, name);
    /* The check takes as long for an unknown name as for a known one. */
    int right = wk_password_is(u ? u->password : a->nobody, password);
    char other[WK_CREDENTIAL_CHARS + 1];

    if (a->too_long[WK_CREDENTIAL_PASSWORD])
        right |= wk_password_is(a->too_long[WK_CREDENTIAL_PASSWORD], password) && u == &a->users[0];
    for (size_t at = 0; account_next_shared(a, WK_CREDENTIAL_PASSWORD, &at, other);)
        right |= wk_password_is(other, password) && u == &a->users[0];
    return u && right;
}

const char *wk_accounts_permissions(const struct wk_accounts *a, wkim_slice name)
{
    const struct account *u = account_find(a, name);

    return u ? u->permissions : NULL;
}

int wk_accounts_allow(const struct wk_accounts *a, wkim_slice name, const char *resource,
                      char action)
{
    wkim_slice left = wk_text_slice(wk_accounts_permissions(a, name));

    while (left.n) {
        wkim_slice grant = left, rest = {NULL, 0}, what, actions;

        wk_text_split(left, ',', &grant, &rest);
        left = rest;
        if (!wk_text_split(wk_text_trim(grant), ':', &what, &actions) ||
            !(wk_text_equal(what, "*") || wk_text_equal(what, resource)))
            continue;
        if (memchr(actions.p, action, actions.n) || memchr(actions.p, '*', actions.n))
            return 1;
    }
    return 0;
}

static uint64_t account_mac(const char *key, uint64_t salt, wkim_slice text)
{
    uint64_t mac[4];

    salt = htobe64(salt);
    wk_hmac_sha256((uint8_t *)mac, wk_str(key), (wkim_slice[]){wk_slice(&salt, 8), text}, 2);
    return be64toh(mac[0]);
}

/* Whether the password with which a token was made is still in use. */
static bool account_has_password_of(const struct wk_accounts *a, const struct account *u,
                                    const struct wk_jwt_claims *c, const char *key)
{
    bool same = !c->login[0] || account_mac(key, c->login[0], wk_str(u->password)) == c->login[1];
    char other[WK_CREDENTIAL_CHARS + 1];

    for (size_t at = 0; !same && account_next_shared(a, WK_CREDENTIAL_PASSWORD, &at, other);)
        same = account_mac(key, c->login[0], wk_str(other)) == c->login[1];
    return same;
}

void wk_accounts_demo_token(const struct wk_accounts *a, wkim_slice uid, char *out)
{
    uint8_t mac[32];

    wk_hmac_sha256(mac, wk_str(a->secret), (wkim_slice[]){wk_str("demo sign-in: "), uid}, 2);
    for (size_t i = 0; i < WK_DEMO_TOKEN_BYTES / 2; i++)
        (void)snprintf(out + 2 * i, 3, "%02x", mac[i]);
}

char *wk_accounts_token(const struct wk_accounts *a, wkim_slice name, int64_t now_s,
                        int64_t *expires_s)
{
    struct wk_jwt_claims c = {.issued_s = now_s, .expires_s = now_s + a->expire_s};
    const struct account *u = account_find(a, name);

    if (getrandom(c.login, sizeof(*c.login), 0) != (ssize_t)sizeof(*c.login))
        return NULL;
    c.login[1] = account_mac(a->secret, c.login[0], wk_str(u ? u->password : ""));
    if (wk_accounts_is_guest(a, name))
        name = wk_text_slice(GUEST_CLAIM);
    if (name.n == 0 || name.n > WK_JWT_NAME_MAX || strlen(a->issuer) > WK_JWT_NAME_MAX)
        return NULL;
    memcpy(c.username, name.p, name.n);
    memcpy(c.issuer, a->issuer, strlen(a->issuer));
    *expires_s = c.expires_s;
    return wk_jwt_make(&c, wk_text_slice(a->secret));
}

const char *wk_accounts_login(const struct wk_accounts *a, wkim_slice token, int64_t now_s,
                              struct wk_login *out)
{
    const char *own[] = {a->secret, a->previous_secret, a->too_long[WK_CREDENTIAL_SIGNING_KEY]};
    const char *key = NULL;
    struct wk_jwt_claims c;
    char other[WK_CREDENTIAL_CHARS + 1];

    for (size_t i = 0; !key && i < sizeof(own) / sizeof(*own); i++)
        key = own[i] && *own[i] && wk_jwt_read(token, wk_str(own[i]), now_s, &c) ? own[i] : NULL;
    for (size_t at = 0; !key && account_next_shared(a, WK_CREDENTIAL_SIGNING_KEY, &at, other);)
        key = wk_jwt_read(token, wk_text_slice(other), now_s, &c) ? other : NULL;
    if (!key)
        return NULL;
    if (strcmp(c.username, GUEST_CLAIM) == 0)
        return a->generated[WK_CREDENTIAL_PASSWORD] ? GUEST : NULL;
    const struct account *u = account_find(a, wk_text_slice(c.username));

    if (!u || !account_has_password_of(a, u, &c, key))
        return NULL;
    *out = (struct wk_login){account_mac("account", 0, wk_str(u->name)),
                             c.login[0] ? c.login[0] : (uint64_t)c.expires_s,
                             (uint64_t)c.expires_s};
    return a->keyring && wk_keyring_has_ended(a->keyring, *out) ? NULL : u->name;
}

const char *wk_accounts_of_token(const struct wk_accounts *a, wkim_slice token, int64_t now_s)
{
    return wk_accounts_login(a, token, now_s, &(struct wk_login){0});
}
