/* What clients were told about the messages of each channel.  A history is right when one order of
 * all SENDs and reads explains every answer, and each took effect between its question and its
 * answer.  The numbers of the messages are that order, so each answer is checked when it comes: it
 * may not lie before anything that was answered before it was asked for. */
#ifndef NODES_BOOK_H
#define NODES_BOOK_H
#include "proto/record.h"
#include "store/store.h"
#include "world.h"

struct message {
    uint32_t client, channel;
    uint64_t number;    /* in the book; client_msg_no and payload are made of it */
    uint64_t floor;     /* highest number of the channel that was told before the first SEND */
    uint64_t seq;       /* 0: not known */
    int64_t message_id; /* of the stored one; 0: not known */
    uint64_t version;   /* the highest acknowledged one (updates.h) */
    uint32_t sends;     /* that may have been executed */
    uint32_t tries;     /* all of them */
    uint64_t route, order; /* of the first: those of one client and route keep their order */
    bool acked;
    bool turned_down;   /* by a leader, even if the client never heard of it */
    bool refused;       /* none was, and none follows */
};

struct book;
struct book *book_new(struct world *w);
void book_free(struct book *b);

uint8_t book_channel_type(uint32_t channel);
/* Stored id of the channel; uids[2], if not NULL: a pair's members, or who may send. */
void book_channel_id(uint32_t channel, struct wk_buf *out);
void book_uid(uint32_t channel, unsigned which, char out[16]); /* 0, 1: members */

uint64_t book_floor(const struct book *b, uint32_t channel);
struct message *book_message(struct book *b, uint32_t client, uint32_t channel);
/* Payload and client_msg_no. */
void book_text(const struct message *m, char out[16]);
void book_acked(struct book *b, struct message *m, int64_t message_id, uint64_t seq);
void book_turned_down(struct book *b, const struct wk_record *r);

struct reading { /* of IM_MESSAGE_SYNC */
    uint32_t channel;
    uint64_t start, limit; /* start 0: the newest ones */
    uint64_t floor;        /* when it was asked for */
};
void book_read(struct book *b, const struct reading *r, wkim_slice records, bool more);
/* At the end: the store holds exactly what was acknowledged, and perhaps what was not refused. */
void book_compare(struct book *b, const struct node *n);
void book_compare_order(struct book *b); /* after it; no message is looked up any more */
#endif
