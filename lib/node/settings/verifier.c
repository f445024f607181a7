#include "node/settings/verifier.h"

#include <jansson.h>

#include "node/node.h"

static enum im_refusal verifier_check(const struct im_verifier *front,
                                      const struct im_credentials *login, struct im_grant *out)
{
    struct wkim_node *n = WK_CONTAINER(front, struct wkim_node, verifier.front);

    pthread_rwlock_rdlock(&n->verifier.lock);
    const struct im_verifier *v = n->verifier.current;
    const enum im_refusal why = v ? v->check(v, login, out) : IM_REFUSED_TOKEN_UNKNOWN;
    pthread_rwlock_unlock(&n->verifier.lock);
    return why;
}

void wk_node_verifier_init(struct wkim_node *n)
{
    n->verifier.front.check = verifier_check;
    n->verifier.lock = (pthread_rwlock_t)PTHREAD_RWLOCK_INITIALIZER;
}

void wk_node_verifier_set(struct wkim_node *n, struct im_verifier *v)
{
    pthread_rwlock_wrlock(&n->verifier.lock);
    im_verifier_free(atomic_exchange(&n->verifier.current, v));
    pthread_rwlock_unlock(&n->verifier.lock);
}

bool wk_node_verifier_problem(struct wkim_node *n, char *text, size_t cap)
{
    pthread_rwlock_rdlock(&n->verifier.lock);
    const struct im_verifier *v = n->verifier.current;
    const bool found = v && v->problem(v, text, cap);
    pthread_rwlock_unlock(&n->verifier.lock);
    return found;
}

json_t *wk_node_verifier_report(struct wkim_node *n)
{
    pthread_rwlock_rdlock(&n->verifier.lock);
    const struct im_verifier *v = n->verifier.current;
    json_t *report = v ? v->report(v, wk_clock_wall_ms(n->clock)) : json_object();
    pthread_rwlock_unlock(&n->verifier.lock);
    return report;
}
