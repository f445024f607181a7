/* Tells mounts apart, such as the volumes of a container and its own files. */
#ifndef WK_BASE_MOUNT_H
#define WK_BASE_MOUNT_H
#include <stdbool.h>

/* Whether both paths exist on one mount.  Two bind mounts of one disk count as different. */
bool wk_mount_is_same(const char *a, const char *b);
#endif
