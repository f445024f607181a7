/* The inner parts of a configuration: the key table, parsed values, rules across keys.  The public
 * calls are in wkim/config.h.  One thread at a time. */
#ifndef WK_CONFIG_CONFIG_H
#define WK_CONFIG_CONFIG_H
#include <stdbool.h>
#include <wkim/config.h>

#define WK_CONFIG_BLANKS " \t\n\v\f\r" /* dropped around a value */

enum wk_config_kind {
    WK_CONFIG_BOOL,
    WK_CONFIG_INT,
    WK_CONFIG_SIZE,
    WK_CONFIG_DURATION,
    WK_CONFIG_TEXT,
    WK_CONFIG_SECRET,
    WK_CONFIG_PATH,
    WK_CONFIG_URL,
    WK_CONFIG_HOSTPORT,
    WK_CONFIG_LISTEN,
    WK_CONFIG_CHOICE,
    WK_CONFIG_LEVEL,
    WK_CONFIG_LIST
};

enum wk_config_flag {
    WK_CONFIG_ZERO_OK = 1, /* an explicit 0 or empty text has a meaning */
    WK_CONFIG_ZERO_REFUSED = 2,
    WK_CONFIG_INERT = 4, /* the key is accepted and has no effect */
    WK_CONFIG_QUIET = 8, /* with INERT: setting the key gives no warning */
    WK_CONFIG_CAPPED = 16, /* a value above the maximum counts as the maximum */
    /* The marks for clusters, which config.def describes. */
    WK_CONFIG_EQUAL = 32,
    WK_CONFIG_EQUAL_DATA = 64,
    WK_CONFIG_OWN_RULE = 128,
    WK_CONFIG_LOCAL = 256
};

struct wk_config_key {
    const char *name;
    const char *def;
    const char *extra; /* CHOICE: words; LISTEN: scheme; LIST: form of an item */
    const char *text;
    int64_t min, max;
    uint8_t kind;
    uint16_t flags;
};

struct wk_config_entry {
    char *text;   /* owned; NULL: the default of the table */
    char **items; /* owned; lists only */
    size_t n_items;
    int64_t num;
    char *where; /* owned, may be NULL */
    char *blank; /* owned, may be NULL: a source that names this secret and gives no value */
    uint8_t source, blank_source;
    bool zero;    /* an explicit zero that means "not set" */
    bool alias;   /* set by an old name of the key; a value set by the new name replaces it */
    bool derived; /* not set; text is computed from other keys */
    bool preset;  /* not set; the value is a row of compat.def */
};

enum {
#define X(name, kind, def, min, max, flags, extra, text) +1
    WK_CONFIG_KEYS = 0
#include "config/config.def"
#undef X
};

struct wkim_config {
    struct wk_config_entry entries[WK_CONFIG_KEYS];
};

extern const struct wk_config_key wk_config_keys[WK_CONFIG_KEYS];

/* Index of a key, case-insensitive, -1: unknown.  *alias (may be NULL): 1 when key is an old name.
 */
int wk_config_find(const char *key, int *alias);
/* Whether an existing key is set, or has its value from `compat`. */
bool wk_config_is_chosen(const wkim_config *c, const char *key);
/* Whether "[scheme://]host:port" names a loopback address. */
bool wk_config_is_loopback(const char *address);
/* The key that is spelled most like `key`, or NULL when none is close. */
const char *wk_config_nearest(const char *key);
/* The number of wrong, missing and extra letters.  Case does not count. */
size_t wk_config_distance(const char *a, const char *b);
/* Whether key i holds a value that wins over one from `source`, given by its old name if alias. */
bool wk_config_outranked(const wkim_config *c, int i, int source, bool alias);
/* The source of key i's value, for a message.  Borrowed. */
const char *wk_config_where(const wkim_config *c, int i);
/* Remembers that a source names the secret of key i and gives no value.  The value of another
 * source stays.  WKIM_OK or WKIM_ENOMEM. */
int wk_config_note_blank(wkim_config *c, int i, int source, const char *where);
/* False when key i is never read, or belongs to a feature that c switches off. */
bool wk_config_has_effect(const wkim_config *c, int i);
/* Whether demo.openSignIn lets people on other machines sign in as any user. */
bool wk_config_exposes_sign_in(const wkim_config *c);
/* Full copy; owned: wkim_config_free.  WKIM_OK or WKIM_ENOMEM. */
int wk_config_clone(wkim_config **out, const wkim_config *c);

/* Text to number under the rules of the key (BOOL 0/1, DURATION ms, SIZE bytes, CHOICE index).
 * WKIM_OK, or WKIM_ECONFIG with the reason in `reason`.  0 is accepted even when it is out of
 * range. */
int wk_config_value_parse(const struct wk_config_key *k, const char *text, int64_t *num,
                          char *reason, size_t cap);
/* The same for one item of a list; `index` is used in the reason. */
int wk_config_item_parse(const struct wk_config_key *k, const char *item, size_t index,
                         char *reason, size_t cap);
/* "host:port", "[v6]:port" or ":port"; the host without brackets is cut into host. 0 or -1. */
int wk_config_hostport(const char *text, char *host, size_t cap, unsigned *port);

/* number.c: false when text is no whole number.  One that does not fit gives +-INT64_MAX. */
bool wk_config_number(const char *text, bool with_unit, int64_t *out);
/* host.c: whether the n bytes are an IP address or could be a host name. */
bool wk_config_host_valid(const char *text, size_t n);
/* Finds the host in "[scheme://][user@]host[:port][/path]" and returns its length. */
size_t wk_config_url_host(const char *text, const char **host);

struct wk_config_address {
    const char *key, *pattern;
    const char *scheme; /* it or its TLS form is required; NULL: none is allowed */
    bool needs_port;
};
/* address.c: why clients cannot use `text`, whose host is valid; NULL if they can. */
const char *wk_config_address_mistake(const char *text, const struct wk_config_address *form);
/* Why no browser sends this valid item of clientApi.origins; NULL if one can. */
const char *wk_config_origin_mistake(const char *origin);

/* Parts of an entry of auth.users, borrowed from `item` by offset. */
struct wk_config_account {
    size_t name_n;
    const char *permission; /* behind the second colon */
};
int wk_config_account_split(const char *item, struct wk_config_account *out); /* 0 or -1 */
#endif
