/* What the plan of a continued import would remove.  It is told before anything is written, and a
 * loss that is more likely a wrong export than a deletion ends the import. */
#include "node/api/import_plan.h"

#include "im/profile.h"

static bool loss_is_most(const struct import_plan *p, const struct import_chat *c)
{
    /* An interrupted import may have dropped messages that it has yet to add again. */
    const uint64_t remaining = p->i->resumed ? c->n_kept + c->read : c->stored - c->lost;

    return c->lost > remaining;
}

static int loss_tell(struct import_plan *p, const struct import_chat *c)
{
    const wkim_import_options *opt = p->i->opt;
    struct im_profile profile;

    if (!opt->missing || !(c->lost || c->n_kept || c->left || c->stayed))
        return WKIM_OK;
    wk_buf_clear(&p->stored);
    const int rc = im_profile_get(p->i->node->store, c->slot, &c->key, &p->stored, &profile);
    if (rc != WKIM_OK)
        return rc;
    opt->missing(opt->user, &(wkim_import_missing){ .size = sizeof(wkim_import_missing),
                                                    .channel_id = c->key.id,
                                                    .channel_type = c->key.type,
                                                    .name = profile.name,
                                                    .messages = c->stored,
                                                    .deleted = c->lost,
                                                    .kept = c->n_kept,
                                                    .members_removed = c->left,
                                                    .members_kept = c->stayed });
    return WKIM_OK;
}

/* An outdated export would also bring back former texts and members. */
static int loss_check_age(const struct import_plan *p, const struct import_chat *c, wkim_error *err)
{
    const bool has_everything = p->coverage.since_is_exact && !p->coverage.since_ms;

    if (has_everything || c->last_absent_ms <= p->last_ms || !c->read)
        return WKIM_OK;
    return wk_fail(err, WKIM_EINVAL,
                   "the node has messages from after the export's last one: take the newest "
                   "export, or give --allow-emptying if this is the newest");
}

static int loss_check_share(const struct import_plan *p, const struct import_chat *c,
                            wkim_error *err)
{
    const wkim_slice id = wk_slice_is_utf8(c->key.id) && c->key.id.n < 60 ? c->key.id : WK_LIT("?");

    if (!loss_is_most(p, c))
        return WKIM_OK;
    return wk_fail(err, WKIM_EINVAL,
                   "the import would delete all or most messages of the chat \"%.*s\": check that "
                   "the export is complete, and give --allow-emptying if it is",
                   (int)id.n, (const char *)id.p);
}

/* Unless the bundle has all files, a missing one is no sign that somebody has deleted it. */
static int loss_check_files(const struct import_plan *p, const struct import_chat *c,
                            wkim_error *err)
{
    if (!c->lost_files || wk_bundle_has_all_files(p->i->bundle))
        return WKIM_OK;
    return wk_fail(err, WKIM_EINVAL,
                   "the bundle lacks some files, so it may delete attachments of an earlier import "
                   "by mistake: convert with --files and all of them, or add --lossy to accept it");
}

static int loss_check(const struct import_plan *p, const struct import_chat *c, wkim_error *err)
{
    int rc = loss_check_files(p, c, err);

    if (rc != WKIM_OK || p->i->opt->allow_emptying)
        return rc;
    rc = loss_check_age(p, c, err);
    return rc == WKIM_OK ? loss_check_share(p, c, err) : rc;
}

int import_losses_judge(struct import_plan *p, wkim_error *err)
{
    int rc = WKIM_OK;

    for (struct import_chat *c = NULL; rc == WKIM_OK && (c = import_chat_next(p, c));)
        rc = c->refusal ? WKIM_OK : loss_tell(p, c);
    for (struct import_chat *c = NULL; rc == WKIM_OK && (c = import_chat_next(p, c));)
        rc = c->refusal ? WKIM_OK : loss_check(p, c, err);
    return rc;
}
