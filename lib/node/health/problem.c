#include "node/health/problem.h"

#include <string.h>

#include "base/doc.h"

const char *const wk_severity_names[WK_SEVERITIES] = { "critical", "degraded", "notice" };

static const char *const holds_names[] = { [WK_HOLDS_NONE] = "none",
                                           [WK_HOLDS_UNAFFECTED] = "unaffected",
                                           [WK_HOLDS_OTHERS] = "others",
                                           [WK_HOLDS_ALL] = "all",
                                           [WK_HOLDS_PENDING] = "pending" };

static const struct kind {
    const char *key;
    enum wk_severity severity;
    enum wk_holds holds;
    const char *manual, *advice, *advice_zh;
} kinds[WK_PROBLEM_KINDS] = {
#define WK_PROBLEM(id, key, severity, holds, ...)                                                  \
    { key, WK_SEVERITY_##severity, WK_HOLDS_##holds, "docs/" __VA_ARGS__ },
#include "node/health/problems.def"
};

bool wk_problem_has_severity(const json_t *problem, enum wk_severity severity)
{
    return strcmp(wk_doc_str(problem, "severity"), wk_severity_names[severity]) == 0;
}

bool wk_problem_is(const json_t *problem, const char *key)
{
    return strcmp(wk_doc_str(problem, "key"), key) == 0;
}

/* The row with the problem's key and advice.  Another release may word its advice differently, and
 * then gets the first row with the key.  NULL: there is none. */
static const struct kind *problem_kind(const json_t *problem)
{
    const struct kind *first = NULL;

    for (const struct kind *kind = kinds; kind < kinds + WK_PROBLEM_KINDS; kind++) {
        if (!wk_problem_is(problem, kind->key))
            continue;
        if (strcmp(wk_doc_str(problem, "advice"), kind->advice) == 0)
            return kind;
        first = first ? first : kind;
    }
    return first;
}

static enum wk_holds problem_holds_by_row(const json_t *problem)
{
    const struct kind *kind = problem_kind(problem);

    if (!kind)
        return WK_HOLDS_PENDING;
    return wk_problem_has_severity(problem, WK_SEVERITY_NOTICE) ? WK_HOLDS_NONE : kind->holds;
}

void wk_problem_set_severity(json_t *problem, enum wk_severity severity)
{
    json_object_set_new(problem, "severity", json_string(wk_severity_names[severity]));
    json_object_set_new(problem, "holds", json_string(holds_names[problem_holds_by_row(problem)]));
}

static json_t *problem_advice(const char *advice, const json_t *problem)
{
    const char *gap = strstr(advice, "{node}");

    if (!gap)
        return json_string(advice);
    return json_sprintf("%.*s%lld%s", (int)(gap - advice), advice,
                        (long long)wk_doc_int(problem, "node"), gap + strlen("{node}"));
}

static json_t *problem_append(json_t *list, const struct kind *kind, json_t *take)
{
    if (kind)
        json_object_update_new(take, json_pack("{s:o, s:o, s:s}", "advice",
                                               problem_advice(kind->advice, take), "advice_zh",
                                               problem_advice(kind->advice_zh, take), "manual",
                                               kind->manual));
    wk_problem_set_severity(take, kind ? kind->severity : WK_SEVERITY_NOTICE);
    return json_array_append_new(list, take) == 0 ? take : NULL;
}

json_t *wk_problem_add(json_t *list, enum wk_problem_kind kind, long long node, long long n,
                       const char *format, ...)
{
    char text[600];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    return problem_append(
        list, &kinds[kind],
        json_pack("{s:s, s:o, s:o*, s:I}", "key", kinds[kind].key, "text",
                  wk_doc_text((wkim_slice){ (const uint8_t *)text, strlen(text) }), "node",
                  node ? json_integer(node) : NULL, "n", (json_int_t)n));
}

bool wk_problem_is_alike(const json_t *a, const json_t *b)
{
    return wk_problem_is(a, wk_doc_str(b, "key")) && wk_problem_holds(a) == wk_problem_holds(b);
}

json_t *wk_problem_add_wait(json_t *list, const json_t *wait)
{
    return problem_append(list, problem_kind(wait), json_deep_copy(wait));
}

/* The previous release does not say it.  A word of a later one may mean anything. */
enum wk_holds wk_problem_holds(const json_t *problem)
{
    const char *said = json_string_value(json_object_get(problem, "holds"));

    if (!said)
        return problem_holds_by_row(problem);
    for (enum wk_holds holds = WK_HOLDS_NONE; holds <= WK_HOLDS_PENDING; holds++) {
        if (strcmp(said, holds_names[holds]) == 0)
            return holds;
    }
    return WK_HOLDS_ALL;
}

json_t *wk_problem_find(const json_t *list, const char *key, long long node)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *problem = json_array_get(list, i);

        if (wk_problem_is(problem, key) && wk_doc_int(problem, "node") == node)
            return problem;
    }
    return NULL;
}

static bool problem_is_same(const json_t *a, const json_t *b)
{
    return wk_problem_is(a, wk_doc_str(b, "key")) &&
           wk_doc_int(a, "node") == wk_doc_int(b, "node") &&
           wk_doc_int(a, "slot") == wk_doc_int(b, "slot") &&
           strcmp(wk_doc_str(a, "subject"), wk_doc_str(b, "subject")) == 0;
}

void wk_problem_track(json_t *list, json_t **before, uint64_t now_ms)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *problem = json_array_get(list, i);
        json_int_t since = wk_doc_int(problem, "since_ms");

        for (size_t k = 0; !since && k < json_array_size(*before); k++)
            if (problem_is_same(problem, json_array_get(*before, k)))
                since = wk_doc_int(json_array_get(*before, k), "since_ms");
        json_object_set_new(problem, "since_ms", json_integer(since ? since : (json_int_t)now_ms));
    }
    json_decref(*before);
    *before = json_deep_copy(list);
}
