#include "quota/pool.h"

void wk_pool_init(struct wk_pool *w)
{
    *w = (struct wk_pool){0};
    for (size_t i = 0; i < WK_WAIT_GROUPS; i++) {
        TAILQ_INIT(&w->groups[i].light);
        TAILQ_INIT(&w->groups[i].heavy);
        TAILQ_INIT(&w->groups[i].idle);
    }
}

static struct wk_wait_list *pool_list_of(struct wk_pool *w, const struct wk_wait *x)
{
    struct wk_wait_group *g = &w->groups[x->group];

    return x->what == WK_WAIT_IDLE ? &g->idle : x->bytes ? &g->heavy : &g->light;
}

static void pool_leave(struct wk_pool *w, struct wk_wait *x)
{
    if (x->what == WK_WAIT_NOBODY)
        return;
    TAILQ_REMOVE(pool_list_of(w, x), x, link);
    if (x->what == WK_WAIT_IDLE) {
        w->n_idle--;
        w->groups[x->group].n_idle--;
        return;
    }
    w->n--;
    w->groups[x->group].n--;
    w->groups[x->group].bytes -= x->bytes;
}

static void pool_enter(struct wk_pool *w, struct wk_wait *x)
{
    if (x->what == WK_WAIT_NOBODY)
        return;
    TAILQ_INSERT_TAIL(pool_list_of(w, x), x, link);
    if (x->what == WK_WAIT_IDLE) {
        w->n_idle++;
        w->groups[x->group].n_idle++;
        return;
    }
    w->n++;
    w->groups[x->group].n++;
    w->groups[x->group].bytes += x->bytes;
}

void wk_pool_set(struct wk_pool *w, struct wk_wait *x, enum wk_wait_for what, uint32_t now_s)
{
    if (x->what == what)
        return;
    pool_leave(w, x);
    x->what = (uint8_t)what;
    x->since_s = now_s;
    x->moved = 0;
    pool_enter(w, x);
}

void wk_pool_hold(struct wk_pool *w, struct wk_wait *x, size_t bytes)
{
    w->bytes += bytes - x->bytes;
    if (x->what != WK_WAIT_CLIENT) {
        x->bytes = bytes;
    } else if (x->bytes && bytes) {
        /* Its time goes on, so it keeps its place in the list. */
        w->groups[x->group].bytes += bytes - x->bytes;
        x->bytes = bytes;
    } else if (x->bytes != bytes) {
        pool_leave(w, x);
        x->bytes = bytes;
        pool_enter(w, x);
    }
}

struct wk_wait *wk_pool_heaviest(struct wk_pool *w)
{
    struct wk_wait_group *most = &w->groups[0];

    for (size_t i = 1; i < WK_WAIT_GROUPS; i++) {
        if (w->groups[i].bytes > most->bytes)
            most = &w->groups[i];
    }
    return TAILQ_FIRST(&most->heavy);
}

struct wk_wait *wk_pool_oldest(struct wk_pool *w)
{
    struct wk_wait_group *most = &w->groups[0];

    for (size_t i = 1; i < WK_WAIT_GROUPS; i++) {
        if (w->groups[i].n > most->n)
            most = &w->groups[i];
    }
    struct wk_wait *light = TAILQ_FIRST(&most->light), *heavy = TAILQ_FIRST(&most->heavy);

    return !light || (heavy && heavy->since_s <= light->since_s) ? heavy : light;
}

struct wk_wait *wk_pool_idlest(struct wk_pool *w)
{
    struct wk_wait_group *most = &w->groups[0];

    for (size_t i = 1; i < WK_WAIT_GROUPS; i++) {
        if (w->groups[i].n_idle > most->n_idle)
            most = &w->groups[i];
    }
    return TAILQ_FIRST(&most->idle);
}

static void pool_sweep_list(struct wk_wait_list *list, uint32_t now_s, uint32_t limit_s,
                            void (*late)(struct wk_wait *x, void *arg), void *arg)
{
    struct wk_wait *next;

    for (struct wk_wait *x = TAILQ_FIRST(list); x; x = next) {
        next = TAILQ_NEXT(x, link);
        /* The wait may have begun just before a tick of the clock, so one second more is
         * allowed. */
        if (now_s - x->since_s > limit_s + x->moved / WK_WAIT_RATE)
            late(x, arg);
    }
}

void wk_pool_sweep(struct wk_pool *w, uint32_t now_s, uint32_t idle_s, uint32_t wait_s,
                   void (*late)(struct wk_wait *x, void *arg), void *arg)
{
    for (size_t i = 0; i < WK_WAIT_GROUPS; i++) {
        pool_sweep_list(&w->groups[i].idle, now_s, idle_s, late, arg);
        pool_sweep_list(&w->groups[i].light, now_s, wait_s, late, arg);
        pool_sweep_list(&w->groups[i].heavy, now_s, wait_s, late, arg);
    }
}
