#include "backup/mark.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/folder.h"

static const struct {
    const char *name;
    size_t at;
} lines[] = {
    { "place", offsetof(struct wk_owner_mark, place) },
    { "owner", offsetof(struct wk_owner_mark, owner) },
    { "renewals", offsetof(struct wk_owner_mark, renewals) },
    { "beat", offsetof(struct wk_owner_mark, beat) },
    { "rival", offsetof(struct wk_owner_mark, rival) },
    { "dismissed", offsetof(struct wk_owner_mark, dismissed) },
    { "lease", offsetof(struct wk_owner_mark, lease_s) },
    { "level", offsetof(struct wk_owner_mark, level) },
};
#define LINES (sizeof(lines) / sizeof(lines[0]))

void wk_mark_format(struct wk_buf *out, const struct wk_owner_mark *m)
{
    for (size_t i = 0; i < LINES; i++) {
        uint64_t value;

        memcpy(&value, (const char *)m + lines[i].at, sizeof(value));
        wk_buf_printf(out, "%s %" PRIu64 "\n", lines[i].name, value);
    }
}

/* Later releases may append lines. */
struct wk_owner_mark wk_mark_parse(const char *text)
{
    const struct wk_owner_mark damaged = { .place = WK_MARK_DAMAGED,
                                           .owner = WK_MARK_DAMAGED,
                                           .beat = WK_MARK_DAMAGED,
                                           .lease_s = WK_CLAIM_LEASE_S };
    struct wk_owner_mark m;

    for (size_t i = 0; i < LINES; i++) {
        const size_t n = strlen(lines[i].name);
        char *end;

        if (strncmp(text, lines[i].name, n) != 0 || text[n] != ' ')
            return damaged;
        const uint64_t value = strtoull(text + n, &end, 10);

        if (*end != '\n')
            return damaged;
        memcpy((char *)&m + lines[i].at, &value, sizeof(value));
        text = end + 1;
    }
    const bool is_whole = m.place && m.owner && m.beat && m.lease_s && m.lease_s <= UINT32_MAX;

    return is_whole ? m : damaged;
}

/* The name says all, so a node need not be allowed to read what root has written.  A path that is
 * too long becomes empty. */
static const char *mark_note_path(char path[PATH_MAX], const char *root, uint64_t beat,
                                  enum wk_filled how)
{
    const char *kind = how == WK_FILLED_VACANT ? "vacant" : "filled";

    if (snprintf(path, PATH_MAX, "%s/meta/%s-%" PRIu64, root, kind, beat) >= PATH_MAX)
        path[0] = '\0';
    return path;
}

bool wk_filled_put(const char *root, uint64_t beat, enum wk_filled how)
{
    char path[PATH_MAX];
    char *slash = strrchr((char *)mark_note_path(path, root, beat, how), '/');

    if (!slash) {
        errno = ENAMETOOLONG;
        return false;
    }
    *slash = '\0';
    return wk_folder_put(path, slash + 1, WK_LIT("\n"));
}

enum wk_filled wk_filled_get(const char *root, uint64_t beat)
{
    char path[PATH_MAX];

    if (wk_folder_has(mark_note_path(path, root, beat, WK_FILLED_BESIDE)) > 0)
        return WK_FILLED_BESIDE;
    return wk_folder_has(mark_note_path(path, root, beat, WK_FILLED_VACANT)) > 0 ? WK_FILLED_VACANT
                                                                                 : WK_FILLED_NOT;
}

void wk_filled_drop(const char *root, uint64_t beat)
{
    char path[PATH_MAX];

    (void)unlink(mark_note_path(path, root, beat, WK_FILLED_BESIDE));
    (void)unlink(mark_note_path(path, root, beat, WK_FILLED_VACANT));
}
