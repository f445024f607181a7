/* Lists of problems, as JSON arrays of {key, severity, holds, text, advice, manual, node, n,
 * since_ms}. */
#ifndef WK_NODE_HEALTH_PROBLEM_H
#define WK_NODE_HEALTH_PROBLEM_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

enum wk_severity { WK_SEVERITY_CRITICAL, WK_SEVERITY_DEGRADED, WK_SEVERITY_NOTICE, WK_SEVERITIES };
extern const char *const wk_severity_names[WK_SEVERITIES];

enum wk_problem_kind {
#define WK_PROBLEM(id, ...) WK_PROBLEM_##id,
#include "node/health/problems.def"
#undef WK_PROBLEM
    WK_PROBLEM_KINDS
};

/* The column `holds` of problems.def, and the member `holds` of a problem. */
enum wk_holds {
    WK_HOLDS_NONE,
    WK_HOLDS_UNAFFECTED,
    WK_HOLDS_OTHERS,
    WK_HOLDS_ALL,
    WK_HOLDS_PENDING /* It is a pending change, whose key has no row. */
};
enum wk_holds wk_problem_holds(const json_t *problem);
/* Whether both have one key and hold the same nodes. */
bool wk_problem_is_alike(const json_t *a, const json_t *b);

/* node 0: the whole cluster.  Returns the problem, borrowed, so that the caller can set `since_ms`,
 * or a `subject` where a node can have several of one kind.  NULL: no memory. */
json_t *wk_problem_add(json_t *list, enum wk_problem_kind kind, long long node, long long n,
                       const char *format, ...) __attribute__((format(printf, 5, 6)));
json_t *wk_problem_add_wait(json_t *list, const json_t *wait);
void wk_problem_set_severity(json_t *problem, enum wk_severity severity);
bool wk_problem_has_severity(const json_t *problem, enum wk_severity severity);
bool wk_problem_is(const json_t *problem, const char *key);
json_t *wk_problem_find(const json_t *list, const char *key, long long node); /* borrowed */
/* Gives each problem the start time that it had in *before, which then becomes a copy of list. */
void wk_problem_track(json_t *list, json_t **before, uint64_t now_ms);

#endif
