/* Audit entries are JSON lines in <rootDir>/audit.  An id is the time in microseconds followed by
 * the node id, so one cursor orders the entries of all nodes.  Each file is rotated once, which
 * bounds the log. */
#include "node/support/audit.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/folder.h"
#include "base/json.h"
#include "node/node.h"

#define FILE_BYTES_MAX (32 << 20)
#define NODE_BITS 10

bool wk_audit_init(struct wk_audit *a, const wkim_config *cfg)
{
    char *root = wk_folder_absolute(wkim_config_get(cfg, "rootDir"));

    pthread_mutex_init(&a->lock, NULL);
    a->dir = root ? wk_format("%s/audit", root) : NULL;
    a->default_root = wkim_config_is_set(cfg, "dataDir") && !wkim_config_is_set(cfg, "rootDir");
    wk_free(root);
    return a->dir != NULL;
}

void wk_audit_fini(struct wk_audit *a)
{
    pthread_mutex_destroy(&a->lock);
    wk_free(a->dir);
}

const char *wk_audit_file_name(enum wk_audit_file file, bool previous)
{
    static const char *const names[WK_AUDIT_FILES][2] = {
        { "actions.jsonl", "actions.1.jsonl" }, { "attempts.jsonl", "attempts.1.jsonl" }
    };

    return names[file][previous];
}

/* Returns 0 or an errno. */
static int audit_write(const char *dir, enum wk_audit_file file, const struct wk_buf *line)
{
    char path[PATH_MAX + 32], previous[PATH_MAX + 32], last = '\n';
    struct stat st;

    (void)snprintf(path, sizeof(path), "%s/%s", dir, wk_audit_file_name(file, false));
    (void)snprintf(previous, sizeof(previous), "%s/%s", dir, wk_audit_file_name(file, true));
    (void)mkdir(dir, 0700);
    if (stat(path, &st) == 0 && st.st_size >= FILE_BYTES_MAX)
        (void)rename(path, previous);
    const int fd = open(path, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return errno;
    /* A full disk or a power cut may have left half a line. */
    const bool torn = pread(fd, &last, 1, lseek(fd, 0, SEEK_END) - 1) == 1 && last != '\n';
    errno = ENOSPC; /* a short write sets none */
    const bool written =
        (!torn || write(fd, "\n", 1) == 1) && write(fd, line->p, line->n) == (ssize_t)line->n;
    const int error = written ? 0 : errno;
    (void)close(fd);
    return error;
}

/* A node without a service does not create rootDir, and it need not be the node's own. */
static int audit_store(const wkim_node *n, enum wk_audit_file file, const struct wk_buf *line)
{
    char dir[PATH_MAX];

    if (n->in_service)
        return audit_write(n->audit.dir, file, line);
    if (n->audit.default_root) {
        (void)snprintf(dir, sizeof(dir), "%s/audit", n->data_dir);
        return audit_write(dir, file, line);
    }
    (void)wk_folder_make(n->audit.dir);
    return audit_write(n->audit.dir, file, line);
}

int wk_audit_append(wkim_node *n, enum wk_audit_file file, json_t *entry_take)
{
    struct wk_audit *a = &n->audit;
    const uint64_t node_id = n->set.node_id;
    struct wk_buf line = WK_BUF_INIT;
    struct timeval now;

    (void)gettimeofday(&now, NULL);
    const uint64_t now_us = (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_usec;
    /* A restore compares the time of an erasure with its backup's, so both are the cluster's. */
    const json_int_t time_ms = (json_int_t)wk_clock_wall_ms(n->clock);
    pthread_mutex_lock(&a->lock);
    a->newest_us = now_us > a->newest_us ? now_us : a->newest_us + 1;
    json_t *id = json_sprintf("%llu", (unsigned long long)(a->newest_us << NODE_BITS | node_id));
    json_t *entry =
        json_pack("{s:o, s:I, s:I}", "id", id, "time_ms", time_ms, "node_id", (json_int_t)node_id);
    const bool whole = json_object_update_new(entry, entry_take) == 0;
    wk_json_dump(&line, entry, JSON_REAL_PRECISION(15));
    wk_buf_u8(&line, '\n');
    const int error = whole && !line.oom ? audit_store(n, file, &line) : ENOMEM;
    pthread_mutex_unlock(&a->lock);
    json_decref(entry);
    wk_buf_fini(&line);
    return error;
}
