#include "config/generated.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/hex.h"
#include "base/secret.h"
#include "config/secrets.h"

#define TOKEN_BYTES_MIN 16

bool wk_generated_path(const wkim_config *c, const char *name, char path[PATH_MAX])
{
    const char *root = wkim_config_get(c, "rootDir");

    return (size_t)snprintf(path, PATH_MAX, "%s/%s", root, name) < PATH_MAX && *root;
}

bool wk_generated_make(char out[WK_GENERATED_CHARS + 1])
{
    uint8_t bytes[WK_GENERATED_CHARS / 2];

    if (wk_random_bytes(bytes, sizeof(bytes)) != WKIM_OK)
        return false;
    wk_hex_lower(out, bytes, sizeof(bytes));
    out[WK_GENERATED_CHARS] = '\0';
    return true;
}

bool wk_generated_write(const char *path, const char *text)
{
    char fresh[PATH_MAX + sizeof(".new")];
    const size_t n = strlen(text);

    (void)snprintf(fresh, sizeof(fresh), "%s.new", path);
    (void)unlink(fresh);
    const int fd = open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd < 0)
        return false;
    errno = ENOSPC; /* of a short write */
    const bool is_written =
        write(fd, text, n) == (ssize_t)n && fsync(fd) == 0 && rename(fresh, path) == 0;
    const int cause = errno;

    (void)close(fd);
    if (!is_written)
        (void)unlink(fresh);
    errno = cause;
    return is_written;
}

/* The other nodes of a cluster accept this token from anywhere, so it must be a real secret. */
static const char *generated_token_problem(wkim_slice text)
{
    const char *problem = wk_secret_line_problem(text);

    if (problem)
        return problem;
    if (wk_unfilled_of(text) != WK_FILLED)
        return "holds a placeholder or a published sample";
    if (text.n < TOKEN_BYTES_MIN || text.n > WK_GENERATED_CHARS)
        return "must have 16 to 64 bytes";
    return NULL;
}

static int generated_take_token(const char *path, wkim_slice text, struct wk_token *out)
{
    const char *problem = generated_token_problem(text);

    if (problem)
        return wk_refuse(WKIM_ECONFIG, "%.120s %s; delete it to have one generated", path, problem);
    memcpy(out->text, text.p, text.n);
    return WKIM_OK;
}

int wk_token_read(const wkim_config *c, struct wk_token *out)
{
    char path[PATH_MAX];
    struct wk_secret_file file;
    struct stat st;

    *out = (struct wk_token){ 0 };
    if (!wk_generated_path(c, WK_TOKEN_FILE, path))
        return wk_refuse(WKIM_ENOTFOUND, "rootDir is empty or too long");
    const int error = stat(path, &st) == 0 ? 0 : errno;

    /* Several programs read the token, and a pipe would give it to only one of them. */
    if (!error && !S_ISREG(st.st_mode))
        return wk_refuse(WKIM_ECONFIG, "%.150s is no regular file", path);
    if (error == ENOENT || error == ENOTDIR || (!error && !st.st_size))
        return wk_refuse(WKIM_ENOTFOUND, "there is no managerToken, and none in %.150s", path);
    const int rc = wk_secret_file_read(&file, path)
                       ? generated_take_token(path, file.text, out)
                       : wk_refuse(WKIM_EIO, "cannot read %.150s: %s", path, strerror(errno));

    wk_secret_file_fini(&file);
    return rc;
}
