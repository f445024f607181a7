/* Finds mistakes in the addresses that clients are given.  The node never connects to them, so
 * nothing else would show that they cannot work. */
#include "config/config.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static bool address_has_scheme(const char *text, const char *scheme)
{
    const size_t n = strlen(scheme);

    if (strncasecmp(text, scheme, n) != 0)
        return false;
    return strncmp(text + n, "://", 3) == 0 ||
           (strcmp(scheme, "wss") != 0 && strncasecmp(text + n, "s://", 4) == 0);
}

/* For a host that wk_config_host_valid accepts. */
static const char *address_host_mistake(const char *host, size_t n)
{
    char text[INET_ADDRSTRLEN] = "";
    struct in_addr ip;

    if (*host == '[')
        return memchr(host, ':', n) ? NULL : "only an IPv6 address takes brackets";
    if (*host == '-' || host[n - 1] == '-' || memmem(host, n, ".-", 2) || memmem(host, n, "-.", 2))
        return "a part of the host name begins or ends with a hyphen";
    if (strspn(host, "0123456789.") < n)
        return NULL;
    if (n < sizeof(text))
        memcpy(text, host, n);
    if (inet_pton(AF_INET, text, &ip) != 1)
        return "an IPv4 address has four numbers, without leading zeros";
    return ntohl(ip.s_addr) >> 24 >= 224 ? "it is a multicast or reserved address" : NULL;
}

const char *wk_config_address_mistake(const char *text, const struct wk_config_address *form)
{
    const char *host, *separator = strstr(text, "://");
    const size_t n = wk_config_url_host(text, &host);
    const char *rest = host + n;
    const bool host_only = !form->scheme && !form->needs_port;
    struct in6_addr ip6;

    if (host_only && inet_pton(AF_INET6, text, &ip6) == 1)
        return NULL;
    for (const unsigned char *p = (const unsigned char *)text; *p; p++) {
        if (*p <= ' ' || strchr("\"<>{}\\#", *p))
            return "it contains a space or one of \"<>{}\\#";
    }
    if (form->scheme ? !address_has_scheme(text, form->scheme) : separator != NULL)
        return form->scheme ? "the scheme is missing or wrong" : "leave out the scheme";
    if (!form->scheme && host != text)
        return "leave out the user name";
    if (*rest == ':') {
        const size_t digits = strspn(++rest, "0123456789");
        const long port = digits ? strtol(rest, NULL, 10) : 0;

        if (host_only)
            return "leave out the port";
        if (port < 1 || port > 65535)
            return "the port must be a number from 1 to 65535";
        rest += digits;
    } else if (form->needs_port) {
        return "the port is missing";
    }
    if (*rest && (!form->scheme || !strchr("/?", *rest) || strncmp(rest, "//", 2) == 0))
        return "there is extra text after the host or port";
    if (*rest == '/' && (rest[1] == ':' || memmem(rest, strcspn(rest, "?"), "://", 3)))
        return "there is a port or a second address in the path";
    return address_host_mistake(host, n);
}

/* A browser writes an IPv6 address in its shortest form. */
static bool address_is_short_ipv6(const char *host, size_t n)
{
    char given[INET6_ADDRSTRLEN] = "", shortest[INET6_ADDRSTRLEN];
    struct in6_addr ip;

    if (n - 2 < sizeof(given))
        memcpy(given, host + 1, n - 2);
    if (inet_pton(AF_INET6, given, &ip) != 1 || strchr(given, '.') ||
        !inet_ntop(AF_INET6, &ip, shortest, sizeof(shortest)))
        return false;
    return strcasecmp(given, shortest) == 0 || strchr(shortest, '.');
}

static const char *address_scheme_mistake(const char *origin, size_t n)
{
    bool valid = isalpha((unsigned char)*origin);

    for (size_t i = 0; i < n; i++)
        valid &= isalnum((unsigned char)origin[i]) || strchr("+-.", origin[i]);
    if (!valid)
        return "it must begin with a scheme such as https";
    if (address_has_scheme(origin, "ws"))
        return "give the address of the page, which begins with http or https";
    if (strncasecmp(origin, "file:", 5) == 0)
        return "a page from a file sends null or file://";
    return NULL;
}

const char *wk_config_origin_mistake(const char *origin)
{
    const char *host, *separator = strstr(origin, "://");
    const size_t n = wk_config_url_host(origin, &host);
    const char *port = host + n;

    if (!separator || !separator[3]) /* *, null and file:// */
        return NULL;
    const char *mistake = address_scheme_mistake(origin, (size_t)(separator - origin));

    if (mistake)
        return mistake;
    for (const char *p = origin; *p; p++)
        if (*p & 0x80)
            return "it has a character outside ASCII; write an international name as xn--...";
    /* The host of an extension's or an app's own scheme can be any text. */
    if (!address_has_scheme(origin, "http"))
        return strpbrk(host, "\"',;<>") ? "it contains a quote or a separator" : NULL;
    if (!wk_config_host_valid(host, n))
        return "it has no valid host name or IP address";
    if (*port) {
        const bool is_number =
            *port == ':' && port[1] > '0' && !port[1 + strspn(port + 1, "0123456789")];

        if (!is_number || strtol(port + 1, NULL, 10) > 65535)
            return "the port must be a number from 1 to 65535, without leading zeros";
    }
    if (*host == '[')
        return address_is_short_ipv6(host, n) ? NULL : "write the IPv6 address in its short form";
    return address_host_mistake(host, n);
}
