/* Moving data: the commands "import" and "export". */
#ifndef WK_SERVER_IMPORT_H
#define WK_SERVER_IMPORT_H

#include <wkim/config.h>

#include "options.h"

/* The library keeps it in dataDir as long as an import into it is not finished. */
#define WK_IMPORT_MARK "IMPORT"

/* The exit code: 0 all is there, 1 records were left out or replaced (listed), 2 it failed; then
 * the same command goes on with it. */
int wk_import(wkim_config *cfg, const struct wk_options *o);
/* the same codes */
int wk_export(const wkim_config *cfg, const char *data_dir, const struct wk_options *o);

#endif
