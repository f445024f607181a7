/* What the verdict says about the owner of the folder or bucket (node/files/claim.c). */
#include "node/health/health.h"

#include "node/files/owner.h"

void wk_check_file_owner(const wkim_node *n, long long id, json_t *list)
{
    static const struct {
        enum wk_problem_kind kind;
        const char *text;
    } states[] = {
        [WK_CLAIM_UNPROVEN] = { WK_PROBLEM_ATTACHMENTS_UNOWNED,
                                "deletes no attachments, because another cluster may use the" },
        [WK_CLAIM_ELSEWHERE] = { WK_PROBLEM_ATTACHMENTS_ELSEWHERE,
                                 "takes no uploads, because this cluster's id is not in the" },
        [WK_CLAIM_DISPUTED] = { WK_PROBLEM_ATTACHMENTS_DISPUTED,
                                "deletes no attachments, because another cluster claims the" },
        [WK_CLAIM_COPY] = { WK_PROBLEM_ATTACHMENTS_COPY,
                            "belongs to a copy, which deletes no attachments: another cluster "
                            "owns the" },
    };
    const struct wk_file_ownership o = wk_file_ownership(n);
    const char *place = o.is_bucket ? "bucket" : "folder";

    if (o.state == WK_CLAIM_REHEARSAL)
        wk_problem_add(list, WK_PROBLEM_REHEARSAL, id, 0,
                       "node %lld belongs to a rehearsal, which deletes no attachments, sends no "
                       "webhooks or notifications, and makes no backups",
                       id);
    else if (o.state == WK_CLAIM_WAITS)
        wk_problem_add(
            list, WK_PROBLEM_ATTACHMENTS_WAITING, id, (long long)o.wait_s,
            "node %lld deletes no attachments for another %lld minutes, while it watches "
            "whether another cluster uses the %s",
            id, (long long)(o.wait_s + 59) / 60, place);
    else if (o.state != WK_CLAIM_UNKNOWN && o.state != WK_CLAIM_OWNER)
        wk_problem_add(list, states[o.state].kind, id, 0, "node %lld %s %s", id,
                       states[o.state].text, place);
}
