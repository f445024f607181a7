#include "base/hold.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/folder.h"

bool wk_is_held(const char *work)
{
    const char *folder = secure_getenv("WKIM_TEST_HOLD");
    char path[PATH_MAX];

    if (!folder)
        return false;
    (void)snprintf(path, sizeof(path), "%s/%s", folder, work);
    return wk_folder_has(path) == 1;
}
