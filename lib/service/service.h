/* The object behind wkim/service.h.  One thread at a time uses it. */
#ifndef WK_SERVICE_SERVICE_H
#define WK_SERVICE_SERVICE_H

#include <stdbool.h>
#include <wkim/wkim.h>

#include "base/logger.h"
#include "service/signin.h"
#include "service/token.h"

struct wkim_service {
    wkim_service_options options;
    char *demo_dir;        /* owned; options.demo_dir points to it */
    char *console_dir;     /* owned; options.console_dir points to it */
    wkim_config *config;   /* owned; as it was at the start */
    wkim_config *given;    /* owned; the same before ports were chosen for 0 */
    wkim_config *reloaded; /* owned; the last one that a reload applied, or NULL */
    wkim_node *node;
    const struct wk_log *log; /* the node's */
    struct wk_log_ring *log_ring;
    struct wk_out_tls *tls;
    struct wk_standby *standby; /* while the node starts */
    struct wk_http *http;
    struct wk_plugins *plugins;
    struct wk_fulltext *fulltext;       /* NULL: search is off */
    struct wk_out *webhooks;            /* NULL: none are configured */
    struct wk_out_source *source;       /* NULL: no data source is configured */
    uint64_t started_ms;                /* monotonic time of the node's start */
    uint64_t reported_s;                /* how long it had waited at the last not_ready event */
    struct wk_before_send *before_send; /* NULL: msg.before_send is disabled */
    struct wk_jwks *jwks;               /* NULL: clientJwt.jwks is not set */
    struct wk_signin signin;
    struct wk_service_token token;
    struct wk_registry *registries;
    struct wk_port *ports; /* owned */
    size_t n_ports;
    bool serving;
    wkim_error ended; /* why it cannot serve any more; WKIM_OK while it can */
};

/* banner.c: logs how many clients fit into the open-file limit. */
void wk_banner_files(struct wkim_service *s);
/* Logs the open ports, and warns of settings that leave them unprotected. */
void wk_banner_ready(struct wkim_service *s);

/* pages.c: the folder of the library's own page of that name.  It need not exist, because a page
 * may be built after the start.  Owned: wk_free.  NULL: no memory. */
char *wk_pages_folder(const char *name);

/* ports.c: lists the listeners, and reserves a port for each with port 0 until the release. */
int wk_ports_choose(struct wkim_service *s);
void wk_ports_release(struct wkim_service *s);

/* reload.c: gives the running node and HTTP the keys of cfg that can change at run time. */
int wk_reload_apply(struct wkim_service *s, const wkim_config *cfg);

#endif
