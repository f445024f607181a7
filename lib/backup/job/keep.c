/* Which backups must stay.  Age alone is no reason to delete one, because a newer backup replaces
 * an older one only if it still has that one's data.  Two things break this: a cluster can lose
 * attachments, or the setting of their folder, and it can lose everything and start empty.  The
 * newest backup that still has what was lost then gets a pin, and nothing with a pin is pruned. */
#include "backup/job/archive.h"
#include "base/mem.h"

static int keep_set_pin(struct wk_archive *a, struct wk_saved *s, enum wk_pin pin, bool is_on)
{
    const unsigned pins = is_on ? s->pins | pin : s->pins & ~(unsigned)pin;
    const int rc = pins == s->pins ? WKIM_OK : a->calls->pin(a, s, pins);

    if (rc == WKIM_OK)
        s->pins = pins;
    return rc;
}

/* ---- predecessors ---------------------------------------------------------------------------- */

/* Returns 1, 0 if the backup is unusable and so says nothing, or an error. */
static int keep_read_head(struct wk_archive *a, size_t i, struct wk_backup_head *out)
{
    if (!*a->older[i].messages)
        return 0;
    const int rc = a->calls->read_head(a, &a->older[i], out);

    if (rc == WKIM_EIO || rc == WKIM_ENOMEM)
        return rc;
    return rc == WKIM_OK;
}

struct keep_heads {
    struct wk_backup_head last, other;
};

/* Whether the cluster has the data of the predecessor whose last backup this is: it is that cluster
 * again, or was restored from one of its backups.  Returns 1, 0 or an error. */
static int keep_is_back(struct wk_archive *a, size_t last, const struct wk_backup_head *head,
                        uint64_t restored, struct keep_heads *h)
{
    int rc = keep_read_head(a, last, &h->last);

    if (rc <= 0 || wk_backup_head_same_source(head, &h->last))
        return rc;
    for (size_t i = last + 1; restored && i-- > 0;) {
        rc = keep_read_head(a, i, &h->other);
        if (rc < 0)
            return rc;
        if (rc && wk_backup_head_id(&h->other) == restored)
            return wk_backup_head_continues(&h->last, &h->other);
    }
    return 0;
}

/* Each run looks anew, so one that was killed before this step leaves nothing unprotected. */
static int keep_find_predecessor(struct wk_archive *a, const struct wk_backup_head *head,
                                 struct wk_backup_head *other)
{
    for (size_t i = a->count; i-- > 0 && !(a->older[i].pins & WK_PIN_PREDECESSOR);) {
        const int rc = keep_read_head(a, i, other);

        if (rc < 0)
            return rc;
        if (rc && !wk_backup_head_continues(head, other))
            return keep_set_pin(a, &a->older[i], WK_PIN_PREDECESSOR, true);
    }
    return WKIM_OK;
}

int wk_keep_predecessors(struct wk_archive *a, const struct wk_backup_head *head, uint64_t restored)
{
    struct keep_heads *h = wk_malloc(sizeof(*h));
    int rc = h ? WKIM_OK : wk_fail(a->err, WKIM_ENOMEM, "no memory to compare the backups");

    for (size_t i = 0; rc == WKIM_OK && i < a->count; i++) {
        if (a->older[i].pins & WK_PIN_PREDECESSOR)
            rc = keep_is_back(a, i, head, restored, h);
        if (rc > 0)
            rc = keep_set_pin(a, &a->older[i], WK_PIN_PREDECESSOR, false);
    }
    /* A restored cluster did not begin empty: its operator has chosen the data to go on with. */
    if (rc == WKIM_OK && !restored)
        rc = keep_find_predecessor(a, head, &h->other);
    wk_free(h);
    return rc;
}

const struct wk_saved *wk_keep_newest_predecessor(const struct wk_archive *a)
{
    for (size_t i = a->count; i-- > 0;) {
        if (*a->older[i].messages && (a->older[i].pins & WK_PIN_PREDECESSOR))
            return &a->older[i];
    }
    return NULL;
}

/* ---- attachments ----------------------------------------------------------------------------- */

/* The pins of a predecessor's backups stay, because `lost` says nothing about its attachments. */
int wk_keep_last_copies(struct wk_archive *a, json_t *lost)
{
    int rc = WKIM_OK;

    for (size_t i = a->count; rc == WKIM_OK && i-- > 0;) {
        struct wk_saved *s = &a->older[i];
        const size_t wanted = json_object_size(lost);
        char name[PATH_MAX];

        if (s->pins & WK_PIN_PREDECESSOR)
            break;
        if (wanted && *s->files)
            rc = a->calls->strike_files(a, s, lost);
        const size_t found = wanted - json_object_size(lost);

        if (rc == WKIM_OK)
            rc = keep_set_pin(a, s, WK_PIN_LAST_COPY, found > 0);
        if (rc != WKIM_OK || !found)
            continue;
        a->calls->name(a, s, name);
        wk_archive_say(a, true,
                       "kept %s, which has %zu attachments that messages carry and newer backups "
                       "lack",
                       name, found);
    }
    return rc;
}

/* The new backup is not in the list, so a wrong clock cannot prune it. */
int wk_keep_prune(struct wk_archive *a)
{
    int rc = WKIM_OK;

    for (size_t i = 0; rc == WKIM_OK && a->calls->prune && i + a->job->keep <= a->count; i++) {
        if (!a->older[i].pins)
            rc = a->calls->prune(a, &a->older[i]);
    }
    return rc;
}
