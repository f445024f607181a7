/* Descriptors of the process: some are reserved for storage, log, HTTP and webhooks; clients share
 * the others. */
#ifndef WK_SERVER_FILES_H
#define WK_SERVER_FILES_H

#include <wkim/config.h>

/* Raises the limit of open files as far as limits.maxConnections needs it. */
void wk_files_for_clients(const wkim_config *cfg);
/* For commands that open a store without a node: one of many gigabytes has thousands of tables. */
void wk_files_for_store(void);

#endif
