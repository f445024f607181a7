/* Finds secrets that were left unfilled.  Everything that accepts a configuration asks here. */
#ifndef WK_CONFIG_SECRETS_H
#define WK_CONFIG_SECRETS_H
#include <stdbool.h>
#include <wkim/config.h>

#include "base/slice.h"

/* The files in rootDir that stand in for auth.users and jwt.secret. */
#define WK_ADMIN_PASSWORD_FILE "admin.password"
#define WK_SIGNING_KEY_FILE "jwt.secret"

/* Why a value is no secret, from the mildest reason to the worst. */
enum wk_unfilled { WK_FILLED, WK_UNFILLED_EMPTY, WK_UNFILLED_SAMPLE, WK_UNFILLED_PLACEHOLDER };

/* unfilled.c: judges a text alone. */
enum wk_unfilled wk_unfilled_of(wkim_slice text);
/* Whether the text begins and ends with quotes that belong together. */
bool wk_unfilled_is_quoted(wkim_slice text);

/* config.c: whether key i is a secret or the accounts, for which an empty source is a mistake. */
bool wk_config_holds_secret(int i);
/* Whether key i is needed only for a time, so that emptying it is the way to end it. */
bool wk_config_is_temporary(int i);

/* secrets.c: reports each unfilled secret of key i as wkim_config_check does, and returns the
 * worst.  report may be NULL.  It reads the files that hold the key's secrets, but no pipes. */
enum wk_unfilled wk_secrets_check(const wkim_config *c, int i, wkim_config_report_fn report,
                                  void *user);
#endif
