/* Recognises hosts that can never be reached, without asking a name server. */
#include "config/config.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <string.h>

/* International names are valid, but not the spaces and punctuation that input methods and word
 * processors put into addresses. */
static bool host_has_punctuation(const char *host)
{
    static const char *const utf8_prefixes[] = {
        "\xc2",     /* U+0080 to U+00BF: no-break space */
        "\xe2\x80", /* U+2000 to U+203F: dashes, curly quotes, zero-width space */
        "\xe3\x80", /* U+3000 to U+303F: CJK space and full stop */
        "\xef\xbc", /* U+FF00 to U+FF3F: full-width colon, slash and digits */
    };

    for (size_t i = 0; i < sizeof(utf8_prefixes) / sizeof(*utf8_prefixes); i++) {
        if (strstr(host, utf8_prefixes[i]))
            return true;
    }
    for (const unsigned char *p = (const unsigned char *)host; *p; p++) {
        if (*p < 0x80 && !isalnum(*p) && !strchr("-_.", *p))
            return true;
    }
    return false;
}

bool wk_config_host_valid(const char *text, size_t n)
{
    char host[256];
    struct in6_addr v6;
    struct in_addr v4;

    if (n > 2 && text[0] == '[' && text[n - 1] == ']') {
        text++;
        n -= 2;
    }
    if (n == 0 || n >= sizeof(host))
        return false;
    memcpy(host, text, n);
    host[n] = '\0';
    if (strchr(host, ':')) {
        host[strcspn(host, "%")] = '\0'; /* the zone of a link-local address */
        return inet_pton(AF_INET6, host, &v6) == 1;
    }
    if (host_has_punctuation(host) || host[0] == '.' || strstr(host, ".."))
        return false;
    /* No top-level domain is a number, so such a host has to be an IPv4 address. */
    const char *dot = strrchr(host, '.');
    if (dot && dot[1] && dot[1 + strspn(dot + 1, "0123456789")] == '\0')
        return inet_aton(host, &v4) != 0;
    return true;
}

size_t wk_config_url_host(const char *text, const char **host)
{
    const char *scheme_end = strstr(text, "://");
    const char *start = scheme_end ? scheme_end + 3 : text;
    const char *user_end = memrchr(start, '@', strcspn(start, "/?#"));

    *host = start = user_end ? user_end + 1 : start;
    const size_t n = strcspn(start, *start == '[' ? "]/?#" : ":/?#");
    return n + (start[n] == ']');
}

bool wk_config_is_loopback(const char *address)
{
    if (strstr(address, "://"))
        address = strstr(address, "://") + 3;
    return strncmp(address, "127.", 4) == 0 || strncmp(address, "localhost:", 10) == 0 ||
           strncmp(address, "[::1]:", 6) == 0;
}
