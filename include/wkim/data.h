/* The data directory of a node that does not run: what is damaged in it, and its repair.  Blocks
 * for as long as reading all of it takes. */
#ifndef WKIM_DATA_H
#define WKIM_DATA_H

#include <wkim/error.h>

#ifdef __cplusplus
extern "C" {
#endif

/* One sentence without a line end. */
typedef void (*wkim_data_fn)(void *user, const char *text);

/* Changes nothing.  Number of slots that lost something or may have; WKIM_EBUSY: a node runs on the
 * directory; WKIM_ENOTFOUND: there is no data; WKIM_EVERSION, WKIM_EIO. */
WKIM_API int wkim_data_check(const char *data_dir, wkim_data_fn tell, void *user);
/* Mends what wkim_data_check names, so that every slot serves again, and tells what is lost.
 * What it replaces stays in the directory under a name with ".aside-" and the time.  Number of
 * slots that lost something for good.  WKIM_EDENIED: it is of a member of a cluster, which loses
 * nothing if it begins with an empty directory instead. */
WKIM_API int wkim_data_repair(const char *data_dir, wkim_data_fn tell, void *user);
/* The same also for a member, when the others have no majority or no copy without it.  What it has
 * lost may then be lost on all nodes.  Stop them all first. */
WKIM_API int wkim_data_repair_lossy(const char *data_dir, wkim_data_fn tell, void *user);

#ifdef __cplusplus
}
#endif
#endif
