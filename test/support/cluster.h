/* A node without threads of its own and without network: shards polled by the test, rows in memory,
 * the log in a folder of its own, the im machine on top.  While one shard is polled the others
 * count as foreign, so that everything that crosses shards travels by post and the test decides the
 * order. The clock is the test's.  Every function ends the process with a message when it cannot do
 * its part. */
#ifndef TEST_CLUSTER_H
#define TEST_CLUSTER_H
#include <semaphore.h>
#include "im/answer.h"
#include "im/im.h"
#include "im/owner/owner.h"
#include "store/backend.h"
#include "tmpdir.h"

#define CL_SHARDS_MAX 4

struct cl;
struct cl_options {
    uint32_t shards, slots;
    uint16_t node_id;                      /* 0: 1 */
    const struct wk_transport *transport;  /* NULL: alone */
    struct wk_raft_conf founders;
    /* What a test has beside the cluster, in cl.beside; each may be NULL. */
    void (*prepare)(struct cl *c, struct wk_cluster_options *o); /* before there is a cluster */
    void (*up)(struct cl *c);              /* it has started */
    void (*gone)(struct cl *c);            /* it is no more */
    bool token_auth, strict_allow, not_idempotent;
    bool keeps_flushes;                    /* a wipe leaves the rows of the last flush, else none */
    uint64_t idle_channels_max;            /* 0: 64 */
    uint64_t log_bytes_max, log_segment_bytes; /* 0: no limit; a segment of the usual size */
    const struct wk_slot_machine *machine; /* NULL: im */
    struct im_retention retention;
    const struct im_source_options *source; /* NULL: no data source */
    void *source_user;
    /* Free and all bytes of the disk, of which 1000 are the reserve; NULL: there is no end. */
    int (*space)(const char *dir, uint64_t *free_bytes, uint64_t *total_bytes);
    void (*tune)(struct cl *c, struct im_options *o); /* last word; NULL: none */
};

struct wk_backend_ops;
struct cl {
    struct cl_options opt;
    struct tmpdir dir;
    struct wk_shard shards[CL_SHARDS_MAX];
    struct wk_store *store;
    const struct wk_backend_ops *store_ops; /* the real ones */
    struct wk_backend_ops own_ops;          /* that the store uses: `write` may be one that fails */
    struct wk_buf flushed;                  /* with keeps_flushes: a batch of all rows */
    struct wk_readers *readers;
    struct wk_fs posix, fs;
    struct im *im;
    struct wk_cluster *cluster;
    struct wk_log log;
    void *beside;
    sem_t wake;
    uint64_t now_ms, wall_ms;
    _Atomic bool dead;         /* the disk refuses every write */
    _Atomic bool stuck;        /* syncs of the log do not end */
    _Atomic int dead_code;     /* with this; 0: WKIM_EIO */
    struct wk_wal_submit probe; /* of cl_log_fails */
    _Atomic uint32_t dead_for; /* the disk refuses the next write only */
    _Atomic uint32_t level;    /* feature level of the cluster's groups; begins as the newest */
    uint32_t halted;           /* bit k: shard k is not polled, as if its thread were stuck */
    int64_t next_id;
};

/* What a call was answered. */
struct cl_answer {
    int code;
    int reason;
    uint64_t number[2];
    struct wk_buf out;
};

/* opt NULL: 2 shards, 8 slots; ready at return */
void cl_new(struct cl *c, const struct cl_options *opt);
void cl_prepare(struct cl *c, const struct cl_options *opt); /* only what cl_try_up needs */
void cl_free(struct cl *c);
/* Stop the cluster; wipe: what was not flushed is lost, as after a power cut (the log stays). */
void cl_down(struct cl *c, bool wipe);
int cl_try_up(struct cl *c); /* WKIM_OK or why the cluster cannot be made; not yet served */
void cl_up(struct cl *c);    /* serves when it returns */
void cl_up_unsettled(struct cl *c); /* the same, but what its leaders begin with is not done yet */
void cl_restart(struct cl *c, bool wipe);
/* The process dies now: nothing that is still under way becomes durable.  cl_crash: and what was
 * not flushed is lost. */
void cl_kill(struct cl *c, bool wipe);
void cl_crash(struct cl *c);
void cl_renew(struct cl *c); /* it is down: its disk is replaced by an empty one */

bool cl_poll(struct cl *c, uint32_t shard); /* one round of one shard; true: it has more to do */
/* What the log and the readers have in hand is posted when it is done, however late they run. */
bool cl_logging(const struct cl *c);
bool cl_reading(const struct cl *c);
/* Until nothing moves any more; waits for disk and readers.  Here and in all that waits the clock
 * goes on by itself while a slot is in trouble, so that it can try again. */
void cl_settle(struct cl *c);
void cl_advance(struct cl *c, uint64_t ms); /* the clock goes on, then as settle */
/* Until cond(arg) holds. */
void cl_until(struct cl *c, bool (*cond)(void *arg), void *arg);

/* A call under way; fini'd by cl_take or cl_drop. */
struct cl_call {
    struct wk_call call;
    bool done;
};
void cl_begin(struct cl *c, struct cl_call *out, uint16_t op, uint32_t slot,
              struct wk_buf *in_take);
/* done() sets the flag when it is over. */
void cl_begin_then(struct cl *c, struct cl_call *out, uint16_t op, uint32_t slot,
                   struct wk_buf *in_take, void (*done)(struct wk_call *call));
struct cl_answer cl_take(struct cl *c, struct cl_call *call); /* waits */
/* Begin and take.  The answer's bytes are freed by cl_answer_fini. */
struct cl_answer cl_do(struct cl *c, uint16_t op, uint32_t slot, struct wk_buf *in_take);
int cl_do_code(struct cl *c, uint16_t op, uint32_t slot, struct wk_buf *in_take);
void cl_answer_fini(struct cl_answer *a);

uint32_t cl_slot(const struct cl *c, const char *key);
uint32_t cl_shard_index(const struct cl *c, const char *key);
/* The n-th text prefix0, prefix1 ... whose slot lives on the shard; in out. */
const char *cl_name_on(const struct cl *c, char *out, size_t cap, const char *prefix,
                       uint32_t shard, unsigned n);
/* Commits of the store fail with EIO, ENOSPC, ENOMEM or ECORRUPT; WKIM_OK: they work again. */
void cl_store_fails(struct cl *c, int code);
/* The log refuses every write, and the node has noticed; with WKIM_OK it works again. */
void cl_log_fails(struct cl *c, int code);
uint64_t cl_hash(struct cl *c);                /* of every row but the applied indexes */
size_t cl_outbox(struct cl *c, uint32_t slot); /* rows that wait there */

/* ---- the product's calls --------------------------------------------------------------------- */
struct cl_send {
    const char *from, *to;
    uint8_t type, flags;
    const char *no, *payload; /* NULL: empty */
    uint32_t expire_s;
    bool api;
    uint64_t conn;
    const char *const *list; /* receivers by name, NULL-terminated */
    bool cmd;                /* to the command channel */
    const char *topic;
};
void cl_send_begin(struct cl *c, struct cl_call *out, const struct cl_send *s);
struct cl_answer cl_send(struct cl *c, const struct cl_send *s);
/* Reason; *seq may be NULL. */
int cl_text(struct cl *c, const char *from, uint8_t type, const char *to, const char *payload,
            uint64_t *seq);
int cl_flags(struct cl *c, uint8_t type, const char *id, uint32_t flags);
/* uids: separated by spaces, may be empty. */
int cl_list(struct cl *c, uint8_t type, const char *id, uint8_t list, uint8_t op, const char *uids);
int cl_system(struct cl *c, bool add, const char *uids);
int cl_token(struct cl *c, const char *uid, uint8_t flag, uint8_t level, const char *token);

struct cl_conversation {
    bool found;
    uint64_t unread, read_seq, last_seq, n_recents;
    char channel_id[64];
};
struct cl_conversation cl_conversation(struct cl *c, const char *uid, uint8_t type,
                                       const char *peer);
size_t cl_conversations(struct cl *c, const char *uid); /* rows that exist */
int cl_conv_move(struct cl *c, const char *uid, uint8_t type, const char *peer, uint8_t kind,
                 uint64_t n);
/* "1,2,3": the message numbers found; `more` may be NULL. */
void cl_history(struct cl *c, uint8_t type, const char *stored, uint64_t start, uint64_t end,
                uint32_t limit, bool up, char *out, size_t cap, bool *more);

/* ---- a connected client ---------------------------------------------------------------------- */
struct cl_push {
    int64_t message_id;
    uint64_t seq;
    uint8_t flags;
    char from[64], channel[64], payload[64];
};
struct cl_conn {
    struct im_conn im;
    struct cl *c;
    char uid[64], device[64];
    struct cl_push *pushes;
    size_t n_pushes, cap;
    unsigned kicks, events;
    uint8_t kick_reason;
    uint32_t kick_delay;
    bool kick_silent;
    char kick_text[128];
    bool closed;             /* by the node: it missed messages */
    bool answered;           /* the login was: */
    int login;               /* the reason, or a negative code */
};
/* Not waited for: `answered` says when it was. */
void cl_login_begin(struct cl *c, struct cl_conn *out, const char *uid, const char *device,
                    uint8_t flag, const char *token);
int cl_login_end(struct cl *c, struct cl_conn *conn); /* waits */
/* Returns the reason of the login. */
int cl_login(struct cl *c, struct cl_conn *out, const char *uid, const char *device, uint8_t flag,
             const char *token);
void cl_logout(struct cl_conn *conn); /* harmless when it is not logged in */
#endif
