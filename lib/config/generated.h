/* The secrets that a service generates into rootDir when no key sets them.  The calls block. */
#ifndef WK_CONFIG_GENERATED_H
#define WK_CONFIG_GENERATED_H
#include <limits.h>
#include <stdbool.h>
#include <wkim/config.h>

#define WK_TOKEN_FILE "manager.token" /* stands in for managerToken */
#define WK_GENERATED_CHARS 64U

/* False if rootDir is empty, or the path is too long. */
bool wk_generated_path(const wkim_config *c, const char *name, char path[PATH_MAX]);
/* False if the kernel gives no random bytes. */
bool wk_generated_make(char out[WK_GENERATED_CHARS + 1]);
/* Replaces the file in one step.  Only its owner can read it.  False leaves the cause in errno. */
bool wk_generated_write(const char *path, const char *text);

/* A generated managerToken, padded with zeros.  It is empty if there is none. */
struct wk_token {
    char text[WK_GENERATED_CHARS + 1];
};

/* Reads WK_TOKEN_FILE, whatever managerToken is.  WKIM_ENOTFOUND: it is missing or has no bytes.
 * WKIM_EIO: it cannot be read.  WKIM_ECONFIG: it holds no usable secret.  wkim_last_error names the
 * file, and *out is then empty. */
int wk_token_read(const wkim_config *c, struct wk_token *out);
#endif
