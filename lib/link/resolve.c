/* Names -> addresses.  The system's resolver blocks, for half a minute when no name server answers,
 * so each question has a thread of its own, and a slow name holds up nobody else.  The threads are
 * not waited for: who stops forgets them, and what they find is freed. */
#include "link/resolve.h"
#include <netdb.h>
#include "base/mem.h"
#include "base/thread.h"
#include "link/internal.h"

#define RESOLVE_THREADS_MAX 64
#define RESOLVE_STACK_BYTES 262144

struct wk_resolver {
    pthread_mutex_t lock;
    uint32_t asking; /* threads */
    bool closed;     /* who frees it last: the owner or a thread */
};

struct question {
    struct wk_post post;
    struct wk_resolver *resolver;
    struct wk_shard *to;
    void *user;
    void (*done)(void *user, const struct wk_peer_address *found, uint32_t n);
    uint32_t n;
    int error;
    struct wk_peer_address found[WK_DIAL_ADDRESSES];
    size_t names_n;
    uint8_t names[];
};

/* The last error of getaddrinfo, or 0. */
static int resolve_all(wkim_slice names, int flags, struct wk_peer_address *found, uint32_t *n)
{
    const struct addrinfo hints = { .ai_family = AF_UNSPEC,
                                    .ai_socktype = SOCK_STREAM,
                                    .ai_flags = flags | AI_NUMERICSERV };
    struct wk_link_name name;
    int error = 0;

    *n = 0;
    for (unsigned i = 0; i < WK_DIAL_ADDRESSES && wk_link_name_next(&names, &name) == 1; i++) {
        struct addrinfo *list = NULL;
        const int rc = getaddrinfo(name.host, name.port, &hints, &list);

        if (rc != 0) {
            error = rc;
            continue;
        }
        for (const struct addrinfo *a = list; a && *n < WK_DIAL_ADDRESSES; a = a->ai_next) {
            if (wk_link_address_take(&found[*n], a->ai_addr))
                ++*n;
        }
        freeaddrinfo(list);
    }
    return error;
}

static void resolve_answer(struct wk_shard *s, struct wk_post *p)
{
    struct question *q = WK_CONTAINER(p, struct question, post);
    (void)s;

    q->done(q->user, !q->n && q->error == EAI_NONAME ? NULL : q->found, q->n);
    wk_free(q);
}

/* Unlocks.  The last one who leaves a resolver without an owner frees it. */
static void resolve_leave(struct wk_resolver *r)
{
    const bool last = r->closed && r->asking == 0;

    pthread_mutex_unlock(&r->lock);
    if (!last)
        return;
    pthread_mutex_destroy(&r->lock);
    wk_free(r);
}

static void *resolve_run(void *arg)
{
    struct question *q = arg;
    struct wk_resolver *r = q->resolver;

    (void)pthread_setname_np(pthread_self(), "wk-resolve");
    q->error = resolve_all(wk_slice(q->names, q->names_n), 0, q->found, &q->n);
    pthread_mutex_lock(&r->lock);
    if (r->closed)
        wk_free(q);
    else if (q->to)
        wk_shard_post(q->to, &q->post);
    else
        resolve_answer(NULL, &q->post);
    r->asking--;
    resolve_leave(r);
    return NULL;
}

static bool resolve_begin(struct question *q)
{
    struct wk_resolver *r = q->resolver;
    pthread_attr_t attr;
    pthread_t thread;

    pthread_mutex_lock(&r->lock);
    bool begun = !r->closed && r->asking < RESOLVE_THREADS_MAX && pthread_attr_init(&attr) == 0;
    if (begun) {
        (void)pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
        (void)pthread_attr_setstacksize(&attr, RESOLVE_STACK_BYTES);
        begun = wk_thread_create(&thread, &attr, resolve_run, q) == 0;
        (void)pthread_attr_destroy(&attr);
        r->asking += begun;
    }
    pthread_mutex_unlock(&r->lock);
    return begun;
}

bool wk_resolve(struct wk_resolver *r, struct wk_shard *s, wkim_slice names,
                struct wk_peer_address *found, uint32_t *n, void *user,
                void (*done)(void *user, const struct wk_peer_address *found, uint32_t n))
{
    if (resolve_all(names, AI_NUMERICHOST, found, n) == 0)
        return true;
    struct question *q = wk_calloc(1, sizeof(*q) + names.n);
    if (q) {
        *q = (struct question){
            .resolver = r, .to = s, .user = user, .done = done, .names_n = names.n
        };
        q->post.run = resolve_answer;
        memcpy(q->names, names.p, names.n);
        if (resolve_begin(q))
            return false;
        wk_free(q);
    }
    return true; /* the numbers among the names have to do, until the next time */
}

int wk_resolver_new(struct wk_resolver **out)
{
    *out = wk_calloc(1, sizeof(**out));
    if (!*out)
        return WKIM_ENOMEM;
    pthread_mutex_init(&(*out)->lock, NULL);
    return WKIM_OK;
}

void wk_resolver_free(struct wk_resolver *r)
{
    if (!r)
        return;
    pthread_mutex_lock(&r->lock);
    r->closed = true;
    resolve_leave(r);
}
