/* When the certificates in use expire.  A renewed file counts only once its user has loaded it. */
#ifndef WK_HTTP_HEALTH_CERTIFICATES_H
#define WK_HTTP_HEALTH_CERTIFICATES_H

#include <stdbool.h>
#include <wkim/config.h>

#define WK_CERTIFICATES 10

struct wk_certificates {
    int64_t warning_s;
    struct wk_certificate_file {
        const char *key, *label; /* in the configuration and in metrics */
        char *path;              /* NULL: not in use */
        int64_t expires_s;       /* Unix time; 0: unknown */
        uint64_t stamp;          /* of the file that was read */
    } of[WK_CERTIFICATES];
};

bool wk_certificates_init(struct wk_certificates *c, const wkim_config *cfg); /* false: no memory */
void wk_certificates_fini(struct wk_certificates *c);
/* Reads the changed files of the cluster link, which reloads by itself, and of the users named. */
void wk_certificates_read(struct wk_certificates *c, bool listeners, bool outgoing);

#endif
