/* The temporary folder in which the offline reader and an export keep their store. */
#include "node/directory/scratch.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>
#include "base/folder.h"
#include "cluster/replay.h"
#include "im/im.h"
#include "im/row_forms.h"

#define COPY_BYTES (1u << 20)
#define CACHE_BYTES (8u << 20)
#define MEMTABLE_BYTES (16u << 20)
#define CACHED_CHANNELS 1000

static int scratch_fail(wkim_error *err, const char *action, const char *path)
{
    return wk_fail(err, errno == ENOSPC ? WKIM_ENOSPC : WKIM_EIO, "cannot %s %.150s: %s", action,
                   path, strerror(errno));
}

int wk_scratch_path(char out[PATH_MAX], const char *dir, const char *name, wkim_error *err)
{
    const int n = snprintf(out, PATH_MAX, "%s/%s", dir, name);

    return n > 0 && n < PATH_MAX
               ? WKIM_OK
               : wk_fail(err, WKIM_ETOOBIG, "the path %.150s... is too long", dir);
}

int wk_scratch_create(char out[PATH_MAX], const char *parent, wkim_error *err)
{
    char absolute[PATH_MAX], path[PATH_MAX];

    if (!parent || !*parent)
        parent = secure_getenv("TMPDIR");
    if (!parent || !*parent)
        parent = "/tmp";
    if (!realpath(parent, absolute))
        return scratch_fail(err, "use the scratch folder", parent);
    const int rc = wk_scratch_path(path, absolute, "wkim-store-XXXXXX", err);
    if (rc != WKIM_OK)
        return rc;
    if (!mkdtemp(path))
        return scratch_fail(err, "write to the scratch folder", parent);
    memcpy(out, path, strlen(path) + 1);
    return WKIM_OK;
}

static int scratch_copy(const char *from, const char *to, wkim_error *err)
{
    const int in = open(from, O_RDONLY | O_CLOEXEC);

    if (in < 0)
        return scratch_fail(err, "read", from);
    const int out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    ssize_t n = -1;
    if (out >= 0) {
        do
            n = sendfile(out, in, NULL, COPY_BYTES);
        while (n > 0 || (n < 0 && errno == EINTR));
    }
    const int rc = n == 0 ? WKIM_OK : scratch_fail(err, "copy to", to);
    if (out >= 0)
        close(out);
    close(in);
    return rc;
}

/* Table files are linked; RocksDB's text logs are not needed. */
static int scratch_add_file(const char *to_dir, const char *from_dir, const char *name,
                            wkim_error *err)
{
    const char *extension = strrchr(name, '.');
    char from[PATH_MAX], to[PATH_MAX];
    struct stat st;

    if (wk_scratch_path(from, from_dir, name, err) != WKIM_OK ||
        wk_scratch_path(to, to_dir, name, err) != WKIM_OK)
        return WKIM_ETOOBIG;
    if (stat(from, &st) != 0)
        return scratch_fail(err, "read", from);
    if (!S_ISREG(st.st_mode) || strncmp(name, "LOG", 3) == 0)
        return WKIM_OK;
    if (!extension || strcmp(extension, ".sst") != 0)
        return scratch_copy(from, to, err);
    return symlink(from, to) == 0 ? WKIM_OK : scratch_fail(err, "create", to);
}

static int scratch_add_folder(const char *to, const char *from, wkim_error *err)
{
    DIR *dir = opendir(from);
    int rc = WKIM_OK, error = 0;

    if (!dir && errno == ENOENT)
        return wk_fail(err, WKIM_ECORRUPT, "%.150s is missing; wkim-server check-data tells more",
                       from);
    if (!dir)
        return scratch_fail(err, "read", from);
    for (const struct dirent *e; rc == WKIM_OK && (e = wk_folder_next(dir, &error));)
        rc = scratch_add_file(to, from, e->d_name, err);
    closedir(dir);
    errno = error;
    return error ? scratch_fail(err, "read", from) : rc;
}

int wk_scratch_link_store(const char *scratch, const char *state, wkim_error *err)
{
    char from[PATH_MAX], to[PATH_MAX];

    if (wk_scratch_path(from, state, "rows", err) != WKIM_OK ||
        wk_scratch_path(to, scratch, "rows", err) != WKIM_OK)
        return WKIM_ETOOBIG;
    if (mkdir(to, 0700) != 0)
        return scratch_fail(err, "create", to);
    const int rc = scratch_add_folder(scratch, state, err);
    return rc == WKIM_OK ? scratch_add_folder(to, from, err) : rc;
}

int wk_scratch_open(struct wk_store **out, const char *scratch, bool linked, wkim_error *err)
{
    /* Compaction would copy linked tables into the scratch folder. */
    const struct wk_store_options options = { .cache_bytes = CACHE_BYTES,
                                              .memtable_bytes = MEMTABLE_BYTES,
                                              .no_filters = true,
                                              .never_flushed = true,
                                              .no_compaction = linked };
    const int rc = wk_store_open(out, scratch, &options, err);

    if (rc == WKIM_OK)
        wk_store_check_rows(*out, im_row_decodes);
    return rc;
}

/* The rows that a command writes do not depend on the node's configuration. */
int wk_scratch_replay(struct wk_store *rows, uint32_t slots, struct wk_wal *log,
                      wk_scratch_replayed replayed, void *user, wkim_error *err)
{
    struct wk_shard shard;
    struct wk_cluster *cluster = NULL;
    struct im *im = NULL;
    const struct im_options im_options = { .shards = &shard,
                                           .n_shards = 1,
                                           .idle_channels_max = CACHED_CHANNELS };

    wk_shard_init(&shard, 0, 1);
    wk_shard_own(&shard);
    int rc = im_new(&im, &im_options);
    const struct wk_cluster_options options = { .slot_count = slots,
                                                .shards = &shard,
                                                .n_shards = 1,
                                                .store = rows,
                                                .machine = im_machine(im) };
    if (rc == WKIM_OK)
        rc = wk_replay_new(&cluster, &options);
    if (rc == WKIM_OK)
        rc = im_set_cluster(im, cluster);
    for (uint32_t slot = 0; rc == WKIM_OK && slot < slots; slot++)
        rc = replayed(user, slot, wk_replay_slot(cluster, log, slot, err));
    im_free(im);
    wk_replay_free(cluster);
    wk_shard_fini(&shard);
    return rc;
}
