#include "config/config.h"
#include "config/compat.h"
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include "base/limits.h"

#define SHOWN 96

int wk_config_account_split(const char *item, struct wk_config_account *out)
{
    const char *first = strchr(item, ':');
    const char *second = first ? strchr(first + 1, ':') : NULL;

    out->name_n = first ? (size_t)(first - item) : strlen(item);
    out->permission = second ? second + 1 : NULL;
    return second && first > item ? 0 : -1;
}

/* LN.R.P.SALT.HASH up to the next colon: three numbers, two hexadecimal texts. */
static bool item_scrypt_form(const char *text)
{
    for (int part = 0; part < 5; part++) {
        size_t n = strspn(text, part < 3 ? "0123456789" : "0123456789abcdefABCDEF");

        if (n == 0 || text[n] != (part < 4 ? '.' : ':'))
            return false;
        text += n + 1;
    }
    return true;
}

/* An error message never shows the password. */
static int item_parse_account(const char *item, size_t index, char *reason, size_t cap)
{
    struct wk_config_account a;

    if (wk_config_account_split(item, &a) != 0) {
        if (!item[a.name_n]) /* without a colon, this may be the password */
            a.name_n = 0;
        (void)snprintf(reason, cap,
                       "[%zu]: \"%.*s:***\" must be name:password:* or "
                       "name:password:[resource:actions,\xe2\x80\xa6]",
                       index, a.name_n < 64 ? (int)a.name_n : 64, item);
        return WKIM_ECONFIG;
    }
    if (strncmp(item + a.name_n + 1, "{scrypt}", 8) == 0 &&
        !item_scrypt_form(item + a.name_n + 9)) {
        (void)snprintf(reason, cap,
                       "[%zu]: the password of \"%.*s\" must be {scrypt}LN.R.P.SALT.HASH as "
                       "wkim-server hash-password prints it, or no hash",
                       index, a.name_n < 64 ? (int)a.name_n : 64, item);
        return WKIM_ECONFIG;
    }
    if (strcmp(a.permission, "*") != 0 && (a.permission[0] != '[' || !strchr(a.permission, ']'))) {
        if (strchr(a.permission, ':')) /* the rest of a password that has a colon */
            (void)snprintf(reason, cap,
                           "[%zu]: the permission must be * or [resource:actions], and the "
                           "password cannot have a colon, as an unfilled ${NAME:-default} does",
                           index);
        else
            (void)snprintf(reason, cap,
                           "[%zu]: permission \"%.32s\" must be * or [resource:actions]", index,
                           a.permission);
        return WKIM_ECONFIG;
    }
    return WKIM_OK;
}

static bool item_address(const char *item)
{
    char host[256];
    unsigned port;

    if (!strchr(item, ':'))
        return wk_config_host_valid(item, strlen(item));
    return wk_config_hostport(item, host, sizeof(host), &port) == 0 && host[0] && port;
}

static bool item_node(const char *item)
{
    char *end;
    unsigned long id = strtoul(item, &end, 10);

    return end != item && *end == '@' && id >= 1 && id <= WK_NODE_ID_MAX && item[0] != '+' &&
           item[0] != '-' && item_address(end + 1);
}

static bool item_cidr(const char *item)
{
    char address[64];
    unsigned char raw[16];
    size_t n = strcspn(item, "/");
    long bits, most;
    char *end;

    if (n >= sizeof(address))
        return false;
    memcpy(address, item, n);
    address[n] = '\0';
    if (inet_pton(AF_INET, address, raw) == 1)
        most = 32;
    else if (inet_pton(AF_INET6, address, raw) == 1)
        most = 128;
    else
        return false;
    if (item[n] == '\0')
        return true;
    bits = strtol(item + n + 1, &end, 10);
    return end != item + n + 1 && *end == '\0' && bits >= 0 && bits <= most;
}

/* As browsers send it in the Origin header, which is compared as text. */
static bool item_origin(const char *item)
{
    const char *host = strstr(item, "://"), *port = strrchr(item, ':');

    if (strcmp(item, "*") == 0 || strcasecmp(item, "null") == 0 || strcasecmp(item, "file://") == 0)
        return true;
    if (!host || host == item)
        return false;
    if (strcmp(port, strncasecmp(item, "https:", 6) == 0 ? ":443" : ":80") == 0)
        return false;
    return host[3] && !strpbrk(host + 3, "/?#*@ ");
}

static bool item_channel_type(const char *item)
{
    return item[0] > '0' && !item[strspn(item, "0123456789")] && strtoul(item, NULL, 10) <= 255;
}

static bool item_factor(const char *item)
{
    const char *colon = strrchr(item, ':');

    return colon && colon > item && colon[1] > '0' && !colon[1 + strspn(colon + 1, "0123456789")] &&
           strtoul(colon + 1, NULL, 10) <= 100000;
}

int wk_config_item_parse(const struct wk_config_key *k, const char *item, size_t index,
                         char *reason, size_t cap)
{
    const char *form = NULL;

    if (strcmp(k->extra, "account") == 0)
        return item_parse_account(item, index, reason, cap);
    if (strcmp(k->extra, "node") == 0 && !item_node(item))
        form = "must be nodeId@host[:port]";
    else if (strcmp(k->extra, "seed") == 0 && !item_node(item) && !item_address(item))
        form = "must be host[:port] or nodeId@host[:port]";
    else if (strcmp(k->extra, "address") == 0 && !item_address(item))
        form = "must be host[:port]";
    else if (strcmp(k->extra, "cidr") == 0 && !item_cidr(item))
        form = "must be an address or address/bits (for example 10.0.0.0/8)";
    else if (strcmp(k->extra, "origin") == 0 && !item_origin(item))
        form = "must be *, null, file:// or scheme://host[:port], without a path, a final slash or "
               "a default port";
    else if (strcmp(k->extra, "type") == 0 && !item_channel_type(item))
        form = "must be the number of a channel type, 1 to 255";
    else if (strcmp(k->extra, "factor") == 0 && !item_factor(item))
        form = "must be uid:factor, with a whole factor from 1 to 100000";
    else if (strcmp(k->extra, "switch") == 0)
        form = wk_compat_item_problem(item);
    else if (strcmp(k->extra, "url") == 0 && strncasecmp(item, "http://", 7) != 0 &&
             strncasecmp(item, "https://", 8) != 0)
        form = "must be a URL";
    if (!form)
        return WKIM_OK;
    (void)snprintf(reason, cap, "[%zu]: \"%.*s\" %s", index, SHOWN, item, form);
    return WKIM_ECONFIG;
}
