/* A folder that is missing looks the same for a new node as for one whose disk is not mounted.  A
 * node without peers cannot ask anybody, and would serve an empty history and give out its sequence
 * numbers again.  With storage.requireDataDir it therefore begins only where somebody has said so.
 *
 * The file NEW in dataDir says so.  `init` creates it, and the start that creates the store removes
 * it.  The folder alone proves nothing, because an empty mount point is a folder too. */
#ifndef WK_CONFIG_DATA_FOLDER_H
#define WK_CONFIG_DATA_FOLDER_H
#include <stdbool.h>
#include <wkim/config.h>

/* A member of a cluster keeps this file in rootDir, to find the others after losing its data. */
#define WK_LAST_MEMBERS_FILE "members.json"

/* Whether the node knows of no other node, from which lost data could come back. */
bool wk_data_folder_is_only_copy(const wkim_config *c);
/* Returns WKIM_OK if the node may open or create its store, and otherwise WKIM_ENOTFOUND with the
 * ways out.  It changes no file. */
int wk_data_folder_check(const wkim_config *c, const char *data_dir, wkim_error *err);
/* Call this once the store exists. */
void wk_data_folder_begun(const char *data_dir);
#endif
