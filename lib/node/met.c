/* The file MET: which start of each other node this one was last linked with.  By it a restored
 * copy of their data is recognised also after a restart of this node.
 *
 * A record for each node id: uuid, u64 boot, CRC-32C.  It is written in the background when a link
 * opens, and not synced: after a crash it may know less. */
#include "node/links.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>
#include "base/folder.h"
#include "base/hash.h"
#include "base/mem.h"
#include "control/control.h"
#include "node/data.h"

struct met_record {
    uint8_t uuid[WK_MEMBERS_UUID_BYTES];
    uint64_t boot, crc; /* big-endian */
};

static uint64_t met_crc(const struct met_record *r)
{
    return htobe64(wk_crc32c(0, r, offsetof(struct met_record, crc)));
}

static int met_open(const char *data_dir, int flags)
{
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/MET", data_dir);
    return open(path, flags | O_CLOEXEC, 0640);
}

bool wk_node_met_any(const char *data_dir)
{
    const int fd = met_open(data_dir, O_PATH);

    return fd >= 0 && close(fd) == 0;
}

static bool met_log_is_gone(const char *data_dir)
{
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/log", data_dir);
    DIR *dir = opendir(path);
    bool gone = dir || errno == ENOENT;
    int error = 0;
    for (const struct dirent *e; dir && gone && (e = wk_folder_next(dir, &error));)
        gone = e->d_name[0] == '.';
    if (dir)
        closedir(dir);
    return gone && !error;
}

/* Slots whose rows were not flushed yet would look new, and vote as if they promised nothing. */
int wk_node_met_check_log(const struct wkim_node *n, wkim_error *err)
{
    bool member = wk_node_met_any(n->data_dir) && met_log_is_gone(n->data_dir);
    const int rc = member ? wk_control_belonged(n->store, &member, err) : WKIM_OK;

    if (rc != WKIM_OK || !member)
        return rc;
    return wk_fail(err, WKIM_ECORRUPT,
                   "%.120s/log is gone: put it back, or run \"repair-data --lossy\", after "
                   "which the node gets what it lacks from the other nodes", n->data_dir);
}

void wk_node_met_read(const struct wkim_node *n)
{
    const int fd = met_open(n->data_dir, O_RDONLY);
    struct met_record r;

    if (fd < 0)
        return;
    for (uint16_t id = 0; id < WK_NODES_MAX && read(fd, &r, sizeof(r)) == sizeof(r); id++) {
        struct wk_members_claim claim = { .id = id, .boot = be64toh(r.boot) };
        memcpy(claim.uuid, r.uuid, sizeof(claim.uuid));
        if (claim.boot && r.crc == met_crc(&r))
            wk_control_met_before(n->control, &claim);
    }
    close(fd);
}

struct met_job {
    struct wk_read_job job;
    const struct wkim_node *node;
    uint16_t id;
    struct met_record record;
};

static void met_not_kept(const struct wkim_node *n, uint16_t id, int error)
{
    wk_log(&n->log, WK_LOG_WARN, "node", "start_not_kept", "node=%u reason=\"%s/MET: %s\"", id,
           n->data_dir, strerror(error));
}

static void met_write(struct wk_read_job *job)
{
    const struct met_job *j = WK_CONTAINER(job, struct met_job, job);
    const int fd = met_open(j->node->data_dir, O_WRONLY | O_CREAT);
    const ssize_t size = sizeof(j->record);

    if (fd < 0 || pwrite(fd, &j->record, sizeof(j->record), j->id * size) != size)
        met_not_kept(j->node, j->id, errno);
    if (fd >= 0)
        close(fd);
}

static void met_written(struct wk_read_job *job)
{
    wk_free(WK_CONTAINER(job, struct met_job, job));
}

void wk_node_met_write(const struct wkim_node *n, const struct wk_members_claim *claim)
{
    struct met_job *j = wk_malloc(sizeof(*j));

    if (!j) {
        met_not_kept(n, claim->id, ENOMEM);
        return;
    }
    *j = (struct met_job){ .job = { .run = met_write, .done = met_written, .slow = true },
                           .node = n,
                           .id = claim->id,
                           .record.boot = htobe64(claim->boot) };
    memcpy(j->record.uuid, claim->uuid, sizeof(j->record.uuid));
    j->record.crc = met_crc(&j->record);
    if (wk_readers_submit(n->background, &j->job) != WKIM_OK) {
        met_not_kept(n, claim->id, EBUSY);
        wk_free(j);
    }
}
