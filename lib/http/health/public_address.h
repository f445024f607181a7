/* Watches the way by which users reach the cluster: external.watchUrl and external.proxyAddr.
 *
 * Threads: start and stop by one, wk_check_public_address by any.  NULL has nothing to watch. */
#ifndef WK_HTTP_HEALTH_PUBLIC_ADDRESS_H
#define WK_HTTP_HEALTH_PUBLIC_ADDRESS_H

#include <jansson.h>
#include <wkim/config.h>

struct wk_out_tls;
struct wk_public_address;
struct wk_status;

/* Stop *out also after a failure.  False: no memory or no thread. */
bool wk_public_address_start(struct wk_public_address **out, const wkim_config *cfg,
                             struct wk_out_tls *tls);
void wk_public_address_stop(struct wk_public_address *p);
/* Appends the problems that the latest requests have shown. */
void wk_check_public_address(struct wk_public_address *p, const struct wk_status *s, json_t *list);

#endif
