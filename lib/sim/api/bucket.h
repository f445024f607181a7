/* The bucket of a simulation, which all its nodes share.  It has only the ids of its files.  No
 * client uploads to it, so it is empty unless a test of ours fills it. */
#ifndef WK_SIM_API_BUCKET_H
#define WK_SIM_API_BUCKET_H
#include <wkim/sys/sim.h>
#include "im/file_requests.h"
#include "node/files/store.h"

struct wk_sim_bucket {
    struct wk_buf ids; /* Each has IM_FILE_ID_BYTES. */
    bool has_mark;
    struct wk_owner_mark mark;
    uint64_t requests;
    /* These are its faults. */
    bool is_down;
    bool loses_answers; /* A request has its effect, and fails. */
    wkim_slice refused; /* Files whose ids begin with this are not deleted, unless it is empty. */
    int request_ms;
};

extern const struct wk_file_store_calls wk_sim_bucket_calls;
bool wk_sim_bucket_has(const struct wk_sim_bucket *b, wkim_slice prefix);

/* These two are in simulation.c. */
struct wk_sim_bucket *wk_sim_bucket(wkim_sim *s);
struct wk_sim_bucket *wk_sim_bucket_of_node(const wkim_node *n);
#endif
