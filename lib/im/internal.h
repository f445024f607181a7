/* What the parts of im share: its tables in the store, the state of a slot and of a shard in
 * memory, ids, rows of the round, reads.  For lib/im and its parts only.
 *
 * A slot belongs to one shard: everything here is called there, except what a line gives to any
 * thread or to a reader thread.  Answers: WKIM_OK or a negative WKIM_E...
 *
 * What a part does for an operation, by the end of the name (ops.def says which function it is):
 *   _handle    before the log: checks and reads.  The call is answered, kept, or goes into the log
 *   _apply     rows into txn, the same on every replica.  Bytes that no _handle lets pass are left
 *              out: WKIM_EPROTO tells it to who waits, WKIM_OK where only the node itself asks and
 *              would ask again.  Other codes: memory or the store failed
 *   _applied   the rows are in the store: what must not happen before (kicks, effects, answers).
 *              Returns whether the call, which is never NULL, is to be answered now
 *   _drop_all, _close   the slot closes: memory goes, calls that are kept are answered */
#ifndef WK_IM_INTERNAL_H
#define WK_IM_INTERNAL_H
#include <pthread.h>
#include "base/clock.h"
#include "base/cursor.h"
#include "base/hash.h"
#include "base/limits.h"
#include "base/map.h"
#include "base/mem.h"
#include "im/recent.h"
#include "im/answer.h"
#include "im/changes.h"
#include "im/im.h"
#include "im/had.h"
#include "im/members.h"
#include "im/restored.h"
#include "quota/bucket.h"
#include "quota/rates.h"
#include "quota/shares.h"

enum im_table {
#define IM_TABLE(name, number, ...) IM_TABLE_##name = (number),
#define STORE_TABLE(...)
#include "im/tables.def"
};

/* Fingerprints of the newest client_msg_nos of a channel (msgno.c). */
struct im_msgnos {
    uint32_t *fp;
    uint64_t *filter;   /* two bits per fingerprint; FILTER_BITS per entry of cap */
    uint32_t n, cap;
    uint64_t first_seq; /* of fp[0] */
    uint64_t saved_seq, unsaved_ms; /* the last one in a row; when the next came (checkpoint.c) */
    struct im_before_skip *before_skip; /* NULL unless a skip has cut the window short */
    struct im_slot *is; /* counts its memory and its reads; from the first load on */
    bool loaded;
};

/* What ranks a conversation: a few fields of its newest message. */
struct im_newest {
    uint64_t seq, ms; /* seq 0: none */
    uint32_t expire_s;
    bool changed;     /* edited or recalled */
};
static inline struct im_newest im_newest_of(const struct wk_record *r)
{
    return (struct im_newest){ r->message_seq, r->timestamp_ms, r->expire_s, r->version != 0 };
}

/* A channel in memory, on the shard of its slot.  Everything can be read again from the store. */
/* Counted lists, which therefore stay as they are: rest is `all` without `denied`. */
struct im_undenied {
    struct im_members *all, *denied, *rest;
};
struct im_channel {
    struct wk_map_entry entry;
    struct wk_list lru;
    struct wk_row_channel row;
    bool row_stored;             /* else there is no row, and no list is stored either */
    uint64_t last_seq;           /* highest number given out; never below row.last_seq_floor */
    struct im_newest newest;     /* the last one stored; row says if it was deleted since */
    uint64_t tag_uses, tag_made_ms, tag_used_ms; /* tag.c; uses 0: no tag */
    struct im_members *lists[WK_LIST_KINDS]; /* by enum wk_list_kind; NULL: not loaded */
    struct wk_blob *roles;       /* channel/roles.h; NULL unless row.has_roles */
    struct im_entries *entries;  /* channel/entries.h; NULL while they are in `roles` */
    struct im_undenied *undenied; /* NULL unless a delivery has left out denied members */
    struct im_attributes *attributes; /* channel/waking.h; NULL: no subscriber has any */
    struct im_readers *readers;  /* channel/readers.c; NULL until a live event needs it */
    uint64_t joined_to;          /* no member's join position is above this */
    uint64_t source_serial;      /* answer of the data source that WK_LIST_SOURCE agrees with */
    struct wk_bucket copies;     /* its share of im_shard.copies */
    struct im_msgnos msgnos;
    struct wk_buf sent_uid;      /* sender of the newest numbers whose row is not written yet */
    uint64_t sent_seq;
    struct wk_list sent_link;    /* im_slot.sent, exactly while sent_uid counts */
    uint64_t marked;             /* the generation of its last mark (channel/due.h) */
    uint64_t reminds_ms;         /* It has a row for the period that ends then (remind/README). */
    uint32_t reminds_seq;        /* the low bits of last_seq when a row was last proposed */
    uint32_t skipped;            /* at least so many sequence numbers (skipped.h) */
    uint32_t hurried;            /* It has gone first in the pass of this generation (heal.c). */
    uint32_t weight;             /* its part of im_slot.lru_weight; 0: it is in no slot */
    uint32_t spared;             /* times by im_channel_trim, since it was last used */
    uint32_t paid_until_s;       /* monotonic; its first message is charged (new_chat.c) */
    bool list_unpaid;            /* a loader has read the subscribers for a visitor */
    uint8_t type;
    uint16_t id_len;
    uint8_t key[];               /* type, id */
};
static inline wkim_slice im_channel_id(const struct im_channel *ch)
{
    return wk_slice(ch->key + 1, ch->id_len);
}
static inline struct wk_channel_key im_channel_key(const struct im_channel *ch)
{
    return (struct wk_channel_key){ ch->type, im_channel_id(ch) };
}
/* What the stored id of a key says. */
static inline wkim_channel_id im_key_id(const struct wk_channel_key *key)
{
    wkim_channel_id id;
    wkim_channel_id_read(&id, key->type, key->id);
    return id;
}

/* A node that may have clients of the slot; there are none without other nodes (holder/). */
enum im_holder_change { IM_HOLDER_ENTER = 1, IM_HOLDER_OFF, IM_HOLDER_FORGET };
struct im_holder {
    struct wk_list link;      /* im_slot.holders */
    uint16_t node;
    bool here;                /* it is this node */
    bool off;                 /* written off */
    bool whole;               /* all its clients are known, and were sent all that is for them */
    bool unlisted;            /* it has to name them */
    bool missed;              /* it has to close them, for they missed something */
    bool asked;               /* for them; the answer is under way */
    bool untold;              /* an IM_TELL has failed since it last named them */
    uint32_t telling;         /* IM_TELLs under way */
    uint64_t lease_ms;        /* its lease on logins ends by then (lease.h) */
    uint8_t differs;          /* so many times the node had other clients */
    uint64_t digest;          /* im_conn_mix of those that are known, added up */
    uint64_t cutoff;          /* with `missed`: which clients it closes (cutoff.h) */
    uint64_t silent_ms;       /* since when it is not whole */
    uint64_t next_ms;         /* when it is asked again */
    uint64_t resent;          /* number of the last push when it became whole (deliver/post.c) */
    struct im_question *question; /* for it, while that is made (deliver/written.c) */
};

static inline void im_holder_fails(struct im_holder *h, uint64_t now_ms)
{
    if (h->whole)
        h->silent_ms = now_ms;
    h->whole = false;
    h->next_ms = 0; /* its clients wait until it is asked */
}

/* The events for those who are away. */
enum im_away_event { IM_AWAY_OFFLINE, IM_AWAY_PUSH, IM_AWAY_EVENTS };

/* What is known of a login's socket (deliver/written.c).  Numbers are those of im_posts.pushed. */
struct im_written {
    uint64_t number;           /* it has taken the messages up to this one */
    uint64_t mark, mark_bytes; /* and those up to mark, once it has taken so many bytes; 0: none */
    uint64_t missed_ms;        /* when the newest message was stored that it did not take in time */
    uint64_t unacked_ms;       /* likewise for one that it did not acknowledge */
    uint64_t relied_ms[IM_AWAY_EVENTS]; /* and for one that the event has counted as delivered */
    bool asked;                /* the answer is under way */
    bool behind;               /* output was waiting at the last answer */
};

/* A connection that is logged in, as the leader of its uid's slot knows it. */
struct im_login {
    struct wk_list link;      /* im_user.logins */
    struct wk_map_entry entry; /* im_slot.logins; the next two fields are its key */
    struct im_user *user;
    uint64_t conn;            /* im_conn_of: im/owner of the node has the connection itself */
    struct im_holder *holder; /* of its node; NULL without other nodes */
    uint64_t number;          /* grows from login to login, whoever leads */
    uint64_t since_ms;        /* Unix time of the login; 0: it was under an earlier leader */
    uint64_t admitted_ms;     /* the same time on the shard's clock */
    struct im_status *status; /* status.c */
    struct im_written written;
    uint8_t flag, level;      /* of the device */
    bool kicked, send_ban;
    bool locked_out;          /* it has lost its access (user/lockout.c): nothing is delivered */
    bool any_flag;            /* as in im_grant */
    bool coming;              /* IM_LOGIN is not answered yet: nothing is delivered */
    bool heard;               /* its node names it (im_logins_heard) */
    bool missed;              /* it lacks a message: it is closed, and gets nothing newer */
    uint16_t device_len;
    uint8_t claim_len;        /* 0, unless its JWT names another device */
    uint8_t device[];         /* id, and then that claim */
};
static inline wkim_slice im_login_device(const struct im_login *l)
{
    return wk_slice(l->device, l->device_len);
}

#define IM_COUNTED_FLAGS 3 /* the device flags that have a name */
struct im_user {
    struct wk_map_entry entry;
    struct wk_list arrival;   /* im_shard.arrivals */
    uint64_t arrived;         /* im_shard.arrived, as this user raised it */
    struct wk_list logins;    /* struct im_login, never empty */
    struct im_cleared *cleared; /* conversation/cleared.c; NULL until a live event needs it */
    uint32_t n_logins, n_statuses; /* the second: of logins that have a status */
    uint32_t logins_of_flag[IM_COUNTED_FLAGS], statuses_of_flag[IM_COUNTED_FLAGS];
    bool kicks_unsettled;     /* a node has named a login that may push out others, or lose */
    bool has_master;          /* user/master.c */
    uint16_t uid_len;
    uint8_t uid[];
};

/* The device flags that the slot's revocations name, of whichever user (user/revoke.c). */
struct im_revoked_flags {
    uint8_t bits[(UINT8_MAX + 1) / 8 + 1]; /* the first one stands for all devices */
    bool loaded;                           /* false: the store may have others */
};

/* Messages applied in this round whose rows are not in the store yet. */
struct im_fresh {
    const struct im_channel *ch;
    uint64_t seq;
    size_t at; /* where its row begins in the transaction */
};

struct im_slot {
    struct im *im;
    struct im_counters *count; /* of the slot's shard */
    struct wk_slot *slot;
    struct im_slot *original;  /* set in a dry run of apply, which copies channels from there */
    struct im_tail *tail; /* only while a reader loads one channel (channel/tail.h) */
    struct wk_map channels, users, logins;
    struct wk_map loads;       /* of channels, under way (channel/load.c) */
    struct wk_list lru;        /* channels, oldest first */
    uint64_t read_bytes;       /* by the shard itself, for channels: see im_count_read */
    size_t msgno_bytes;        /* of their im_msgnos */
    uint64_t lru_weight;       /* their number, where a heavy one counts as several */
    uint64_t channel_bytes;    /* its part of im_shard.channel_bytes */
    /* Of the round under way; empty between rounds. */
    struct im_fresh *fresh;
    size_t n_fresh, cap_fresh;
    struct wk_map round;       /* rows, round.c */
    struct im_senders *senders; /* rows of recent senders (channel/sent.c); may be NULL */
    struct wk_list sent;       /* channels whose sent_uid is to be written */
    _Atomic bool new_holes;    /* messages were deleted (channel/gaps.c); read by any thread */

    bool leads;                /* from lead() to unlead() */
    uint64_t led_ms;           /* when lead() came */
    struct wk_map root_searches; /* threads whose SENDs wait (message/root_search.c) */
    struct wk_map live;        /* channels with viewers (deliver/live.c) */
    uint8_t mentions;          /* the index's version (channel/mention.c); 0: off or unknown */
    bool replies;              /* the index is known to be on (channel/thread.c) */
    uint64_t altered_ms;       /* Unix time; no stored message was changed or removed since */
    uint64_t altered_id;       /* nor any that came after this command */
    uint64_t account_epoch;    /* No user has got a ban or a block in it (told/user.c); 0: none. */
    uint64_t login_no;         /* number of the newest login: term << 32 | count */
    struct wk_list holders;    /* struct im_holder */
    bool holders_known;        /* their rows were read */
    struct wk_list comers;     /* logins that wait for the row of their node */
    struct wk_list missed;     /* calls of IM_MISSED that wait until all clients are closed */
    struct wk_list lockouts;   /* answers that wait for a lease to end (user/lease.c) */
    uint64_t inherited_lease_ms; /* the leases of earlier leaders end by then */
    struct {                   /* push/unacked_rows.c */
        struct wk_list calls;  /* of IM_UNACKED_ADD, until the timer fires */
        struct wk_timer timer;
    } unacked;
    struct wk_timer gather;    /* looks at the holders */
    uint32_t unsettled;        /* parcels that not all clients of the slot have for sure (post.c) */
    struct wk_list kept;       /* messages that clients may lack, whoever leads (deliver/kept.c) */
    uint64_t kept_from;        /* those up to this command are not remembered */
    uint64_t kept_cutoff;      /* they were stored before this time (cutoff.h) */
    uint64_t kept_to;          /* the newest: wk_slot_mark, unless the rows came from elsewhere */
    uint64_t delivered;        /* those up to this command every client has for sure */
    uint64_t announced;        /* on_stored was called up to this command, says the log */
    uint64_t heard;            /* the last command for which on_stored had a listener here */
    uint64_t delivered_ms;     /* when that was last put into the log */
    uint64_t awaited;          /* a hand-over or a stop waits for `delivered` to reach this */
    struct wk_list window;     /* messages of the slot that not all receivers have for sure */
    struct wk_list window_link; /* while there are any (window.c) */
    struct im_outbox *outbox;  /* effects that this leader owes; may be NULL */
    struct im_heal *heal;      /* NULL unless a pass is under way (channel/heal.h) */
    struct im_notices {        /* outbox.h */
        struct wk_buf items;   /* (str im_notice)* that are in no row yet */
        struct wk_buf holds;   /* (str im_file_hold)*, likewise */
        uint64_t now_ms, holds_ms, entry;
        bool unsent;           /* the outbox may have rows that are not in memory */
    } notices;
    struct wk_timer outbox_retry; /* looks at the outbox again */
    struct wk_list statuses;   /* rows of connections under way or owed (status.c) */
    struct wk_timer status_retry;
    bool announces;            /* the command in apply was proposed here */
    struct wk_buf announcements; /* (im_announcement)*, until the round is in the store */
    struct wk_buf departures;  /* (str uid, key)* of conversations that went or came, likewise;
                                * an empty uid stands for all members */
    struct im_hints *hints;    /* update/hint.c; may be NULL */
    struct im_noted *noted;    /* connections of earlier leaders; NULL: none (user/noted.h) */
    bool status_scan;          /* connections of an earlier leader are still to be told of */
    struct im_events *events;
    struct im_changes changes;
    struct im_revoked_flags revoked;
    struct im_restored restored;
    struct im_summaries {
        uint64_t epoch;         /* channel/summary.c; 0: the slot has none */
        struct wk_list waiting; /* background requests that need a job (history/summaries.c) */
        bool busy;              /* one of them has its job */
    } summaries;
    struct wk_timer feed_timer; /* armed while we lead, unless the feed is off (feed/upkeep.c) */
    struct im_due {             /* channel/due.h */
        bool loaded;
        struct im_due_state {
            uint64_t generation; /* of new marks */
            uint64_t written_ms;
            struct wk_keep limits; /* the node-wide ones that the index is for */
            bool complete;         /* all channels were checked against them */
        } state;
    } due;
    struct im_keep {
        struct wk_list link;    /* im_shard.keeper, while we lead */
        uint64_t epoch;         /* differs from that of the slot's next state */
        uint64_t scan_at_ms;
        bool erasing;           /* rows may wait to be erased */
        bool thread_ended;      /* Apply has raised a thread's floor, and nobody was woken yet. */
        bool woken;             /* ... since the step under way began, which may not see them */
        bool loading;           /* the expiry index into its filter (channel/expiring.h) */
        bool scanning;          /* in the middle of a pass */
        struct im_pass {        /* history/keeper_due.c */
            uint8_t phase;
            struct im_due_state state;
            uint64_t until_ms;               /* it handles what is due by then */
            uint64_t marks_from, queue_from; /* the index has no rows below */
            uint64_t sleeping;               /* limits that are asleep (channel/limits.h) */
            bool surveyed;                   /* that count is complete */
            bool built;                      /* this leader has checked every channel */
        } pass;
        bool has_awake;         /* some channel has limits that apply without retention.on: true */
        bool recount;           /* `pass.sleeping` is out of date */
        struct {
            uint64_t from_ms, to_ms; /* The expiry index has no row from the one up to the other. */
            uint64_t added_ms;       /* The earliest expiry that was added during the last step. */
        } vacant;
        uint64_t sleeping;      /* its share of im_counters.sleeping_limits */
        bool old_limits_sleep;  /* as in the settings by which the pass goes */
        struct wk_buf cursor;
        struct wk_keep limits;  /* by which the pass goes */
        uint64_t forget_ms;     /* and the sweep */
    } keep;
    struct im_sweep_plan {     /* of the leader (history/sweep.h) */
        uint64_t due_ms;       /* of its next look, by wk_clock_age_ms */
        uint64_t commands;     /* applied so far */
        uint64_t scanned;      /* ... when the last scan began */
    } sweep;
    struct im_reminders {      /* of the leader (remind/queue.c) */
        uint64_t first_ms;     /* the earliest row that was added since the last IM_REMIND_DUE */
    } reminders;
    struct wk_buf push_news;   /* (im_push_news)*, see push_store.h */
    uint64_t push_news_from;   /* the mark of their beginning; 0: none are kept */
    struct wk_map anchors;     /* stream messages of late (anchor.c) */
    struct wk_list anchor_age; /* of them, oldest first */
    struct wk_map sources;     /* struct im_source: channels whose SENDs wait for the data source */
};

/* The node's answer about system accounts on its way to a shard. */
struct im_system_news {
    struct wk_post post;
    struct im *im;
    _Atomic(struct im_members *) uids; /* NULL: there is no answer */
    _Atomic bool queued, slow;
};

/* Of one shard: which hashes of uids are online here, so that a walk over a long list looks up
 * those who may be.  Counters that are full stay full. */
#define IM_PRESENCE_CELLS 262144u
static inline uint32_t im_presence_hash(wkim_slice uid)
{
    return (uint32_t)wk_hash64(uid.p, uid.n, 0x70726573u);
}

/* Of a client, for sums that a leader and the client's node compare. */
static inline uint64_t im_conn_mix(uint64_t conn, bool kicked, bool send_ban)
{
    const uint64_t v[] = { conn, (uint64_t)(kicked | send_ban << 1) };
    return wk_hash64(v, sizeof(v), 0x636f6e6eu);
}

struct im_shard {
    uint8_t *presence;         /* IM_PRESENCE_CELLS */
    struct wk_list arrivals;   /* struct im_user, in the order in which they came online */
    uint64_t arrived;          /* how many ever did */
    struct im_subsets *subsets; /* channel/subset.c; NULL until a long list needs it */
    uint64_t walk_work;        /* of all pieces so far, in looks at a member (walk.c) */
    struct wk_map system_uids; /* struct im_system_uid */
    struct im_members *system_source; /* as the data source said; NULL: it did not yet */
    bool system_asked, system_slow;   /* slow: nobody waits for the next try */
    uint64_t system_failed_at;        /* a moment (im_source_options.mark) */
    struct im_system_news system_news;
    struct wk_list system_waiters;    /* struct im_source.system_link */
    uint32_t waiting;                 /* SENDs that wait for the data source */
    size_t waiting_bytes;
    struct wk_list turn_sources;      /* struct im_source.turn_link: they may not ask yet */
    struct wk_timer turn_timer;       /* looks at these */
    uint64_t source_log_ms;           /* no line about receivers before */
    struct wk_map walks;       /* walk.c: channels with a long one under way */
    struct wk_list walks_ready;  /* in turn */
    struct wk_post walk_post;
    struct wk_timer walk_pause; /* instead of the post, with piece_pause_ms */
    struct wk_shard *walk_shard;
    bool walk_posted;
    struct im_posts *posts;    /* deliver/post.c; NULL without other nodes, as the next one */
    struct im_window *window;  /* deliver/window.c */
    struct wk_list told;       /* deliver/delivery.c */
    size_t kept_bytes;         /* of im_slot.kept */
    uint64_t channel_bytes;    /* of its slots' channels, when each was last trimmed */
    struct im_had had;         /* messages that clients of this node were given of late */
    struct wk_list mirrors;    /* deliver/mirror.c */
    struct wk_bucket copies[WK_CLASSES], reads[WK_CLASSES], rows[WK_CLASSES];
    struct wk_map lines;       /* line.c */
    struct wk_map watched;     /* live channels with viewers here (owner/viewers.c) */
    struct im_counters count;
    uint64_t small_round;      /* of the shard, in which small reads have cost ... */
    size_t small_bytes;
    struct im_keeper *keeper;
    struct im_cache *summaries; /* channel/summary.c */
    uint64_t summary_serial;
    _Atomic uint64_t *unrestricted; /* told/user.c; NULL until msg.offline needs it */
    uint64_t account_epochs;        /* The slots have begun so many. */
    uint64_t heal_at_ms;        /* The passes of channel/heal.c have used their rate up to then. */
    bool tidying;               /* conversation/account.c */
    struct im_count_round *badges; /* conversation/counts.c: the round that totals may still join */
    struct im_recent recent;
};

#define IM_MEMBER_CELLS 4096
struct im {
    struct im_options opt;
    struct wk_shares shares;
    bool ending; /* the shards have stopped: nothing is handed over any more */
    bool alone;  /* there can be no other nodes: nothing is kept, asked or confirmed for them */
    _Atomic uint64_t event_streams, event_bytes; /* in memory */
    _Atomic bool malformed_logged[IM_OPS]; /* machine/machine.c */
    _Atomic bool session_level_logged;     /* user/status.c */
    _Atomic uint64_t event_unsaved; /* slots with deltas that are not in the log yet */
    _Atomic uint64_t source_waiting, source_refused, source_lost;
    _Atomic uint32_t questions[WK_CLASSES];      /* put to the data source, under a quota */
    _Atomic uint32_t unwritten_rows[WK_CLASSES]; /* members that are being put on record */
    _Atomic uint64_t login_bytes;   /* of logins under way, also of clients that have gone */
    _Atomic uint64_t report_bytes;  /* of reports of unacknowledged messages (owner/report.c) */
    _Atomic uint64_t backlog_bytes; /* of messages in heavy deliveries */
    _Atomic uint64_t held_bytes; /* of those that clients elsewhere may lack (post.c) */
    struct wk_bucket member_bytes[IM_MEMBER_CELLS]; /* message/budget.c, by a hash of the uid */
    struct wk_rates budgets[WK_BUDGETS][WK_UID_CLASSES]; /* message/charge.c, as the next two */
    _Atomic uint64_t over_budget[WK_BUDGETS];
    struct wk_rates typists[WK_UID_CLASSES]; /* message/typing.c */
    struct wk_rates slow_mode;               /* by live channel and uid */
    _Atomic uint64_t restore_serial; /* of the newest known restore state, << 1 | closed */
    _Atomic uint64_t restore_epoch, restore_bytes;
    _Atomic bool is_rehearsal; /* owner.h */
    struct im_restore_news *restore_news; /* import/restore_news.c; may be NULL */
    _Atomic bool keep_stopped;
    _Atomic uint64_t keep_epoch, keep_unflushed; /* erased since the store was flushed for it */
    struct im_system *system;     /* user/system.c; NULL without other nodes */
    struct im_shard *shards;
    struct im_paces *paces;       /* deliver/pace.c */
    struct im_cache *zones, *gaps; /* history/by_id.c, channel/gaps.c */
    struct im_cache *bookmarks;    /* conversation/bookmark.c */
    struct im_expiring *expiring; /* channel/expiring.c */
    struct im_tap *_Atomic tap;   /* deliver/tap.h; NULL: none */
    struct im_owner *owners;      /* by slot: the clients of this node (owner/) */
    uint32_t n_owners;
    struct im_recent refused;     /* SENDs; apart: a flood of them pushes out nothing else */
    pthread_mutex_t refused_lock; /* of its writers */
    uint64_t began_us;            /* monotonic */
};

/* Unix time; for reads on other threads than the shard's. */
static inline uint64_t im_wall_ms(const struct im *im)
{
    return wk_clock_wall_ms(im->opt.clock);
}

/* In apply: copies of this slot's messages may be out of date from now on. */
static inline void im_messages_altered(struct im_slot *is)
{
    is->altered_ms = wk_slot_shard(is->slot)->wall_ms;
    is->altered_id = wk_slot_mark(is->slot);
}

/* A command of the log, in apply() and behind it. */
struct im_command {
    uint64_t id;          /* of the rows it makes: grows, raft index << 16 | number */
    uint16_t op;
    wkim_slice in;        /* borrowed */
    struct wk_call *call; /* waits for it; NULL: nobody does */
};

static inline struct im_slot *im_slot_of(struct wk_slot *s) { return wk_slot_state(s); }
static inline struct im_shard *im_shard_of(const struct im_slot *is)
{
    return &is->im->shards[wk_slot_shard(is->slot)->index];
}
static inline struct im_holder *im_holder_find(const struct im_slot *is, uint16_t node)
{
    for (struct wk_list *n = is->holders.next; n != &is->holders; n = n->next) {
        struct im_holder *h = WK_CONTAINER(n, struct im_holder, link);
        if (h->node == node)
            return h;
    }
    return NULL;
}

/* codec.c: an EVENT on its way to the receivers of a channel */
struct im_event_push {
    uint8_t channel_type;
    wkim_slice stored_id;
    wkim_slice only;       /* repeated str: these get it; empty: all receivers */
    struct wk_event event;
    /* Of a live event of a message (message/tell.c). */
    uint64_t message_seq;  /* not 0: users who have cleared this message do not get it */
    bool not_for_visitors; /* among the viewers of a room */
};
void im_event_push_encode(struct wk_buf *out, const struct im_event_push *e);
int im_event_push_decode(struct im_event_push *e, wkim_slice in); /* borrowed; WKIM_EPROTO */

/* codec.c: channels that need no membership, and whose ban and disband flags are ignored */
bool im_open_type(uint8_t type);
/* The same for what a user writes, unless clients.channelTypes has closed them. */
bool im_open_to_users(const struct im *im, uint8_t type);
/* Whether the stored flag disband holds.  In a type that is open to users, it does not. */
bool im_is_deleted(const struct im *im, uint8_t type, const struct wk_row_channel *row);
bool im_type_is_offered(const struct im *im, uint8_t type); /* by clients.channelTypes */
/* A row that the shard's thread has read, which keeps all its slots waiting. */
static inline void im_count_read(struct im_slot *is, size_t bytes)
{
    is->read_bytes += bytes + 512; /* finding it takes as long */
}
/* ops.c: of any number */
bool im_op_in_log(uint16_t op); /* as a command, under its own number */
uint8_t im_op_bits(uint16_t op); /* enum im_op_bits */
/* pending.c */
static inline bool im_pending_wanted(const struct im *im, enum im_pending what)
{
    const uint32_t elsewhere = im->opt.pending_elsewhere ? *im->opt.pending_elsewhere : 0;

    return (im->opt.pending | elsewhere) & 1u << what;
}
/* In apply(): a row that leads to a webhook request.  id: that of the command.  value: u64 wall ms
 * and the text for the receiver, unless the event is about a message (im_pending_message).  A
 * command puts a row only if its request says so, which im_pending_wanted() decided before. */
void im_pending_put(struct im_slot *is, struct wk_txn *txn, enum im_pending what, uint64_t id,
                    wkim_slice value);
/* In applied(), after a command that has put a row. */
void im_pending_tell(struct im_slot *is, enum im_pending what, enum wk_class cls);
/* access.c; any thread */
bool im_owns_msgno(const struct im *im, wkim_slice uid);
bool im_may_expire(const struct im *im, wkim_slice uid);
enum wk_class im_class_of_channel(const struct im *im, uint8_t type, const wkim_channel_id *id);
/* The rows that h->bits ask for. */
int im_pending_message(struct im_slot *is, struct wk_txn *txn, uint64_t id,
                       const struct im_send_head *h, const struct wk_channel_key *key,
                       uint64_t seq);
int im_pending_done_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
int im_pending_old_done_apply(struct im_slot *is, struct wk_txn *txn, const struct im_command *cmd);
/* Whether the message still has its row: by its id, or, with id 0, among the first `looks` rows.
 * 1, 0, WKIM_EBUSY: there are more rows than that.  Any thread. */
int im_pending_find(struct im *im, enum im_pending what, uint32_t slot, uint64_t id, uint32_t looks,
                    const struct wk_channel_key *key, uint64_t seq);
/* round.c: rows that a command both reads and writes.  value: borrowed until the next put. */
enum im_round_kind {
    IM_ROUND_LEFT = 1,
    IM_ROUND_REVOKED,
    IM_ROUND_REVISION,
    IM_ROUND_DEVICE,
    IM_ROUND_FEED,
    IM_ROUND_PRESENT,
    IM_ROUND_ERASURE,
    IM_ROUND_EFFECTS,
    IM_ROUND_TOMBSTONE,
    IM_ROUND_SKIPPED,
    IM_ROUND_PUSH,
    IM_ROUND_PUSH_OWNER,
    IM_ROUND_CONVERSATION,
    IM_ROUND_SENT,
    IM_ROUND_RECORD
};
int im_round_get(struct im_slot *is, enum im_round_kind kind, wkim_slice key, wkim_slice *value);
int im_round_put(struct im_slot *is, enum im_round_kind kind, wkim_slice key, wkim_slice value);
void im_round_clear(struct im_slot *is);
/* The store and the round together, for a table in which an empty value means no row. */
int im_row_get(struct im_slot *is, enum im_table table, wkim_slice key, struct wk_buf *out);
int im_row_put(struct im_slot *is, struct wk_txn *txn, enum im_table table, wkim_slice key,
               const struct wk_buf *value);
/* steps.c: bytes that the answer of a read may have.  Less while the caller has others to take, or
 * many small questions at once could fill the memory. */
#define IM_ANSWER_BYTES_MAX (48u << 20)
size_t im_answer_room(const struct wk_call *c);
/* Of the messages in an answer that can be cut; the rest is for what stands around them. */
#define IM_PAGE_BYTES_MAX (32u << 20)
size_t im_page_bytes(bool enforced); /* that, or the smaller page of a user */
size_t im_page_room(const struct wk_call *c);
/* Calls of more than one step.  Run a read on a reader thread, then finish the call. */
/* reader thread: store and c only */
typedef void (*im_read_fn)(struct im_slot *is, struct wk_call *c);
enum wk_call_result im_read(struct im_slot *is, struct wk_call *c, im_read_fn run);
/* Same, but after() runs on the slot's shard instead of finishing. */
enum wk_call_result im_read_then(struct im_slot *is, struct wk_call *c, im_read_fn run,
                                 void (*after)(struct im_slot *is, struct wk_call *c));
/* Same, as a slow job: it leaves a reader to the others.  after may be NULL.  When the node stops,
 * this and the next two leave run out and set c->code, which after must pass on. */
enum wk_call_result im_read_slowly(struct im_slot *is, struct wk_call *c, im_read_fn run,
                                   void (*after)(struct im_slot *is, struct wk_call *c));
/* Either of them, for one of many reads that a call of uid makes: users take turns. */
enum wk_call_result im_read_for_user(struct im_slot *is, struct wk_call *c, wkim_slice uid,
                                     bool slow, im_read_fn run,
                                     void (*after)(struct im_slot *is, struct wk_call *c));
/* The messages of a channel that a user sees: all from first_seq, and pins from pinned_from. */
struct im_visible {
    uint64_t first_seq, pinned_from;
};
typedef void (*im_read_visible_fn)(struct im_slot *is, struct wk_call *c, struct im_visible v);
/* As im_read_for_user, for a read that needs to know what uid sees. */
enum wk_call_result im_read_visible(struct im_slot *is, struct wk_call *c, wkim_slice uid,
                                    bool slow, struct im_visible visible, im_read_visible_fn run);
/* As im_read_for_user, for a read that scans the conversations of a uid (borrowed until then).
 * Strangers can make any number of them; with many it is a slow job. */
enum wk_call_result im_scan_conversations(struct im_slot *is, struct wk_call *c, wkim_slice uid,
                                          im_read_fn run,
                                          void (*after)(struct im_slot *is, struct wk_call *c));
/* As a quick im_read_for_user, or with an empty uid as im_read_then, but run() is first tried on
 * the shard (store/small_read.h).  If that fails, c's answer is taken back and a reader runs it
 * again, so it may keep nothing else that rests on a failed read. */
enum wk_call_result im_read_small(struct im_slot *is, struct wk_call *c, wkim_slice uid,
                                  im_read_fn run,
                                  void (*after)(struct im_slot *is, struct wk_call *c));
/* As im_read, for a call to the node: it may have no replica of the call's slot. */
enum wk_call_result im_read_for_node(struct im *im, struct wk_call *c,
                                     void (*run)(struct im *im, struct wk_call *c));
/* Before the log: the command goes there as it is. */
enum wk_call_result im_propose_handle(struct im_slot *is, struct wk_call *c);
/* The call goes on as command `op` with these bytes; without memory it ends with WKIM_ENOMEM.  It
 * is not the caller's any more. */
void im_propose_next(struct im_slot *is, struct wk_call *c, enum im_op op, struct wk_buf *in_take);
/* Proposes a command for which nobody waits.  It joins the log entry of the command that follows,
 * and so shares its fate.  Without memory it is left out. */
void im_propose_ahead(struct im_slot *is, enum im_op op, wkim_slice request);
/* Another slot is asked, and its answer is that of the held call. */
void im_ask_for(struct im_slot *is, struct wk_call *c, uint32_t slot, enum im_op op,
                struct wk_buf *in_take);
#endif
