/* The checks that a message passes before it is stored.  Enforced sends and edits pass them all.
 *
 * Stages run in the order of enum wk_send_stage.  Each sees the payload as the previous one left
 * it, and the first refusal is final.  A stage may answer in any order: the node releases the
 * messages of one connection, and the HTTP sends to one channel, in the order they arrived.
 *
 * A stage reads an offer with wkim_reply_offer and ends it exactly once, from any thread, with
 * wkim_admit_accept, wkim_admit_refuse, wkim_admit_replace, wk_stage_fail or wkim_reply_free (which
 * counts as a timeout).  The offer stays valid until then, even after wkim_node_free. */
#ifndef WK_NODE_SEND_STAGES_H
#define WK_NODE_SEND_STAGES_H

#include <stdbool.h>
#include <wkim/admit.h>
#include <wkim/message.h>

enum wk_send_stage {
    WK_SEND_STAGE_PROGRAM, /* wkim_node_admit: messages of clients */
    WK_SEND_STAGE_PLUGINS, /* messages of clients */
    WK_SEND_STAGE_WEBHOOK, /* messages of clients and of the HTTP API */
    WK_SEND_STAGES
};

/* Installs a stage, disabled, before wkim_node_start.  q and opt are those of wkim_node_admit,
 * except that opt->kinds is ignored.  While max_pending offers are unanswered, further messages are
 * refused; 0: only opt->max_bytes limits them. */
int wk_stage_install(wkim_node *n, enum wk_send_stage stage, wkim_queue *q,
                     const wkim_admit_options *opt, uint32_t max_pending);
/* Any thread, at any time after wk_stage_install.  A disabled stage costs nothing, but may still
 * get a few offers that were being made during this call. */
void wk_stage_enable(wkim_node *n, enum wk_send_stage stage, bool enabled);

/* Takes an offer that the stage could not check.  The message goes on unchanged if `allow`, and is
 * refused with WKIM_REASON_SYSTEM_ERROR otherwise. */
void wk_stage_fail(wkim_reply *offer, bool allow);
/* Whether the node has stopped waiting for the answer. */
bool wk_stage_expired(const wkim_reply *offer);
/* The device level of the sender's connection. */
uint8_t wk_stage_device_level(const wkim_reply *offer);

/* wkim_message_send for the HTTP API: the message passes the stages that apply to it. */
int wk_stages_send(wkim_node *n, const wkim_send *s, wkim_queue *q, uint64_t tag);
/* Whether s can be enforced, if it asks for that: WKIM_OK, or wkim_last_error says why not. */
int wk_message_check_enforced(const wkim_send *s);
/* Why a stage refused that send, as a static string; NULL if none did. */
const char *wk_stages_refusal(const wkim_reply *sent);
/* Whether that send has WKIM_EBUSY because a check could not be made: a client gets reason 15. */
bool wk_stages_unchecked(const wkim_reply *sent);

#endif
