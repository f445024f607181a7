/* The msg.before_send webhook of a node that has no service. */
#include "outbound/before_send.h"

#include "node/node.h"
#include "node/settings/plain.h"
#include "outbound/tls.h"

struct wk_moderator {
    struct wk_out_tls *tls;
    struct wk_before_send *hook;
};

int wk_moderator_start(struct wk_moderator **out, wkim_node *n, wkim_error *err)
{
    struct wk_moderator *m = *out = wk_calloc(1, sizeof(*m));

    if (!m)
        return wk_fail(err, WKIM_ENOMEM, "webhook.before_send: out of memory");
    const int rc = wk_out_tls_new(&m->tls, n->cfg, &n->log);
    if (rc == WKIM_OK)
        return wk_before_send_start(&m->hook, n, n->cfg, &n->log, m->tls, err);
    *err = *wkim_last_error();
    return rc;
}

void wk_moderator_stop(struct wk_moderator *m)
{
    wk_before_send_stop(m->hook);
    wk_out_tls_free(m->tls);
    wk_free(m);
}
