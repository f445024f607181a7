/* The links between the nodes: frames of a class keep their order, classes overtake each other, and
 * each end hears later that a link went or came. */
#ifndef WK_SIM_NET_H
#define WK_SIM_NET_H
#include "sim/host.h"

#define WK_SIM_HOSTS_MAX 5

struct wk_sim_net_options {
    struct wk_sim_host *hosts[WK_SIM_HOSTS_MAX]; /* borrowed */
    unsigned count;
    struct wk_rng rng;
    /* Each may be NULL.  `from` hears of a link, or 0 for none; `to` cannot take a frame. */
    bool (*admits)(void *user, uint16_t a, uint16_t b); /* a link; else they dial again later */
    void (*linked)(void *user, uint16_t from, uint16_t to, uint32_t link);
    void (*refused)(void *user, uint16_t from, uint16_t to, int code);
    void *user;
};
struct wk_sim_net *wk_sim_net_new(struct wk_sim_time *time, const struct wk_sim_net_options *opt);
/* After wk_timers_fini of its time. */
void wk_sim_net_free(struct wk_sim_net *n);
struct wk_transport wk_sim_net_transport(struct wk_sim_host *from);
/* The node runs or not; silent: its end is not noticed at once, as after a power cut. */
void wk_sim_net_up(struct wk_sim_net *n, const struct wk_sim_host *of);
void wk_sim_net_down(struct wk_sim_net *n, const struct wk_sim_host *of, bool silent);

/* For faults.  Nodes are counted from 0.  cut: the link goes and none comes; mute: nothing that a
 * sends arrives at b, and nobody is told. */
void wk_sim_net_cut(struct wk_sim_net *n, unsigned a, unsigned b, bool cut);
void wk_sim_net_mute(struct wk_sim_net *n, unsigned a, unsigned b, bool mute);
/* Frames between the two are so much later.  One of over bytes_max (0: no limit) never arrives, nor
 * what follows it on that connection. */
void wk_sim_net_impair(struct wk_sim_net *n, unsigned a, unsigned b, uint64_t late_us,
                       size_t bytes_max);
void wk_sim_net_slow(struct wk_sim_net *n, uint64_t delay_us);
void wk_sim_net_lossy(struct wk_sim_net *n,
                      uint64_t one_of); /* of the frames that may be lost; 0: none */
#endif
