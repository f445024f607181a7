/* One answer: the bytes that came from the slot, and what its readers (wkim_reply_...) find in
 * them. */
#ifndef WK_NODE_REPLY_H
#define WK_NODE_REPLY_H
#include <wkim/access.h>
#include "node/hook_request.h"
#include "node/node.h"

struct wk_reply_row { wkim_slice text; int64_t number[3]; };

/* The struct that an answer consists of, beside its list. */
enum wk_reply_answer {
    WK_ANSWER_NONE,
    WK_ANSWER_SENT,
    WK_ANSWER_TRACE,
    WK_ANSWER_BACKUP,
    WK_ANSWER_BACKUP_BYTES,
    WK_ANSWER_LOG,
    WK_ANSWER_ACCESS,
    WK_ANSWER_CHANGE,
    WK_ANSWER_NEWEST,
    WK_ANSWER_EDITED,
    WK_ANSWER_UPDATES,
    WK_ANSWER_DELETED,
    WK_ANSWER_HISTORY,
    WK_ANSWER_CHANNEL_INFO,
    WK_ANSWER_GROUP,
    WK_ANSWER_GROUP_RESULT,
    WK_ANSWER_GROUP_MUTES,
    WK_ANSWER_ROOM,
    WK_ANSWER_ROOM_STATE,
    WK_ANSWER_COVERAGE,
    WK_ANSWER_PRESENCE,
    WK_ANSWER_CONNECTIONS,
    WK_ANSWER_PUSH_DEVICES,
    WK_ANSWER_PROFILES,
    WK_ANSWER_UNREAD,
    WK_ANSWER_UNREAD_TOTAL,
    WK_ANSWER_ERASURE,
    WK_ANSWER_FILE_INFOS,
    WK_ANSWER_HOOK
};

struct wkim_reply {
    struct wkim_reply *next;
    int kind, code, reason;
    uint64_t tag;
    void (*give_back)(struct wkim_reply *r); /* instead of freeing it: notice.c */
    char text[sizeof(((wkim_error *)NULL)->text)]; /* holds the text of any wkim_error */
    const char *refusal; /* wkim_reply_refusal */
    const char *cause;   /* wk_stages_refusal */
    bool unchecked;      /* wk_stages_unchecked */
    bool token_passed;   /* wk_checks_passed */
    struct wk_buf bytes;
    enum wk_reply_layout layout;
    struct wk_reply_row *rows;
    size_t n_rows;
    void *items; /* elements of the layout, made of rows */
    size_t n_items;
    wkim_message *messages;
    wkim_thread *threads; /* of each; may be NULL */
    struct wk_arena routings; /* their JSON */
    size_t n_messages;
    wkim_conversation *convs;
    wkim_conversation_settings *settings; /* of each */
    wkim_mention *mentions;               /* likewise */
    uint32_t *first; /* of the recents of each in messages */
    size_t n_convs;
    wkim_page page; /* size 0: none */
    char *cursor;   /* of the page, when it was made for it */
    enum wk_reply_answer answer;
    union {
        wkim_sent sent;
        wkim_trace trace;
        wkim_backup backup;
        struct {
            wkim_backup same_as_backup;
            wkim_backup_files files;
        } backup_files;
        wkim_log_line log;
        wkim_access access;
        wkim_change change;
        wkim_newest newest;
        wkim_edited edited;
        wkim_updates updates;
        wkim_deleted deleted;
        wkim_history history;
        wkim_channel_info channel_info;
        wkim_group group;
        wkim_group_result group_result;
        wkim_room room;
        wkim_room_state room_state;
        wkim_coverage coverage;
        wkim_presence presence;
        wkim_connections connections;
        wkim_unread unread;
        wkim_unread_total unread_total;
        wkim_erasure erasure;
        wkim_hook_request hook;
        uint64_t retry_s;  /* wk_reply_over_budget */
        uint64_t join_seq; /* of the last member of a page; 0: not known */
    } u;
    const struct wk_hook_request_ops *request_ops; /* of a hook or an offer, else NULL */
    void *request;
    const struct wkim_queue *awaited_on; /* of the offer of an own call: wk_sender */
    void (*withdraw)(struct wkim_reply *r); /* takes such an offer, if nobody else will */
    const struct wk_remote_reply *remote; /* NULL: from a node in this process */
};

/* Answers a call with this JSON text.  WKIM_OK, or WKIM_ENOMEM without an answer. */
int wk_reply_at_once(struct wk_buf *json_take, struct wkim_queue *q, uint64_t tag);

/* queue.c: a call will answer into q, with wk_queue_put_quietly.  NULL allowed. */
void wk_queue_expect(struct wkim_queue *q);
/* Assumes that this thread takes from q, until one does. */
void wk_queue_assume_taker(struct wkim_queue *q);
/* Which wait withdraws the offer of the waiting thread's own call.  A wait blocks if it would last
 * for patience_ms and no other call can end it. */
enum wk_withdrawal {
    WK_WITHDRAW_SOLE_TAKER, /* one that blocks, unless another taker is alive */
    WK_WITHDRAW_EAGER       /* any wait, unless another taker is alive */
};
/* The call that q expects waits for an offer in `offers`.  True: this thread took those last, so
 * its wait on q may withdraw the offer. */
bool wk_queue_expect_offer(struct wkim_queue *q, struct wkim_queue *offers, uint32_t patience_ms,
                           enum wk_withdrawal rule);

wkim_message wk_reply_message_of(const struct wk_record *rec); /* borrows its bytes */

/* Sets the member of u: WK_REPLY_ANSWER(r, SENT, sent, .message_id = 1). */
#define WK_REPLY_ANSWER(r, kind_of, member, ...)                                                   \
    ((r)->answer = WK_ANSWER_##kind_of,                                                            \
     (r)->u.member = (__typeof__((r)->u.member)){ .size = sizeof((r)->u.member), __VA_ARGS__ })
#define WK_REPLY_PAGE(r, ...) ((r)->page = (wkim_page){ .size = sizeof(wkim_page), __VA_ARGS__ })
#endif
