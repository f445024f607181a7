#include "base/secret.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <unistd.h>
#include <wkim/error.h>

#include "base/clock.h"

/* A pipe that has had no writer yet reads as empty, but is not readable for poll.  Returns an
 * errno. */
static int secret_await(int fd, uint64_t deadline_us)
{
    struct pollfd watched = { .fd = fd, .events = POLLIN };

    for (uint64_t now = wk_now_us(); now < deadline_us; now = wk_now_us()) {
        const int n = poll(&watched, 1, (int)((deadline_us - now) / 1000 + 1));

        if (n > 0)
            return 0;
        if (n < 0 && errno != EINTR)
            return errno;
    }
    return poll(&watched, 1, 0) > 0 ? 0 : ETIME;
}

/* Returns an errno.  The buffer never moves, so no copy stays in freed memory. */
static int secret_load(struct wk_buf *out, int fd)
{
    const uint64_t deadline_us = wk_now_us() + WK_SECRET_WAIT_S * UINT64_C(1000000);

    if (wk_buf_reserve(out, WK_SECRET_BYTES_MAX + 1) != WKIM_OK)
        return ENOMEM;
    while (out->n <= WK_SECRET_BYTES_MAX) {
        const int error = secret_await(fd, deadline_us);

        if (error)
            return error;
        const ssize_t n = read(fd, out->p + out->n, out->cap - out->n);

        if (n > 0)
            out->n += (size_t)n;
        else if (n == 0 || (errno != EINTR && errno != EAGAIN))
            return n ? errno : 0;
    }
    return EFBIG;
}

bool wk_secret_file_read(struct wk_secret_file *s, const char *path)
{
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    *s = (struct wk_secret_file){ 0 };
    if (fd < 0)
        return false;
    const int error = secret_load(&s->file, fd);
    close(fd);
    if (error) {
        errno = error;
        return false;
    }
    s->raw = wk_buf_slice(&s->file);
    s->text = wk_secret_trim(s->raw);
    return true;
}

void wk_secret_file_fini(struct wk_secret_file *s)
{
    if (s->file.p)
        explicit_bzero(s->file.p, s->file.n);
    wk_buf_fini(&s->file);
}

wkim_slice wk_secret_skip_bom(wkim_slice text)
{
    const bool marked = text.n >= 3 && memcmp(text.p, "\xEF\xBB\xBF", 3) == 0;

    return marked ? wk_slice(text.p + 3, text.n - 3) : text;
}

static bool secret_is_space(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

wkim_slice wk_secret_trim(wkim_slice text)
{
    text = wk_secret_skip_bom(text);
    while (text.n && secret_is_space(text.p[text.n - 1]))
        text.n--;
    while (text.n && secret_is_space(*text.p))
        text = wk_slice(text.p + 1, text.n - 1);
    return text;
}

/* UTF-16 without a mark can be valid UTF-8, but it then has NULs or other control characters. */
const char *wk_secret_text_problem(wkim_slice text)
{
    bool is_text = wk_slice_is_utf8(text);

    for (size_t i = 0; is_text && i < text.n; i++)
        is_text = text.p[i] >= ' ' || secret_is_space(text.p[i]);
    return is_text ? NULL : "is not UTF-8 text: convert it from UTF-16 or its code page";
}

const char *wk_secret_line_problem(wkim_slice text)
{
    const char *problem = text.n ? wk_secret_text_problem(text) : "is empty";

    if (problem)
        return problem;
    return wk_slice_has_any(text, "\r\n") ? "has more than one line" : NULL;
}
