/* The questions to the job of owner.c.  They call nothing that the job calls, so the folder
 * and the bucket can ask them too. */
#include "node/files/owner_state.h"

#define CONFIRM_MS 30000

struct wk_file_ownership wk_file_ownership(const wkim_node *n)
{
    struct wk_file_owner *o = n->file_owner;
    struct wk_file_ownership shown = { .is_decided = true, .may_create = true };

    if (o) {
        pthread_mutex_lock(&o->lock);
        shown = o->shown;
        pthread_mutex_unlock(&o->lock);
    }
    if (im_is_rehearsal(n->im))
        shown.state = WK_CLAIM_REHEARSAL;
    return shown;
}

void wk_file_owner_note_versions(wkim_node *n, enum wk_s3_versions sign)
{
    pthread_mutex_lock(&n->file_owner->lock);
    if (sign > n->file_owner->shown.versions)
        n->file_owner->shown.versions = sign;
    pthread_mutex_unlock(&n->file_owner->lock);
}

bool wk_file_owner_holds_back(const wkim_node *n)
{
    const enum wk_claim_state state = wk_file_ownership(n).state;

    return !n->file_owner || (state != WK_CLAIM_UNKNOWN && state != WK_CLAIM_OWNER);
}

int wk_file_owner_confirm(struct wk_task *t, wkim_error *err)
{
    struct wk_file_owner *o = t->node->file_owner;

    if (!o || im_is_rehearsal(t->node->im))
        return WKIM_EDENIED;
    pthread_mutex_lock(&o->lock);
    o->is_asked = true;
    pthread_mutex_unlock(&o->lock);
    const bool has_looked = wk_job_await(t->node, WK_JOB_OWNERSHIP, t, CONFIRM_MS);

    pthread_mutex_lock(&o->lock);
    const enum wk_claim_state state = o->shown.state;
    const wkim_error result = o->result;

    pthread_mutex_unlock(&o->lock);
    if (!has_looked)
        return wk_fail(err, WKIM_EIO, "the mark of the folder or bucket is not read in time");
    if (result.code != WKIM_OK)
        return *result.text ? wk_fail(err, WKIM_EIO, "%s", result.text) : WKIM_EAGAIN;
    if (state == WK_CLAIM_COPY || state == WK_CLAIM_REHEARSAL)
        return WKIM_EDENIED;
    return state == WK_CLAIM_OWNER ? WKIM_OK : WKIM_EAGAIN;
}

int wk_file_owner_admit_upload(const wkim_node *n)
{
    const struct wk_file_ownership shown = wk_file_ownership(n);

    if (shown.state == WK_CLAIM_ELSEWHERE)
        return wk_refuse(WKIM_EBUSY, "the upload is refused: %s is not this cluster's",
                         shown.is_bucket ? "the bucket" : "the folder at files.dir");
    if (n->file_owner)
        n->file_owner->has_signed = true;
    return WKIM_OK;
}

const char *wk_file_owner_offer(const wkim_node *n)
{
    switch (wk_file_ownership(n).state) {
    case WK_CLAIM_ELSEWHERE:
        return "This cluster will keep its attachments in the folder or bucket that this node has "
               "now, and delete there. That gives up the files that are only in the former one. If "
               "a volume is not mounted, mount it instead.";
    case WK_CLAIM_WAITS:
    case WK_CLAIM_UNPROVEN:
    case WK_CLAIM_DISPUTED:
    case WK_CLAIM_COPY:
        return "This cluster will own the folder or bucket of the attachments, and delete the "
               "files that have ended here. Any other cluster that uses it loses those files, even "
               "if its messages carry them. Go on only if this is the cluster that serves users.";
    default: return NULL;
    }
}

void wk_file_owner_choose(wkim_node *n)
{
    struct wk_file_owner *o = n->file_owner;

    pthread_mutex_lock(&o->lock);
    o->shown.is_choosing = o->is_chosen = o->is_asked = true;
    pthread_mutex_unlock(&o->lock);
    wk_job_wake(n, WK_JOB_OWNERSHIP);
}
