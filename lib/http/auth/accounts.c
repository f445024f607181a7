#include "http/auth/accounts.h"

#include "base/mem.h"
#include "http/auth/jwt.h"
#include "http/auth/password.h"
#include "http/text.h"

#include <wkim/error.h>

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define SECRET_BYTES 32u

struct account {
    char *name, *password, *permissions; /* owned */
};

struct wk_accounts {
    struct account *users;
    size_t n, cap;
    char *secret, *issuer;
    const char *nobody; /* what passwords of unknown names are compared with; of users, or fixed */
    int64_t expire_s;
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

    a->users = wk_calloc(n + 1, sizeof(*a->users));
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

/* The secret of an earlier start.  WKIM_ENOTFOUND: there is none, or only a part. */
static int account_read_secret(const char *path, char **out)
{
    char text[2 * SECRET_BYTES + 1] = "";
    FILE *f = fopen(path, "re");

    if (!f)
        return errno == ENOENT || errno == ENOTDIR ? WKIM_ENOTFOUND : WKIM_EIO;
    const bool whole = fread(text, 2 * SECRET_BYTES, 1, f) == 1, failed = ferror(f);
    fclose(f);
    if (!whole)
        return failed ? WKIM_EIO : WKIM_ENOTFOUND;
    *out = wk_strdup(text);
    return *out ? WKIM_OK : WKIM_ENOMEM;
}

static void account_write_secret(const char *path, const char *text)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    size_t n = strlen(text);

    if (fd < 0)
        return;
    /* A file that was not written completely is removed, so that its part is never taken for a
     * secret. */
    if (fchmod(fd, 0600) != 0 || write(fd, text, n) != (ssize_t)n || fsync(fd) != 0)
        (void)unlink(path);
    close(fd);
}

static char *account_make_secret(void)
{
    uint8_t bytes[SECRET_BYTES];
    char *text = wk_malloc(2 * SECRET_BYTES + 1);

    if (!text || getrandom(bytes, sizeof(bytes), 0) != (ssize_t)sizeof(bytes)) {
        wk_free(text);
        return NULL;
    }
    for (size_t i = 0; i < SECRET_BYTES; i++)
        snprintf(text + 2 * i, 3, "%02x", bytes[i]);
    return text;
}

/* That of a file in rootDir, which is made when there is none. */
static int account_find_secret(const wkim_config *cfg, const char *file, char **out)
{
    const char *root = wkim_config_get(cfg, "rootDir");
    char path[4096];
    const bool kept =
        root && *root && (size_t)snprintf(path, sizeof(path), "%s/%s", root, file) < sizeof(path);
    const int rc = kept ? account_read_secret(path, out) : WKIM_ENOTFOUND;

    if (rc != WKIM_ENOTFOUND)
        return rc;
    *out = account_make_secret();
    if (*out && kept)
        account_write_secret(path, *out);
    return *out ? WKIM_OK : WKIM_ENOMEM;
}

/* So that the console can be opened with nothing configured. */
static int account_add_default(struct wk_accounts *a, const wkim_config *cfg)
{
    struct account *u = &a->users[0];

    a->n = a->cap = 1;
    u->name = wk_strdup("admin");
    u->permissions = wk_strdup("node:r");
    return u->name && u->permissions
               ? account_find_secret(cfg, WK_ADMIN_PASSWORD_FILE, &u->password)
               : WKIM_ENOMEM;
}

int wk_accounts_new(struct wk_accounts **out, const wkim_config *cfg)
{
    struct wk_accounts *a = wk_calloc(1, sizeof(*a));
    const char *issuer = wkim_config_get(cfg, "jwt.issuer");
    const char *secret = wkim_config_get(cfg, "jwt.secret");

    if (!a)
        return WKIM_ENOMEM;
    int rc = WKIM_OK;
    if (secret && *secret)
        a->secret = wk_strdup(secret);
    else
        rc = account_find_secret(cfg, "jwt.secret", &a->secret);
    a->issuer = wk_strdup(issuer ? issuer : "");
    a->expire_s = wkim_config_int(cfg, "jwt.expire") / 1000;
    if (rc == WKIM_OK)
        rc = a->secret && a->issuer ? account_read_accounts(a, cfg) : WKIM_ENOMEM;
    if (rc == WKIM_OK && a->cap == 0)
        rc = account_add_default(a, cfg);
    if (rc != WKIM_OK) {
        wk_accounts_free(a);
        return rc;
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
    wk_free(a->users);
    wk_free(a->secret);
    wk_free(a->issuer);
    wk_free(a);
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

char *wk_accounts_token(const struct wk_accounts *a, wkim_slice name, int64_t now_s,
                        int64_t *expires_s)
{
    struct wk_jwt_claims c = {.issued_s = now_s, .expires_s = now_s + a->expire_s};

    if (name.n == 0 || name.n > WK_JWT_NAME_MAX || strlen(a->issuer) > WK_JWT_NAME_MAX)
        return NULL;
    memcpy(c.username, name.p, name.n);
    memcpy(c.issuer, a->issuer, strlen(a->issuer));
    *expires_s = c.expires_s;
    return wk_jwt_make(&c, wk_text_slice(a->secret));
}

const char *wk_accounts_of_token(const struct wk_accounts *a, wkim_slice token, int64_t now_s)
{
    struct wk_jwt_claims c;

    if (!wk_jwt_read(token, wk_text_slice(a->secret), now_s, &c))
        return NULL;
    const struct account *u = account_find(a, wk_text_slice(c.username));

    return u ? u->name : NULL;
}
