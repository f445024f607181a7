#include "config/first_start.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/folder.h"
#include "base/slice.h"

static const char *const names[] = { [WK_START_0_10] = "FIRST_START",
                                     [WK_START_0_11] = "FIRST_START_0.11" };

bool wk_first_start_read(const char *data_dir, enum wk_start_of release, uint64_t *ms)
{
    struct wk_buf text = WK_BUF_INIT;
    bool is_valid = wk_folder_get(data_dir, names[release], &text);

    wk_buf_u8(&text, 0);
    if (is_valid && !text.oom) {
        char *end;

        *ms = strtoull((const char *)text.p, &end, 10);
        is_valid = end > (const char *)text.p && *end == '\n';
    }
    is_valid = is_valid && !text.oom;
    wk_buf_fini(&text);
    return is_valid;
}

uint64_t wk_first_start_note(const char *data_dir, enum wk_start_of release, uint64_t now_ms)
{
    char state[PATH_MAX], line[24];
    uint64_t ms;

    if (wk_first_start_read(data_dir, release, &ms) && ms <= now_ms)
        return ms;
    (void)snprintf(state, sizeof(state), "%s/state", data_dir);
    ms = wk_folder_has(state) == 0 ? 0 : now_ms;
    (void)snprintf(line, sizeof(line), "%" PRIu64 "\n", ms);
    /* If this fails, as on a full disk, the time counts from the next start. */
    (void)wk_folder_put(data_dir, names[release], wk_str(line));
    return ms;
}
