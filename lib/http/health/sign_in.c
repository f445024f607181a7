/* Checks how clients sign in.
 *
 * A JWT is checked by the leader of its user's slot.  So one node with other keys locks users out
 * of all nodes, and no node sees a fault of its own.  Each node therefore reports digests of what
 * it accepts (jwt/clients.c), and the overview compares them.  Keys differ during every rotation,
 * which is harmless while the nodes share a key and nobody uses the others.  Nodes without replicas
 * check no tokens, so they are left out. */
#include "http/health/monitor.h"

#include <string.h>

#include "config/config.h"
#include "http/manager/respond.h"
#include "node/node.h"

#define KEYS "clientJwt.keys"
#define PROVIDER_KEYS "clientJwt.jwks"

/* What one node accepts, compared with another.  A higher value is worse. */
enum gap { GAP_NONE, GAP_UNUSED_KEY, GAP_USED_KEY, GAP_NOTHING_IN_COMMON };

struct difference {
    enum gap gap;
    const char *setting;
    long long other_node;
};

void wk_check_sign_in(wkim_node *n, long long id, json_t *list)
{
    char cause[200];

    if (wk_node_verifier_problem(n, cause, sizeof(cause)))
        wk_problem_add(list, WK_PROBLEM_JWKS_UNAVAILABLE, id, 0,
                       "node %lld cannot refresh clientJwt.jwks: %s", id, cause);
    if (!wk_config_exposes_sign_in(n->cfg))
        return;
    json_t *problem = wk_problem_add(list, WK_PROBLEM_SIGN_IN_OPEN, id, 0,
                                     "node %lld has demo.openSignIn on an address that other "
                                     "machines may reach",
                                     id);

    if (strcmp(wkim_config_get(n->cfg, "mode"), "test") == 0)
        wk_problem_set_severity(problem, WK_SEVERITY_NOTICE);
}

/* The report in the i-th answer, or NULL if that node is not compared. */
static json_t *sign_in_of(const struct wk_status *s, const json_t *answers, size_t i)
{
    const json_t *answer = json_array_get(answers, i);
    const struct wk_status_node *node = wk_status_node(s, (uint64_t)wk_doc_int(answer, "node_id"));

    if (!node || !node->replicas)
        return NULL;
    return json_object_get(json_object_get(answer, "body"), "sign_in");
}

/* Compares the two nodes' values of one setting. */
static enum gap sign_in_gap(const json_t *own, const json_t *other, const char *setting)
{
    const json_t *accepted = json_object_get(own, setting);
    const bool fetches = json_is_true(json_object_get(own, "fetches"));
    /* A node that fetches from a provider gets a new key when the first token names it. */
    const bool needs_all = !strcmp(setting, KEYS) || (!strcmp(setting, PROVIDER_KEYS) && !fetches);
    size_t shared = 0, lacking = 0, lacking_used = 0;
    const char *digest;
    json_t *used;

    json_object_foreach(json_object_get(other, setting), digest, used)
    {
        const bool has = json_object_get(accepted, digest) != NULL;

        shared += has;
        lacking += !has;
        lacking_used += !has && json_is_true(used);
    }
    if (lacking && !shared && json_object_size(accepted))
        return GAP_NOTHING_IN_COMMON;
    if (!lacking || !needs_all)
        return GAP_NONE;
    return lacking_used ? GAP_USED_KEY : GAP_UNUSED_KEY;
}

/* The worst of what node i lacks against node k. */
static struct difference sign_in_compare(const struct wk_status *s, const json_t *answers, size_t i,
                                         size_t k)
{
    struct difference worst = { .other_node = wk_doc_int(json_array_get(answers, k), "node_id") };
    json_t *own = sign_in_of(s, answers, i), *other = sign_in_of(s, answers, k), *values;
    const char *setting;

    if (!own)
        return worst;
    json_object_foreach(other, setting, values)
    {
        const enum gap gap = sign_in_gap(own, other, setting);

        if (gap > worst.gap) {
            worst.gap = gap;
            worst.setting = setting;
        }
    }
    return worst;
}

/* The number of nodes with which node i has nothing in common. */
static size_t sign_in_conflicts(const struct wk_status *s, const json_t *answers, size_t i)
{
    size_t count = 0;

    for (size_t k = 0; k < json_array_size(answers); k++)
        count += sign_in_compare(s, answers, i, k).gap == GAP_NOTHING_IN_COMMON;
    return count;
}

static void sign_in_report(long long id, struct difference d, json_t *list)
{
    static const char *const texts[] = {
        [GAP_UNUSED_KEY] = "lacks a key, which nobody uses at present, of",
        [GAP_USED_KEY] = "lacks a key that users sign in with on",
        [GAP_NOTHING_IN_COMMON] = "has no value in common with",
    };
    const enum wk_problem_kind kind =
        d.gap == GAP_UNUSED_KEY ? WK_PROBLEM_SIGN_IN_ROTATING : WK_PROBLEM_SIGN_IN_DIFFERS;
    json_t *problem =
        wk_problem_add(list, kind, id, d.other_node, "%s differs: node %lld %s node %lld",
                       d.setting, id, texts[d.gap], d.other_node);

    json_object_set_new(problem, "subject", json_string(d.setting));
}

/* A conflict has two sides.  It is reported for the side that has more conflicts, or for both. */
void wk_check_sign_in_keys(const struct wk_status *s, const json_t *answers, json_t *list)
{
    const size_t n = json_array_size(answers);
    size_t most = 0;

    for (size_t i = 0; i < n; i++) {
        const size_t conflicts = sign_in_conflicts(s, answers, i);

        most = conflicts > most ? conflicts : most;
    }
    for (size_t i = 0; i < n; i++) {
        const bool is_odd = most && sign_in_conflicts(s, answers, i) == most;
        struct difference worst = { 0 };

        for (size_t k = 0; k < n; k++) {
            const struct difference d = sign_in_compare(s, answers, i, k);

            if (d.gap > worst.gap && (is_odd || d.gap != GAP_NOTHING_IN_COMMON))
                worst = d;
        }
        if (worst.gap != GAP_NONE)
            sign_in_report(wk_doc_int(json_array_get(answers, i), "node_id"), worst, list);
    }
}
