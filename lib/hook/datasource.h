/* The questions of one shard to the data source, and a cache of the answers.  A pure state machine:
 * time is a parameter; requests, answers and wake-ups go out through wk_source_ops.
 *
 * The same question is under way only once, however many callers wait for it.  The last answer is
 * kept until its memory is needed, and is used when the data source fails.
 *
 * Each quota class has a cache of its own.  A class with a byte rate pays for its answers, so its
 * requests take short answers only; a longer one is asked for again, one at a time in the node.
 *
 * Threads: one. */
#ifndef WK_HOOK_DATASOURCE_H
#define WK_HOOK_DATASOURCE_H
#include <stdatomic.h>
#include "base/buf.h"
#include "base/list.h"
#include "base/logger.h"
#include "base/metric.h"
#include "quota/bucket.h"
#include "quota/quota.h"
#include "shard/shard.h"

enum wk_source_cmd {
    WK_SOURCE_SYSTEM, /* system accounts of the node; not asked again once answered */
    WK_SOURCE_SUBSCRIBERS,
    WK_SOURCE_ALLOW,
    WK_SOURCE_DENY,
    WK_SOURCE_INFO,
    WK_SOURCE_CMDS
};
enum wk_source_flag { WK_SOURCE_LARGE = 1, WK_SOURCE_BAN = 2, WK_SOURCE_DISBAND = 4 };

#define WK_SOURCE_UIDS_MAX 4194304 /* in one answer */
#define WK_SOURCE_WHY_BYTES 128

const char *wk_source_cmd_name(int cmd); /* "getSubscribers" */

struct wk_source_question {
    uint8_t cmd, type;
    enum wk_class cls; /* who asks; below WK_UID_CLASSES */
    uint32_t slot; /* the slot it belongs to; its answers are dropped with it */
    wkim_slice id; /* borrowed */
};

/* ---- text (datasource_text.c) ---------------------------------------------------------------- */
/* The JSON of a question, appended. */
void wk_source_request_text(struct wk_buf *out, const struct wk_source_question *q);
/* An answer ["uid",...] as repeated str, appended; null counts as [].  Items that cannot be uids
 * (blank, too long, with @ # &) are left out and counted.  WKIM_OK, WKIM_ENOMEM, WKIM_ETOOBIG or
 * WKIM_EPROTO; `why` (WK_SOURCE_WHY_BYTES) then says what is wrong. */
int wk_source_parse_uids(struct wk_buf *out, wkim_slice body, uint32_t *n, uint32_t *skipped,
                         char *why);
/* An answer {"large":0|1,"ban":0|1,"disband":0|1} as bits of wk_source_flag; missing: 0. */
int wk_source_parse_info(uint32_t *flags, wkim_slice body, char *why);

/* ---- requests -------------------------------------------------------------------------------- */
/* One HTTP request.  While it is out it belongs to its sender, until wk_source_answer. */
struct wk_source_request {
    struct wk_list link;  /* private */
    struct wk_post post;  /* of the composition root, for the way back */
    void *owner;          /* of the composition root */
    uint8_t cmd;
    const struct wk_quota *quota;
    bool alone;           /* private: it holds wk_source_shared.long_answer */
    uint32_t slot;
    size_t answer_max;    /* bytes; a longer answer is WKIM_ETOOBIG */
    uint64_t sent_ms;
    struct wk_buf body;
    struct wk_source_entry *entry; /* private; NULL: the answer is no longer wanted */
    /* The answer, set by its sender. */
    int code;             /* WKIM_OK, or `why` says what happened */
    int status;           /* of HTTP; 0: none */
    void *value;          /* of a list; counted through the ops */
    size_t bytes;         /* of the value in memory */
    size_t answer_bytes;  /* as it came */
    uint32_t n, skipped, flags;
    char why[WK_SOURCE_WHY_BYTES];
};
void wk_source_fail(struct wk_source_request *r, int code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* An answer.  The value has a reference for the caller. */
struct wk_source_known {
    void *value;
    uint32_t flags;
};

struct wk_source_ops {
    void (*send)(void *user, struct wk_source_request *r);
    /* The question has been answered or has failed.  Never called from inside wk_source_get. */
    void (*answered)(void *user, const struct wk_source_question *q);
    /* Asks for a call of wk_source_run at that time; a later call replaces it. */
    void (*wake)(void *user, uint64_t at_ms);
    void *(*ref)(void *value);    /* NULL allowed */
    void (*unref)(void *value);   /* NULL allowed */
};

/* Of all machines of a node together; it begins zeroed. */
struct wk_source_shared {
    _Atomic size_t bytes[WK_UID_CLASSES];     /* kept */
    struct wk_bucket answers[WK_UID_CLASSES]; /* bytes of the answers that a class causes */
    _Atomic bool long_answer;                 /* a request with a byte rate may bring one */
};

struct wk_source_options {
    struct wk_source_ops ops;
    void *user;
    const struct wk_log *log;
    const char *address;    /* for the log, without secrets; borrowed */
    uint64_t expire_ms;     /* an answer is fresh for so long */
    uint64_t negative_ms;   /* the same for a failure and for an empty list of subscribers */
    uint64_t timeout_ms;    /* from the question to its failure */
    uint32_t out_max;       /* requests under way; others wait in line.  Not those of a class
                             * with a source_request_share: the caller limits them */
    size_t bytes_max;       /* of what is kept, of all machines together */
    size_t bytes_always;    /* this machine may keep so many, whatever the others do */
    size_t answer_max;      /* bytes */
    const struct wk_quota *quotas; /* by class; borrowed; NULL: wk_quotas */
    struct wk_source_shared *shared;
};

/* Written by the machine's thread, read by any; nothing but words (wk_metric_sum). */
struct wk_source_counts {
    uint64_t results[3]; /* answered, failed, timed out */
    uint64_t found[3];   /* answered from the cache, by a request, with an old answer */
    uint64_t evicted;
    uint64_t out, entries;
    struct wk_histogram time; /* us */
};

struct wk_source;
int wk_source_new(struct wk_source **out, const struct wk_source_options *opt);
void wk_source_free(struct wk_source *s);
const struct wk_source_counts *wk_source_counts(const struct wk_source *s);

/* Returns a mark that is later than every earlier one, for `since` of wk_source_get. */
uint64_t wk_source_mark(struct wk_source *s);
/* WKIM_OK: *out is the answer.  WKIM_EAGAIN: a request is under way, ops.answered follows.
 * WKIM_EIO: there is no answer now.  WKIM_EBUSY: the class may not ask for it now.  WKIM_ENOMEM.
 * An answer that came after the mark `since` counts as fresh, however old it is: a caller that
 * needs several answers gets them all in the end. */
int wk_source_get(struct wk_source *s, const struct wk_source_question *q, uint64_t since,
                  uint64_t now_ms, struct wk_source_known *out);
/* The last answer, however old.  Sends no request. */
bool wk_source_peek(struct wk_source *s, const struct wk_source_question *q,
                    struct wk_source_known *out);
/* Whether wk_source_get would send no request now. */
bool wk_source_knows(const struct wk_source *s, const struct wk_source_question *q,
                     uint64_t now_ms);
/* Call when the channel was changed: its answers are no longer fresh. */
void wk_source_forget(struct wk_source *s, uint8_t type, wkim_slice id);
void wk_source_drop_slot(struct wk_source *s, uint32_t slot);
/* Before this time no SEND of the class is to begin asking. */
uint64_t wk_source_ready_ms(const struct wk_source *s, enum wk_class cls);
void wk_source_answer(struct wk_source *s, struct wk_source_request *r_take, uint64_t now_ms);
void wk_source_run(struct wk_source *s, uint64_t now_ms);
#endif
