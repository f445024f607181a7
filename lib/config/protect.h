/* The keys that protect something: moderation, access, limits, tokens, TLS and retention.
 *
 * If one of them is dropped, the node looks healthy and nothing shows that it is open.  So the
 * start stops where other keys would only warn.  A new key of a section is covered by its name. */
#ifndef WK_CONFIG_PROTECT_H
#define WK_CONFIG_PROTECT_H
#include <stdbool.h>
#include <wkim/config.h>

struct wk_protection {
    const char *section; /* This may also be a single key. */
    const char *what;    /* What is off.  It is nullptr if the defaults of the section protect. */
    const char *needs;   /* Any of these keys turns it on.  None does if each key is a limit. */
    const char *off;     /* This key may be set to false, which shows that it is meant to be off. */
};

/* The section in which a key or a variable without WK_ lies, known or not; nullptr: none. */
const struct wk_protection *wk_protection_of(const char *name);
/* Whether an unknown key in the section may have been meant to turn on what is off. */
bool wk_protection_is_missing(const struct wk_protection *p, const wkim_config *c);
/* Whether key i must not be named without a value, because it is a protecting switch or a limit
 * that is off by default. */
bool wk_protection_needs_value(int i);
/* What is wrong with webhook.before_send.http_addr beside its switch, or nullptr. */
const char *wk_protection_moderation_mistake(const wkim_config *c);
#endif
