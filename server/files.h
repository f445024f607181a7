/* Descriptors of the process: some are reserved for storage, log, HTTP and webhooks; clients share
 * the others. */
#ifndef WK_SERVER_FILES_H
#define WK_SERVER_FILES_H

#include <wkim/config.h>

#include "log_file.h"

/* Raises the limit of open files as far as limits.maxConnections needs it.  Logs how many clients
 * fit, and sets limits.maxConnections to that number if nobody set it. */
void wk_files_share(wkim_config *cfg, struct wk_log_file *log);
/* For commands that open a store without a node: one of many gigabytes has thousands of tables. */
void wk_files_for_store(void);

#endif
