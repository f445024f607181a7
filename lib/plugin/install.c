/* Downloads the plugins of plugin.install into the plugin folder, on a thread of its own. */
#include "plugin/internal.h"

#include <errno.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/folder.h"
#include "outbound/curl_loop.h"

#if defined(__x86_64__)
#define GO_ARCH "amd64"
#elif defined(__aarch64__)
#define GO_ARCH "arm64"
#else
#define GO_ARCH ""
#endif
#define BYTES_MAX ((size_t)1 << 30)
#define STALL_S 30L
#define CHECKSUM "#sha256="

struct plugin_installer {
    struct wk_plugins *host;
    struct wk_curl_loop loop;
};

struct download {
    FILE *file;
    EVP_MD_CTX *digest;
    size_t bytes;
};

static void install_expand(struct wk_buf *out, const char *url)
{
    while (*url) {
        const char *end = strncmp(url, "${", 2) == 0 ? strchr(url, '}') : NULL;

        if (!end)
            wk_buf_u8(out, (uint8_t)*url);
        else if (strncmp(url, "${os}", 5) == 0)
            wk_buf_printf(out, "linux");
        else if (strncmp(url, "${arch}", 7) == 0)
            wk_buf_printf(out, "%s", GO_ARCH);
        url = (end ? end : url) + 1;
    }
    wk_buf_u8(out, 0);
}

static size_t install_write(char *p, size_t size, size_t n, void *user)
{
    struct download *d = user;

    d->bytes += size * n;
    return d->bytes <= BYTES_MAX && EVP_DigestUpdate(d->digest, p, size * n)
               ? fwrite(p, size, n, d->file)
               : 0;
}

/* This and the next two functions return the cause of a failure, or NULL. */
static const char *install_transfer(struct wk_curl_loop *loop, const char *url, struct download *d)
{
    struct wk_curl c;

    if (!wk_curl_init(&c, loop, url, 0)) {
        wk_curl_fini(&c);
        return "out of memory";
    }
    CURL *e = c.easy;
    (void)curl_easy_setopt(e, CURLOPT_PROXY, NULL); /* that of the environment */
    *c.name = 0;                                    /* perhaps only that proxy can resolve it */
    (void)curl_easy_setopt(e, CURLOPT_PROTOCOLS_STR,
                           strncasecmp(url, "https:", 6) == 0 ? "https" : "http,https");
    (void)curl_easy_setopt(e, CURLOPT_FOLLOWLOCATION, 1L);
    (void)curl_easy_setopt(e, CURLOPT_MAXREDIRS, 10L);
    (void)curl_easy_setopt(e, CURLOPT_CONNECTTIMEOUT, STALL_S);
    (void)curl_easy_setopt(e, CURLOPT_LOW_SPEED_LIMIT, 1L);
    (void)curl_easy_setopt(e, CURLOPT_LOW_SPEED_TIME, STALL_S);
    (void)curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, install_write);
    (void)curl_easy_setopt(e, CURLOPT_WRITEDATA, d);
    const CURLcode rc = wk_curl_perform(&c);
    const long status = c.status;
    wk_curl_fini(&c);
    if (rc != CURLE_OK)
        return d->bytes > BYTES_MAX ? "the file is larger than 1 GiB" : curl_easy_strerror(rc);
    return status == 200 ? NULL : "the HTTP status is not 200";
}

static const char *install_verify(struct download *d, const char *fragment)
{
    unsigned char digest[32] = { 0 };
    char actual[sizeof(CHECKSUM) + 2 * sizeof(digest)] = CHECKSUM;

    if (!fragment)
        return NULL;
    (void)EVP_DigestFinal_ex(d->digest, digest, NULL);
    for (size_t i = 0; i < sizeof(digest); i++)
        (void)snprintf(actual + strlen(CHECKSUM) + 2 * i, 3, "%02x", digest[i]);
    return strcasecmp(actual, fragment) == 0 ? NULL : "the SHA-256 checksum does not match";
}

static const char *install_download(struct plugin_installer *in, const char *url, const char *path)
{
    char *partial = wk_format("%s/.download", in->host->folder);
    struct download d = { .file = partial ? fopen(partial, "we") : NULL };
    const char *cause = d.file ? "out of memory" : strerror(errno);

    if (d.file) {
        d.digest = EVP_MD_CTX_new();
        if (d.digest && EVP_DigestInit_ex(d.digest, EVP_sha256(), NULL))
            cause = install_transfer(&in->loop, url, &d);
        if (!cause)
            cause = install_verify(&d, strchr(url, '#'));
        if (!cause && (fflush(d.file) != 0 || fchmod(fileno(d.file), 0755) != 0 ||
                       fsync(fileno(d.file)) != 0 || rename(partial, path) != 0))
            cause = strerror(errno);
        (void)fclose(d.file);
        (void)unlink(partial);
        EVP_MD_CTX_free(d.digest);
    }
    wk_free(partial);
    return cause;
}

/* The log gets the file name only, because a URL may hold credentials. */
static void install_one(struct plugin_installer *in, const char *url)
{
    const char *end = url + strcspn(url, "?#"), *start = end, *cause = NULL;
    char name[WK_PLUGIN_NO_BYTES_MAX + 2];

    while (start > url && start[-1] != '/')
        start--;
    (void)snprintf(name, sizeof(name), "%.*s", (int)(end - start), start);
    char *path = wk_format("%s/%s", in->host->folder, name);
    if (!plugin_file_name_is_valid(name))
        cause = "the path of the URL must end in .wkp";
    else if (path && wk_folder_has(path) != 1)
        cause = install_download(in, url, path);
    if (cause)
        plugin_log(in->host, WKIM_LOG_ERROR, "plugin_install_failed", name, wk_str(cause));
    wk_free(path);
}

static void *install_main(void *user)
{
    struct plugin_installer *in = user;
    const char *item;

    (void)pthread_setname_np(pthread_self(), "wk-install");
    for (size_t i = 0;
         !in->loop.stop && i < wkim_config_list(in->host->config, "plugin.install", i, &item);
         i++) {
        struct wk_buf url = WK_BUF_INIT;

        install_expand(&url, item);
        if (!url.oom)
            install_one(in, (const char *)url.p);
        wk_buf_fini(&url);
    }
    return NULL;
}

void plugin_installer_start(struct wk_plugins *h)
{
    wkim_error err = { .text = "out of memory" };
    const char *item;

    if (!wkim_config_list(h->config, "plugin.install", 0, &item))
        return;
    struct plugin_installer *in = h->installer = wk_calloc(1, sizeof(*in));
    if (in)
        in->host = h;
    if (!in || wk_curl_loop_init(&in->loop, h->tls, 1) != 0 ||
        wk_curl_loop_start(&in->loop, install_main, in, "plugin.install", &err) != WKIM_OK)
        plugin_log(h, WKIM_LOG_ERROR, "plugin_install_failed", "", wk_str(err.text));
}

void plugin_installer_free(struct plugin_installer *installer)
{
    if (!installer)
        return;
    wk_curl_loop_stop(&installer->loop);
    wk_curl_loop_fini(&installer->loop);
    wk_free(installer);
}
