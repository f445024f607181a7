/* Work that other threads hand to the host, and the bound on the messages among it. */
#include "plugin/internal.h"

#include <sys/eventfd.h>

#define MESSAGE_OVERHEAD 512 /* a parcel with its names, roughly */

static size_t inbox_cost(const struct im_parcel *parcel)
{
    return MESSAGE_OVERHEAD + im_tap_record(parcel)->payload.n;
}

void plugin_message_free(struct wk_plugins *h, struct plugin_message *m)
{
    h->message_bytes -= inbox_cost(m->parcel);
    im_tap_release(m->parcel);
    wk_free(m);
}

struct plugin_message *plugin_message_new(struct wk_plugins *h, struct im_parcel *parcel)
{
    struct plugin_message *m = h->message_bytes < PLUGIN_BACKLOG_MAX ? wk_malloc(sizeof(*m)) : NULL;

    if (!m) {
        h->stats[WK_PLUGINS_DROPPED]++;
        im_tap_release(parcel);
        return NULL;
    }
    h->message_bytes += inbox_cost(parcel);
    m->parcel = parcel;
    return m;
}

void plugin_post(struct wk_plugins *h, struct plugin_job *job)
{
    pthread_mutex_lock(&h->lock);
    const bool first = wk_list_empty(&h->inbox);
    wk_list_push(&h->inbox, &job->link);
    pthread_mutex_unlock(&h->lock);
    if (first)
        (void)eventfd_write(h->inbox_fd, 1);
}

void plugin_run_jobs(struct wk_plugins *h)
{
    struct wk_list jobs;

    wk_list_init(&jobs);
    pthread_mutex_lock(&h->lock);
    wk_list_move(&h->inbox, &jobs);
    pthread_mutex_unlock(&h->lock);
    while (!wk_list_empty(&jobs)) {
        struct plugin_job *job = WK_CONTAINER(wk_list_pop(&jobs), struct plugin_job, link);

        job->run(h, job);
    }
}
