/* The log and the verdict name the open doors from this one table.  No dialect has a value for any
 * of its keys.  demo.openSignIn has a problem of its own, which can degrade the verdict. */
#include "config/doors.h"

#include "config/compat.h"
#include "config/secrets.h"

bool wk_door_api_lacks_token(const wkim_config *c)
{
    return wkim_config_int(c, "httpOn") &&
           wk_unfilled_of(wk_str(wkim_config_get(c, "managerToken"))) != WK_FILLED;
}

bool wk_door_trusts_addresses(const wkim_config *c)
{
    return wkim_config_list(c, "cluster.initNodes", 0, NULL) > 1 &&
           !*wkim_config_get(c, "cluster.joinToken") && !*wkim_config_get(c, "cluster.tls.caFile");
}

bool wk_door_cluster_needs_token(const wkim_config *c)
{
    const bool has_dialect = wk_preset(c, WK_PRESET_WUKONGIM2) || wk_preset(c, WK_PRESET_WUKONGIM3);

    return wk_door_trusts_addresses(c) && !has_dialect &&
           !wkim_config_int(c, "cluster.joinTokenOptional");
}

static bool door_is_on(const wkim_config *c, const char *key)
{
    return wkim_config_int(c, key) != 0;
}

/* `stress` also switches the check off, and is named instead. */
static bool door_skips_tokens(const wkim_config *c, const char *key)
{
    return !door_is_on(c, key) && !door_is_on(c, "stress");
}

static bool door_opens_api(const wkim_config *c, const char *key)
{
    return door_is_on(c, key) && wk_door_api_lacks_token(c);
}

static const struct wk_door doors[] = {
    { "tokenAuthOn", "a login needs no token, through any node of the cluster", door_skips_tokens },
    { "httpOpen", "whoever reaches the HTTP API can read and change everything", door_opens_api },
    { "customerService.visitorsOn", "visitors sign in without a token, and can write to users",
      door_is_on },
    { "event.pushPrivate", "all members get the private lanes of a stream", door_is_on },
    { "stress", "the routes of load tests are served, and anybody can sign in as any user",
      door_is_on },
    { NULL, NULL, NULL }
};

const struct wk_door *wk_door_next_open(const wkim_config *c, const struct wk_door *after)
{
    const struct wk_door *door = after ? after + 1 : doors;

    while (door->key && !door->is_open(c, door->key))
        door++;
    return door->key ? door : NULL;
}
