#include "http/health/certificates.h"

#include <string.h>
#include <sys/stat.h>

#include "base/folder.h"
#include "base/mem.h"
#include "config/load/tls.h"
#include "link/link.h"

static const struct {
    const char *key, *label;
    const char *needs; /* the file is unused while this key is empty */
    enum { LISTENER, LINK, OUTGOING } user;
} files[WK_CERTIFICATES] = {
    { "tlsConfig.certFile", "tls", "tlsAddr", LISTENER },
    { "wssConfig.certFile", "wss", "wssAddr", LISTENER },
    { "cluster.tls.certFile", "cluster", NULL, LINK },
    { "cluster.tls.caFile", "cluster_ca", NULL, LINK },
    { "outbound.caFile", "outbound_ca", NULL, OUTGOING },
    { "webhook.grpcTls.certFile", "grpc", "webhook.grpcAddr", OUTGOING },
    { "webhook.grpcTls.caFile", "grpc_ca", "webhook.grpcAddr", OUTGOING },
    { "cluster.discovery.etcd.certFile", "etcd", NULL, OUTGOING },
    { "cluster.discovery.etcd.caFile", "etcd_ca", NULL, OUTGOING },
    { "cluster.discovery.kubernetes.caFile", "kubernetes_ca", NULL, OUTGOING },
};

void wk_certificates_read(struct wk_certificates *c, bool listeners, bool outgoing)
{
    const bool loaded[] = { [LISTENER] = listeners, [LINK] = true, [OUTGOING] = outgoing };
    struct wk_link_expiry link = { 0 };
    struct stat st;

    if (c->links)
        link = wk_links_expiry(c->links);
    for (int i = 0; i < WK_CERTIFICATES; i++) {
        struct wk_certificate_file *f = &c->of[i];
        const bool is_ca = strstr(files[i].key, ".caFile") != NULL;
        const int64_t in_link_s = is_ca ? link.ca_s : link.cert_s;

        if (files[i].user == LINK && in_link_s) {
            f->expires_s = in_link_s;
            continue;
        }
        if (!f->path || !loaded[files[i].user] || stat(f->path, &st) != 0)
            continue;
        const uint64_t stamp =
            (uint64_t)st.st_ctim.tv_sec * 1000000000 + (uint64_t)st.st_ctim.tv_nsec;
        const int64_t expires_s = stamp == f->stamp ? -1 : wk_tls_expiry(f->path, is_ca);

        if (expires_s > 0) {
            f->expires_s = expires_s;
            f->stamp = stamp;
        }
    }
}

bool wk_certificates_init(struct wk_certificates *c, const wkim_config *cfg, struct wk_links *links)
{
    c->links = links;
    c->warning_s = wkim_config_int(cfg, "manager.certificateWarning") / 1000;
    for (int i = 0; i < WK_CERTIFICATES; i++) {
        const char *path = wkim_config_get(cfg, files[i].key);

        if (!*path || (files[i].needs && !*wkim_config_get(cfg, files[i].needs)))
            continue;
        c->of[i] = (struct wk_certificate_file){ .key = files[i].key,
                                                 .label = files[i].label,
                                                 .path = wk_folder_absolute(path) };
        if (!c->of[i].path)
            return false;
    }
    wk_certificates_read(c, true, true);
    return true;
}

void wk_certificates_fini(struct wk_certificates *c)
{
    for (int i = 0; i < WK_CERTIFICATES; i++)
        wk_free(c->of[i].path);
}
