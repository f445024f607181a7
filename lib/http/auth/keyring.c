/* Sign-outs follow the nodes' credentials from level 5: u16 MARK, u64 version, (wk_login)*, the
 * latest first. */
#include "http/auth/keyring.h"

#include <wkim/error.h>

#include "base/cursor.h"

#define MARK 0xffff         /* no node has this id */
#define PER_ACCOUNT_MAX 256 /* earlier ones become one entry, which ends all logins as old */

wkim_slice wk_sign_outs_of(wkim_slice shared)
{
    struct wk_cursor rest = wk_cursor(shared);

    for (struct wk_cursor c = rest; wk_cursor_u16(&c) != MARK && !c.bad; rest = c) {
        for (int kind = 0; kind < WK_CREDENTIALS; kind++)
            (void)wk_cursor_str(&c);
    }
    return wk_cursor_rest(&rest);
}

/* Returns the version, and leaves *c at the first login. */
static uint64_t keyring_open(struct wk_cursor *c, wkim_slice sign_outs)
{
    *c = wk_cursor(sign_outs);
    (void)wk_cursor_u16(c);
    return wk_cursor_u64(c);
}

static bool keyring_next(struct wk_login *l, struct wk_cursor *c)
{
    l->account = wk_cursor_u64(c);
    l->token = wk_cursor_u64(c);
    l->expires_s = wk_cursor_u64(c);
    return !c->bad;
}

static void keyring_put(struct wk_buf *out, struct wk_login l, uint64_t now_s)
{
    const uint64_t fields[] = { htobe64(l.account), htobe64(l.token), htobe64(l.expires_s) };

    if (l.expires_s > now_s)
        wk_buf_bytes(out, fields, sizeof(fields));
}

void wk_sign_outs_add(struct wk_buf *out, wkim_slice shared, struct wk_login login, uint64_t now_s)
{
    const wkim_slice old = wk_sign_outs_of(shared);
    struct wk_login earlier = { .account = login.account };
    struct wk_cursor c;
    const uint64_t version = keyring_open(&c, old), least = now_s * 1000;
    size_t n = 0;

    wk_buf_bytes(out, shared.p, shared.n - old.n);
    wk_buf_u16(out, MARK);
    wk_buf_u64(out, version < least ? least : version + 1); /* it also rises after a restore */
    do {
        if (login.account != earlier.account || n++ < PER_ACCOUNT_MAX)
            keyring_put(out, login, now_s);
        else if (login.expires_s > earlier.expires_s)
            earlier.expires_s = login.expires_s;
    } while (keyring_next(&login, &c));
    keyring_put(out, earlier, now_s);
}

int wk_keyring_take_sign_outs(struct wk_keyring *k, wkim_slice shared)
{
    const wkim_slice list = wk_sign_outs_of(shared);
    struct wk_buf copy = WK_BUF_INIT;
    struct wk_cursor c;
    const uint64_t version = keyring_open(&c, list);

    pthread_mutex_lock(&k->lock);
    if (version > keyring_open(&c, wk_buf_slice(&k->sign_outs)))
        wk_buf_bytes(&copy, list.p, list.n);
    if (copy.n) {
        wk_buf_fini(&k->sign_outs);
        k->sign_outs = copy;
    }
    pthread_mutex_unlock(&k->lock);
    return copy.oom ? WKIM_ENOMEM : WKIM_OK;
}

bool wk_keyring_has_ended(struct wk_keyring *k, struct wk_login login)
{
    struct wk_cursor c;
    struct wk_login l;
    bool ended = false;

    pthread_mutex_lock(&k->lock);
    (void)keyring_open(&c, wk_buf_slice(&k->sign_outs));
    while (!ended && keyring_next(&l, &c))
        ended = l.account == login.account &&
                (l.token ? l.token == login.token : l.expires_s >= login.expires_s);
    pthread_mutex_unlock(&k->lock);
    return ended;
}
