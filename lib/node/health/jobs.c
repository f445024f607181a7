/* What the verdict says about the background jobs (node/jobs). */
#include "node/health/health.h"

#include "node/files/deleter.h"
#include "node/jobs/runner.h"

void wk_check_jobs(const wkim_node *n, long long id, json_t *list)
{
    bool has_backlog = false;

    for (enum wk_job_kind kind = 0; kind < WK_JOBS; kind++) {
        const struct wk_job_status s = wk_job_status(n, kind);
        const bool is_backlog = s.problem == WK_PROBLEM_ATTACHMENTS_BACKLOG;

        /* A bucket that fails stops both erasure and deletion, and a cause is listed once. */
        if (s.problem == WK_JOB_REPORTED_ELSEWHERE || (is_backlog && has_backlog))
            continue;
        has_backlog |= is_backlog;
        const uint64_t count = is_backlog ? wk_file_deleter_figures(n).deleting : 0;
        json_t *problem = wk_problem_add(list, s.problem, id, (long long)count,
                                         "%s on node %lld: %s", s.text, id, s.cause);

        if (s.problem == WK_PROBLEM_JOB_DELAYED)
            json_object_set_new(problem, "subject", json_string(s.name));
    }
}
