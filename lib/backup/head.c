/* What the head of a backup says about where its data comes from. */
#include "backup/file.h"

#include <endian.h>

#include "base/hash.h"
#include "base/mem.h"

#define HALF (WK_BACKUP_CLUSTER_BYTES / 2)

enum source { OF_UNKNOWN_NODE, OF_NODE, OF_CLUSTER };

static enum source head_source(const struct wk_backup_head *h)
{
    static const uint8_t zeros[HALF];

    if (memcmp(h->cluster, zeros, HALF) != 0)
        return OF_CLUSTER;
    return memcmp(h->cluster + HALF, zeros, HALF) != 0 ? OF_NODE : OF_UNKNOWN_NODE;
}

void wk_backup_head_set_node(struct wk_backup_head *h, uint64_t data_id)
{
    const uint64_t bytes = htobe64(data_id);

    memset(h->cluster, 0, HALF);
    memcpy(h->cluster + HALF, &bytes, HALF);
}

uint64_t wk_backup_head_id(const struct wk_backup_head *h)
{
    const uint64_t seed = wk_hash64(h->cluster, sizeof(h->cluster), h->unix_ms);

    return wk_hash64(h->applied, h->slot_count * sizeof(*h->applied), seed) | 1;
}

bool wk_backup_head_same_source(const struct wk_backup_head *x, const struct wk_backup_head *y)
{
    return head_source(x) != OF_UNKNOWN_NODE &&
           memcmp(x->cluster, y->cluster, sizeof(x->cluster)) == 0;
}

bool wk_backup_head_same_cluster(const struct wk_backup_head *x, const struct wk_backup_head *y)
{
    return head_source(x) == OF_CLUSTER && wk_backup_head_same_source(x, y);
}

/* A cluster keeps its id for good.  That of a node alone is missing in older backups, and ends when
 * the node grows into a cluster.  There, a log that has become shorter shows other data. */
bool wk_backup_head_continues(const struct wk_backup_head *newer,
                              const struct wk_backup_head *older)
{
    const enum source was = head_source(older);

    if (was == OF_CLUSTER || (was == OF_NODE && head_source(newer) == OF_NODE))
        return wk_backup_head_same_source(newer, older);
    if (newer->slot_count != older->slot_count)
        return false;
    for (uint32_t i = 0; i < older->slot_count; i++) {
        if (newer->applied[i].index < older->applied[i].index)
            return false;
    }
    return true;
}

int wk_backup_read_head(int fd, const char *name, struct wk_backup_head *out, wkim_error *err)
{
    struct wk_backup_file *f = wk_calloc(1, sizeof(*f));

    if (!f)
        return wk_fail(err, WKIM_ENOMEM, "no memory to read a backup");
    const int rc = wk_backup_file_attach(f, fd, name, err);

    *out = f->head;
    wk_backup_file_close(f);
    wk_free(f);
    return rc;
}
