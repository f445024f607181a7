#include "config/protect.h"

#include <stdio.h>
#include <string.h>

#include "config/config.h"
#include "config/spelling.h"

#define MODERATION "moderation", "webhook.before_send.enabled", "webhook.before_send.enabled"

static const struct wk_protection protections[] = {
    { "webhook.before_send", MODERATION },
    { "clients", "the rule that it asks for", "", nullptr },
    { "limits", "the limit that it asks for", "", nullptr },
    { "datasource", "the data source's check of members", "datasource.membersOn",
      "datasource.membersOn" },
    { "clientJwt", "the check of a JWT's audience", "clientJwt.audience", nullptr },
    { "tlsConfig", "TLS", "tlsAddr", nullptr },
    { "wssConfig", "TLS", "wssAddr", nullptr },
    { "cluster.tls", "TLS", "cluster.tls.caFile", nullptr },
    { "webhook.grpcTls", "TLS",
      "webhook.grpcTls.on webhook.grpcTls.caFile webhook.grpcTls.certFile "
      "webhook.grpcTls.serverName",
      "webhook.grpcTls.on" },
    { "retention", "deletion by age or size",
      "retention.maxAge retention.maxMessages retention.maxBytes", "retention.on" },

    /* These are the names that people guess for those sections. */
    { "before_send", MODERATION },
    { "moderation", MODERATION },
    { "webhook.moderation", MODERATION },
    { "limit", "the limit that it asks for", "", nullptr },
    { "tls", "TLS", "tlsAddr wssAddr", nullptr },

    { .section = "auth" },
    { .section = "jwt" },
    { .section = "clientApi" },
    { .section = "customerService" },
    { .section = "proxyProtocol" },
    { .section = "tokenAuthOn" },
    { .section = "httpOpen" },
    { .section = "httpSameOrigin" },
    { .section = "whitelistOffOfPerson" },
    { .section = "files.deleteAfter" },
    { .section = "storage.requireDataDir" },
};

const struct wk_protection *wk_protection_of(const char *name)
{
    for (size_t i = 0; i < sizeof(protections) / sizeof(protections[0]); i++)
        if (wk_spelling_is_within(name, protections[i].section))
            return &protections[i];
    return nullptr;
}

static bool protect_is_on(const wkim_config *c, const char *key)
{
    const bool is_number = wk_config_keys[wk_config_find(key, nullptr)].kind <= WK_CONFIG_DURATION;

    return is_number ? wkim_config_int(c, key) != 0 : *wkim_config_get(c, key) != '\0';
}

bool wk_protection_is_missing(const struct wk_protection *p, const wkim_config *c)
{
    char key[64];
    int n;

    if (!p->what || (p->off && wkim_config_is_set(c, p->off) && !protect_is_on(c, p->off)))
        return false;
    for (const char *at = p->needs; sscanf(at, "%63s%n", key, &n) == 1; at += n)
        if (protect_is_on(c, key))
            return false;
    return true;
}

bool wk_protection_needs_value(int i)
{
    const struct wk_config_key *k = &wk_config_keys[i];
    const bool may_be_off = k->kind == WK_CONFIG_BOOL || strcmp(k->def, "0") == 0;

    return may_be_off && !(k->flags & WK_CONFIG_INERT) && wk_protection_of(k->name);
}

const char *wk_protection_moderation_mistake(const wkim_config *c)
{
    const bool has_address = protect_is_on(c, "webhook.before_send.http_addr");

    if (!has_address && protect_is_on(c, "webhook.before_send.enabled"))
        return "required when webhook.before_send.enabled is true";
    if (has_address && !wkim_config_is_set(c, "webhook.before_send.enabled"))
        return "needs webhook.before_send.enabled: true, or nothing is moderated. To keep "
               "moderation off, set that key to false";
    return nullptr;
}
