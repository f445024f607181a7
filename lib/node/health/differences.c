/* Names the settings in which nodes differ.  Guests can read the verdict, so it gives no values. */
#include "node/health/health.h"

#include <string.h>

#include "node/settings/compare.h"

static json_t *differences_add_switch(json_t *list, const struct wk_difference *d)
{
    return wk_problem_add(list, WK_PROBLEM_BEHAVIOUR_DIFFERS, d->node, d->other_node,
                          "the key compat differs: node %u has %s %s, and node %u has it %s",
                          d->node, d->compat_switch, d->is_set ? "on" : "off", d->other_node,
                          d->is_set ? "off" : "on");
}

static const char *const reloadable[] = {
#define SERVICE(condition, setter, ...) __VA_ARGS__,
#define NODE(condition, setter, ...) __VA_ARGS__,
#define NUMBER(member, key) key,
#include "node/settings/live.def"
};

/* The kinds differ in their advice. */
static enum wk_problem_kind differences_kind(const struct wk_difference *d)
{
    if (d->pauses_webhooks)
        return WK_PROBLEM_WEBHOOK_ADDRESS_DIFFERS;
    if (strcmp(d->key, "cluster.joinToken") == 0)
        return WK_PROBLEM_JOIN_TOKEN_DIFFERS;
    for (size_t i = 0; i < sizeof(reloadable) / sizeof(*reloadable); i++)
        if (strcmp(d->key, reloadable[i]) == 0)
            return WK_PROBLEM_SETTING_DIFFERS;
    return WK_PROBLEM_FIXED_SETTING_DIFFERS;
}

static json_t *differences_add_key(json_t *list, const struct wk_difference *d)
{
    const char *relation = "has another value than";

    if (d->is_set != d->other_is_set)
        relation = d->is_set ? "has it on, unlike" : "has it off or empty, unlike";
    return wk_problem_add(list, differences_kind(d), d->node, d->other_node,
                          "%s differs: node %u %s node %u", d->key, d->node, relation,
                          d->other_node);
}

static void differences_add(void *list, const struct wk_difference *d)
{
    json_t *problem =
        d->compat_switch ? differences_add_switch(list, d) : differences_add_key(list, d);

    json_object_set_new(problem, "subject",
                        json_string(d->compat_switch ? d->compat_switch : d->key));
}

void wk_check_differences(const wkim_node *n, const struct wk_status *s, json_t *list)
{
    wk_compare_differences(n, &s->members, differences_add, list);
}
