/* The lock on the data directory. */
#include "node/node.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/folder.h"
#include "cluster/ballast.h"
#include "config/data_folder.h"
#include "node/data.h"
#include "node/service/start.h"
#include "store/fork.h"

#define POLL_MS 20

int wk_node_make_dirs(const char *path, wkim_error *err)
{
    if (wk_folder_make(path))
        return WKIM_OK;
    return wk_fail(err, WKIM_EIO, "dataDir: cannot create \"%.150s\": %s", path, strerror(errno));
}

void wk_node_make_room(const char *data_dir)
{
    wk_ballast_start(data_dir);
}

static int lock_cannot_write(const char *path, wkim_error *err)
{
    return wk_fail(err, WKIM_EIO, "dataDir: cannot write \"%.150s\": %s", path, strerror(errno));
}

int wk_node_lock(struct wkim_node *n, wkim_error *err)
{
    char path[4200];
    char pid[32] = "";
    int rc = wk_data_folder_check(n->cfg, n->data_dir, err);

    if (rc == WKIM_OK)
        rc = wk_node_make_dirs(n->data_dir, err);
    if (rc != WKIM_OK)
        return rc;
    (void)snprintf(path, sizeof(path), "%s/LOCK", n->data_dir);
    if (n->lock_fd < 0) {
        wk_node_make_room(n->data_dir);
        n->owner = getpid();
        n->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    }
    if (n->lock_fd < 0)
        return lock_cannot_write(path, err);
    if (n->owner != getpid()) /* the descriptor shares the parent's lock */
        return wk_fail(err, WKIM_ESTOPPED, "the node belongs to the parent process");
    if (flock(n->lock_fd, LOCK_EX | LOCK_NB) != 0) {
        if (flock(n->lock_fd, LOCK_SH | LOCK_NB) == 0 && flock(n->lock_fd, LOCK_UN) == 0)
            return wk_fail(err, WKIM_EBUSY, "dataDir \"%.150s\" is in use by an offline reader",
                           n->data_dir);
        const ssize_t got = pread(n->lock_fd, pid, sizeof(pid) - 1, 0);
        return wk_fail(err, WKIM_EBUSY, "dataDir \"%.150s\" is in use by pid %s", n->data_dir,
                       got > 0 ? pid : "(unknown)");
    }
    const int len = snprintf(pid, sizeof(pid), "%ld", n->owner);
    if (ftruncate(n->lock_fd, 0) != 0 || pwrite(n->lock_fd, pid, (size_t)len, 0) != len)
        return lock_cannot_write(path, err);
    return WKIM_OK;
}

int wkim_node_wait_lock(wkim_node *n, int timeout_ms)
{
    if (!n)
        return wk_refuse(WKIM_EINVAL, "node is NULL");
    /* Every start begins here, and must not wait for the lock of a parent. */
    if (!n->world && !n->remote && wk_fork_check(wk_error_last()) != WKIM_OK)
        return WKIM_EUNSUPPORTED;
    const uint64_t limit_ms = (uint64_t)wkim_config_int(n->cfg, "storage.lockTimeout");
    const uint64_t began_ms = wk_now_ms();
    wkim_error err = { 0 };
    char quoted[600];

    if (!limit_ms || n->world)
        return WKIM_OK;
    for (int rc; (rc = wk_node_lock(n, &err)) != WKIM_OK; (void)poll(NULL, 0, POLL_MS)) {
        const uint64_t now_ms = wk_now_ms();

        if (rc != WKIM_EBUSY)
            return wk_refuse(rc, "%s", err.text);
        if (!n->lock_deadline_ms) {
            n->lock_deadline_ms = now_ms + limit_ms;
            wk_log(&n->log, WK_LOG_WARN, "node", "waiting_for_lock", "text=%s",
                   wk_log_quote(quoted, sizeof(quoted), err.text, strlen(err.text)));
        }
        if (now_ms >= n->lock_deadline_ms)
            return wk_refuse(rc, "storage.lockTimeout has passed: %.210s", err.text);
        if (timeout_ms >= 0 && now_ms - began_ms >= (uint64_t)timeout_ms)
            return wk_refuse(WKIM_EAGAIN, "%s", err.text);
    }
    return WKIM_OK;
}
