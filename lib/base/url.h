#ifndef WK_BASE_URL_H
#define WK_BASE_URL_H
#include <stdbool.h>
#include <string.h>

/* Whether the text after a URL's :// begins with an IP address. */
static inline bool wk_url_host_is_ip(const char *host)
{
    return *host == '[' || strspn(host, "0123456789.") == strcspn(host, ":/");
}
#endif
