/* The requests and rows of reminders (remind/README). */
#ifndef WK_IM_REMIND_REQUESTS_H
#define WK_IM_REMIND_REQUESTS_H
#include "im/request.h"

/* clang-format off */
/* A channel got messages from since_ms up to, without, until_ms.  The last of them has least_seq or
 * a higher number.  This is also a row of IM_TABLE_REMIND_QUEUE, keyed by the first two fields. */
#define IM_REMIND_PERIOD_FIELDS(X) \
    X(u64, until_ms) X(key, key) X(u64, since_ms) X(varint, least_seq)
IM_REQUEST(im_remind_period, IM_REMIND_PERIOD_FIELDS)

/* Asks for the rows of the queue whose keys are not below `from`. */
#define IM_REMIND_DUE_FIELDS(X) X(bytes, from)
IM_REQUEST(im_remind_due, IM_REMIND_DUE_FIELDS)
/* next_ms: until_ms of the first row that is left, or UINT64_MAX.  more: that row is due too. */
#define IM_REMIND_DUE_ANSWER_FIELDS(X) X(u64, next_ms) X(flag, more) X(bytes, periods)
IM_REQUEST(im_remind_due_answer, IM_REMIND_DUE_ANSWER_FIELDS)

/* Checks the members that come after the uid `after`. */
#define IM_REMIND_CHECK_FIELDS(X) X(str, after) X(bytes, period)
IM_REQUEST(im_remind_check, IM_REMIND_CHECK_FIELDS)
/* after: for the next page, or empty.  partial: some member's slot did not answer.
 * reminders: (str im_remind_put)* */
#define IM_REMIND_CHECK_ANSWER_FIELDS(X) X(str, after) X(flag, partial) X(bytes, reminders)
IM_REQUEST(im_remind_check_answer, IM_REMIND_CHECK_ANSWER_FIELDS)

/* senders: (str uid)*, at most 64.  uids: (str uid)*.  The tags are from level 10.  outlet: enum
 * im_outlet.  listed: a user without a conversation is not told. */
#define IM_REMIND_READERS_FIELDS(X) \
    X(key, key) X(varint, seq) X(tag1, outlet) X(tag2, listed) X(str, senders) X(bytes, uids)
IM_REQUEST(im_remind_readers, IM_REMIND_READERS_FIELDS)
/* A user who is told of seq, with their positions as in im_unread_terms.  blocked has a
 * bit for each of the senders. */
#define IM_REMIND_READER_FIELDS(X) \
    X(uid, uid) X(varint, read) X(varint, forced) X(varint, hidden) X(varint, blocked)
IM_REQUEST(im_remind_reader, IM_REMIND_READER_FIELDS)

/* A row of the webhook's queue.  seqs: the messages that it names, newest first. */
#define IM_REMINDER_FIELDS(X) \
    X(key, key) X(uid, uid) X(u64, made_ms) X(varint, unread) X(u64s, seqs)
IM_REQUEST(im_reminder, IM_REMINDER_FIELDS)
/* It has no effect unless the user's row of IM_TABLE_REMINDED still holds previous_seq.  From
 * level 10, a reminder that names no message only deletes that row. */
#define IM_REMIND_PUT_FIELDS(X) X(varint, previous_seq) X(bytes, reminder)
IM_REQUEST(im_remind_put, IM_REMIND_PUT_FIELDS)
/* clang-format on */

/* The time that one row of the queue covers.  A reminder can be that much later than its time. */
static inline uint64_t im_remind_period_ms(uint64_t unread_after_ms)
{
    const uint64_t longest_ms = 60000, fifth_ms = unread_after_ms / 5;

    return fifth_ms < longest_ms ? fifth_ms : longest_ms;
}
#endif
