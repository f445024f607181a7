#include "proto/id.h"
#include "base/hash.h"
#include "proto/thread_id.h"

#define CMD_SUFFIX WK_LIT(WK_CMD_SUFFIX)
#define SPECIAL "@#&"

_Static_assert(WK_CHANNEL_ID_BYTES_MAX + sizeof("____cmd") - 1 <= WK_ID_BYTES_MAX,
               "a channel has a channel for its commands");
_Static_assert(2 * WK_UID_BYTES_MAX + 1 <= WK_CHANNEL_ID_BYTES_MAX, "two users have a channel");

/* ---- names ----------------------------------------------------------------------------------- */

static int id_check(wkim_slice name, size_t max)
{
    return wk_slice_blank(name)                   ? WKIM_ID_BLANK
           : wk_slice_has_any(name, SPECIAL)      ? WKIM_ID_SPECIAL
           : wk_slice_ends_with(name, CMD_SUFFIX) ? WKIM_ID_RESERVED
           : name.n > max                         ? WKIM_ID_LONG
                                                  : WKIM_ID_FINE;
}

int wkim_uid_check(wkim_slice uid)
{
    return id_check(uid, WK_UID_BYTES_MAX);
}

int wkim_channel_name_check(wkim_slice name)
{
    return id_check(name, WK_CHANNEL_ID_BYTES_MAX);
}

/* Where the ":number" begins that ends before name.p[end]; 0: none does, or nothing precedes it. */
static size_t id_number_before(wkim_slice name, size_t end)
{
    size_t i = end;

    while (i && name.p[i - 1] >= '0' && name.p[i - 1] <= '9')
        i--;
    return i && i < end && name.p[i - 1] == ':' ? i - 1 : 0;
}

bool wk_name_is_unambiguous(wkim_slice name)
{
    for (size_t i = 0; i < name.n; i++) {
        if (name.p[i] == 0 ||
            (name.p[i] == '|' && id_number_before(name, id_number_before(name, i))))
            return false;
    }
    return wk_slice_is_utf8(name);
}

/* ---- stored ids ------------------------------------------------------------------------------ */

static bool id_is_pair(uint8_t type)
{
    return type == WKIM_CHANNEL_PERSON || type == WKIM_CHANNEL_AGENT;
}

void wkim_channel_id_read(wkim_channel_id *out, uint8_t type, wkim_slice stored)
{
    *out = (wkim_channel_id){ .stored = stored, .base = stored, .channel_type = type };
    if (wk_id_is_command(stored)) {
        out->command = 1;
        out->base.n -= CMD_SUFFIX.n;
    }
    const wkim_slice id = out->base;
    if (id.n == 0)
        return;
    if (id_is_pair(type)) {
        const uint8_t *at = memchr(id.p, '@', id.n);
        if (!at)
            return;
        out->uids[0] = wk_slice(id.p, (size_t)(at - id.p));
        out->uids[1] = wk_slice(at + 1, id.n - out->uids[0].n - 1);
        out->n_uids = wk_slice_eq(out->uids[0], out->uids[1]) ? 1 : 2;
    } else if (type == WKIM_CHANNEL_VISITORS) {
        out->uids[0] = id;
        out->n_uids = 1;
    } else if (type == WKIM_CHANNEL_CUSTOMER_SERVICE) {
        const uint8_t *at = memchr(id.p, '|', id.n);
        if (at)
            out->uids[0] = wk_slice(id.p, (size_t)(at - id.p));
        out->n_uids = out->uids[0].n != 0;
    }
}

wkim_slice wkim_channel_id_peer(const wkim_channel_id *id, wkim_slice uid)
{
    if (!id_is_pair(id->channel_type) || !id->n_uids)
        return wk_slice(NULL, 0);
    if (wk_slice_eq(id->uids[0], uid))
        return id->uids[1];
    return wk_slice_eq(id->uids[1], uid) ? id->uids[0] : wk_slice(NULL, 0);
}

/* ---- lengths --------------------------------------------------------------------------------- */

bool wk_uid_fits(wkim_slice uid)
{
    return uid.n > 0 && uid.n <= WK_UID_BYTES_MAX;
}

bool wk_channel_id_fits(const wkim_channel_id *id)
{
    return id->base.n <= WK_CHANNEL_ID_BYTES_MAX && id->uids[0].n <= WK_UID_BYTES_MAX &&
           id->uids[1].n <= WK_UID_BYTES_MAX;
}

/* ---- from names to stored ids ---------------------------------------------------------------- */

/* Order of the uids in the id of a person channel, the same whoever sends: the greater CRC first;
 * with equal CRCs the greater bytes. */
static bool id_comes_first(wkim_slice a, wkim_slice b)
{
    const uint32_t ca = wk_crc32_ieee(a), cb = wk_crc32_ieee(b);
    const size_t n = a.n < b.n ? a.n : b.n;

    if (ca != cb)
        return ca > cb;
    const int d = n ? memcmp(a.p, b.p, n) : 0;
    return d > 0 || (d == 0 && a.n >= b.n);
}

static void id_put_pair(struct wk_buf *out, wkim_slice a, wkim_slice b)
{
    wk_buf_bytes(out, a.p, a.n);
    wk_buf_u8(out, '@');
    wk_buf_bytes(out, b.p, b.n);
}

/* Appends nothing and returns false unless the name is that of a thread in a direct chat. */
static bool id_put_direct_thread(struct wk_buf *out, wkim_slice name, wkim_slice uid)
{
    struct wk_buf pair = WK_BUF_INIT;
    struct wk_thread_name stored;
    struct wk_thread_id thread;

    if (!wk_thread_id_parse(&thread, name) || thread.parent_type != WKIM_CHANNEL_PERSON)
        return false;
    wk_channel_id_put(&pair, WKIM_CHANNEL_PERSON, wk_thread_parent_id(&thread), uid, false);
    const wkim_slice id =
        wk_thread_id_write(&stored, WKIM_CHANNEL_PERSON, wk_buf_slice(&pair), thread.root_id);

    wk_buf_bytes(out, id.p, id.n);
    out->oom |= pair.oom;
    wk_buf_fini(&pair);
    return id.n != 0;
}

void wk_channel_id_put(struct wk_buf *out, uint8_t type, wkim_slice name, wkim_slice uid,
                       bool command)
{
    wkim_channel_id id;

    if (type == WKIM_CHANNEL_THREAD && !command && id_put_direct_thread(out, name, uid))
        return;
    wkim_channel_id_read(&id, type, name);
    wkim_slice a = id.base, b = uid;
    if (id_is_pair(type) && id.n_uids) {
        a = id.uids[0];
        b = id.uids[1];
    } else if (type == WKIM_CHANNEL_AGENT) {
        a = uid;
        b = id.base;
    }
    if (!id_is_pair(type) || (!uid.n && !id.n_uids))
        wk_buf_bytes(out, id.base.p, id.base.n);
    else if (type == WKIM_CHANNEL_AGENT || id_comes_first(a, b))
        id_put_pair(out, a, b);
    else
        id_put_pair(out, b, a);
    if (command || id.command)
        wk_buf_bytes(out, CMD_SUFFIX.p, CMD_SUFFIX.n);
}

bool wk_names_agent_pair(uint8_t type, wkim_slice name)
{
    wkim_channel_id id;

    wkim_channel_id_read(&id, type, name);
    return type == WKIM_CHANNEL_AGENT && id.n_uids == 2 && !id.command &&
           wkim_uid_check(id.uids[0]) == WKIM_ID_FINE && wkim_uid_check(id.uids[1]) == WKIM_ID_FINE;
}

void wk_channel_id_put_command(struct wk_buf *out, const wkim_channel_id *id)
{
    wk_buf_bytes(out, id->base.p, id->base.n);
    wk_buf_bytes(out, CMD_SUFFIX.p, CMD_SUFFIX.n);
}

/* ---- the parents of threads ------------------------------------------------------------------ */

wkim_slice wk_thread_name_for(struct wk_thread_name *out, uint8_t type, wkim_slice stored,
                              wkim_slice uid)
{
    struct wk_thread_id thread;
    wkim_channel_id parent;

    if (!wk_thread_id_read(&thread, type, stored))
        return stored;
    wkim_channel_id_read(&parent, thread.parent_type, wk_thread_parent_id(&thread));
    const wkim_slice peer = wkim_channel_id_peer(&parent, uid);

    return peer.n ? wk_thread_id_write(out, thread.parent_type, peer, thread.root_id) : stored;
}

bool wk_thread_is_of_others(const struct wk_thread_id *t, wkim_slice uid)
{
    wkim_channel_id parent;

    wkim_channel_id_read(&parent, t->parent_type, wk_thread_parent_id(t));
    return parent.n_uids && !wkim_channel_id_peer(&parent, uid).n;
}

wkim_slice wk_channel_place(struct wk_thread_id *room, uint8_t type, wkim_slice stored)
{
    wkim_channel_id id;

    if (wk_thread_id_read(room, type, stored))
        return wk_thread_parent_id(room);
    wkim_channel_id_read(&id, type, stored);
    return id.base;
}
