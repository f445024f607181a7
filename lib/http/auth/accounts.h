/* The accounts of the console (auth.users), what they may do, and the key of their tokens. */
#ifndef WK_HTTP_AUTH_ACCOUNTS_H
#define WK_HTTP_AUTH_ACCOUNTS_H

#include <wkim/config.h>
#include <wkim/types.h>

#include "config/secrets.h"
#include "http/auth/keyring.h"

struct wk_accounts;

/* Without auth.users there are two accounts: guest, who sees what /metrics shows anyway, and admin,
 * who may do everything.  Admin's password is kept in WK_ADMIN_PASSWORD_FILE of rootDir. */

/* Reads auth.users and the jwt.* keys.  Without jwt.secret the secret is taken from
 * <rootDir>/jwt.secret, which is made (0600) when there is none; where that cannot be written the
 * secret lasts until the process ends.  WKIM_OK, WKIM_ENOMEM; WKIM_EIO: such a file is there
 * and cannot be read; WKIM_ECONFIG: its content is unusable.  wkim_last_error has the cause. */
int wk_accounts_new(struct wk_accounts **out, const wkim_config *cfg);
void wk_accounts_free(struct wk_accounts *a); /* NULL allowed */

/* Puts the generated credentials into the keyring, and accepts those of the other nodes in it.
 * Call before other threads use `a`.  Does nothing if either is NULL. */
void wk_accounts_share(struct wk_accounts *a, struct wk_keyring *keyring);
/* The file of a generated credential in rootDir. */
int wk_accounts_file_exists(const wkim_config *cfg, enum wk_credential kind);
void wk_accounts_file_write(const wkim_config *cfg, enum wk_credential kind, const char *text);
/* Fails as wk_accounts_new would for that file, but creates and changes nothing. */
int wk_accounts_file_check(const wkim_config *cfg, enum wk_credential kind);
/* 1: the name is that of the built-in guest, whose password is public. */
int wk_accounts_is_guest(const struct wk_accounts *a, wkim_slice name);

/* 1: the password is that of the account.  Any thread; with hashed passwords it takes long. */
int wk_accounts_know(const struct wk_accounts *a, wkim_slice name, wkim_slice password);
/* "*:*" or the grants as written; borrowed.  NULL: no such account. */
const char *wk_accounts_permissions(const struct wk_accounts *a, wkim_slice name);
/* The account may do `action` ('r' or 'w') with the resource. */
int wk_accounts_allow(const struct wk_accounts *a, wkim_slice name, const char *resource,
                      char action);
/* Owned text (wk_free) or NULL; *expires_s is Unix time. */
char *wk_accounts_token(const struct wk_accounts *a, wkim_slice name, int64_t now_s,
                        int64_t *expires_s);
/* A client's token for demo.openSignIn.  It follows from the uid and the key of the console's
 * tokens, so it is secret, and a second sign-in does not end the first. */
#define WK_DEMO_TOKEN_BYTES 33 /* with the NUL */
void wk_accounts_demo_token(const struct wk_accounts *a, wkim_slice uid, char *out);
/* The known account that a valid token names, borrowed; NULL otherwise. */
const char *wk_accounts_of_token(const struct wk_accounts *a, wkim_slice token, int64_t now_s);
/* The same, and its login.  The built-in guest has none, and leaves *out as it is. */
const char *wk_accounts_login(const struct wk_accounts *a, wkim_slice token, int64_t now_s,
                              struct wk_login *out);

#endif
