/* When the certificates in use expire.  A renewed file counts only once its user has loaded it. */
#ifndef WK_HTTP_HEALTH_CERTIFICATES_H
#define WK_HTTP_HEALTH_CERTIFICATES_H

#include <stdbool.h>
#include <wkim/config.h>

#define WK_CERTIFICATES 10

struct wk_links;

struct wk_certificates {
    struct wk_links *links; /* NULL on a single node */
    int64_t warning_s;
    struct wk_certificate_file {
        const char *key, *label; /* in the configuration and in metrics */
        char *path;              /* NULL: not in use */
        int64_t expires_s;       /* Unix time; 0: unknown */
        uint64_t stamp;          /* of the file that was read */
    } of[WK_CERTIFICATES];
};

/* False: no memory. */
bool wk_certificates_init(struct wk_certificates *c, const wkim_config *cfg,
                          struct wk_links *links);
void wk_certificates_fini(struct wk_certificates *c);
/* Reads the changed files of the users named.  The links reload by themselves, and tell what they
 * could load. */
void wk_certificates_read(struct wk_certificates *c, bool listeners, bool outgoing);

#endif
