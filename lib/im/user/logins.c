/* A user may have thousands of logins, and a change of leader or the end of a node concerns each of
 * them.  So none is searched for or counted in the user's list: a map of the slot finds it, and the
 * user's counts follow every change.  A login is in the list, the map and the counts, or in none.
 */
#include "im/user/user.h"

/* In im_slot.logins: the bytes of `user` and `conn`, with any padding between them. */
static wkim_slice logins_key(const struct im_login *l)
{
    return wk_slice((const uint8_t *)l + offsetof(struct im_login, user),
                    offsetof(struct im_login, holder) - offsetof(struct im_login, user));
}

struct im_login *im_login_find(const struct im_slot *is, const struct im_user *u, uint64_t conn)
{
    struct im_login wanted;

    if (!u)
        return NULL;
    memset(&wanted, 0, sizeof(wanted));
    wanted.user = (struct im_user *)u;
    wanted.conn = conn;
    struct wk_map_entry *e = wk_map_get(&is->logins, logins_key(&wanted));
    return e ? WK_CONTAINER(e, struct im_login, entry) : NULL;
}

/* Adds the login to the counts of its user (1), or takes it out of them (-1). */
static void logins_count(const struct im_login *l, int step)
{
    const uint32_t login = (uint32_t)step, status = l->status ? login : 0;
    struct im_user *u = l->user;

    u->n_logins += login;
    u->n_statuses += status;
    if (l->flag >= IM_COUNTED_FLAGS)
        return;
    u->logins_of_flag[l->flag] += login;
    u->statuses_of_flag[l->flag] += status;
}

int im_login_link(struct im_slot *is, struct im_login *l)
{
    if (wk_map_put(&is->logins, &l->entry, logins_key(l)) != WKIM_OK)
        return WKIM_ENOMEM;
    wk_list_push(&l->user->logins, &l->link);
    logins_count(l, 1);
    return WKIM_OK;
}

void im_login_unlink(struct im_slot *is, struct im_login *l)
{
    wk_map_remove(&is->logins, &l->entry);
    wk_list_remove(&l->link);
    logins_count(l, -1);
}

void im_login_set_status(struct im_login *l, struct im_status *status)
{
    logins_count(l, -1);
    l->status = status;
    logins_count(l, 1);
}

uint64_t im_user_count_flag(const struct im_user *u, uint8_t flag, bool with_status)
{
    uint64_t n = 0;

    if (flag < IM_COUNTED_FLAGS)
        return with_status ? u->statuses_of_flag[flag] : u->logins_of_flag[flag];
    for (const struct wk_list *it = u->logins.next; it != &u->logins; it = it->next) {
        const struct im_login *l = WK_CONTAINER(it, struct im_login, link);
        n += l->flag == flag && (!with_status || l->status);
    }
    return n;
}

void im_login_set(struct im_login *l, bool coming, bool kicked, bool send_ban)
{
    if (l->holder && !l->coming)
        l->holder->digest -= im_conn_mix(l->conn, l->kicked, l->send_ban);
    l->coming = coming;
    l->kicked = kicked;
    l->send_ban = send_ban;
    if (l->holder && !l->coming)
        l->holder->digest += im_conn_mix(l->conn, l->kicked, l->send_ban);
}
