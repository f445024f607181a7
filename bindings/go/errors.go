package wkim

// #include "native.h"
import "C"

import (
	"errors"
	"fmt"
)

// Code says what kind of failure an Error is: errors.Is(err, wkim.ErrBusy).
type Code int

const (
	ErrNoMemory    Code = C.WKIM_ENOMEM
	ErrInvalid     Code = C.WKIM_EINVAL // an argument makes no sense
	ErrAgain       Code = C.WKIM_EAGAIN
	ErrProtocol    Code = C.WKIM_EPROTO // malformed data
	ErrTooBig      Code = C.WKIM_ETOOBIG
	ErrUnsupported Code = C.WKIM_EUNSUPPORTED
	ErrNotFound    Code = C.WKIM_ENOTFOUND
	ErrExists      Code = C.WKIM_EEXIST
	ErrDenied      Code = C.WKIM_EDENIED    // refused; Error.Reason says why
	ErrConflict    Code = C.WKIM_ECONFLICT  // the record has another version
	ErrNotLeader   Code = C.WKIM_ENOTLEADER // this node does not lead the slot
	ErrBusy        Code = C.WKIM_EBUSY      // too many calls are under way, or a check could not be made
	ErrTimeout     Code = C.WKIM_ETIMEOUT   // the outcome is unknown
	ErrStopped     Code = C.WKIM_ESTOPPED   // the node is closed
	ErrUnknown     Code = C.WKIM_EUNKNOWN   // it is not known whether it was done
	ErrNoLeader    Code = C.WKIM_ENOLEADER  // no node leads the slot at present
	ErrIO          Code = C.WKIM_EIO
	ErrCorrupt     Code = C.WKIM_ECORRUPT // stored data is damaged
	ErrNoSpace     Code = C.WKIM_ENOSPC
	ErrVersion     Code = C.WKIM_EVERSION // data of a newer version
	ErrCrypto      Code = C.WKIM_ECRYPTO
	ErrConfig      Code = C.WKIM_ECONFIG
)

func (c Code) Error() string { return C.GoString(C.wkim_strerror(C.int(c))) }

// Reason says why something was refused, as clients are told: errors.Is(err, wkim.ReasonBan).
type Reason uint8

const (
	ReasonUnknown         Reason = C.WKIM_REASON_UNKNOWN
	ReasonSuccess         Reason = C.WKIM_REASON_SUCCESS
	ReasonAuthFail        Reason = C.WKIM_REASON_AUTH_FAIL
	ReasonNotSubscriber   Reason = C.WKIM_REASON_NOT_SUBSCRIBER
	ReasonInDenylist      Reason = C.WKIM_REASON_IN_DENYLIST
	ReasonChannelNotExist Reason = C.WKIM_REASON_CHANNEL_NOT_EXIST
	ReasonUserNotOnNode   Reason = C.WKIM_REASON_USER_NOT_ON_NODE
	ReasonSenderOffline   Reason = C.WKIM_REASON_SENDER_OFFLINE
	ReasonMsgKey          Reason = C.WKIM_REASON_MSG_KEY
	ReasonPayloadDecode   Reason = C.WKIM_REASON_PAYLOAD_DECODE
	ReasonForwardFail     Reason = C.WKIM_REASON_FORWARD_FAIL
	ReasonNotAllowSend    Reason = C.WKIM_REASON_NOT_ALLOW_SEND
	ReasonKick            Reason = C.WKIM_REASON_KICK
	ReasonNotInAllowlist  Reason = C.WKIM_REASON_NOT_IN_ALLOWLIST
	ReasonTokenQuery      Reason = C.WKIM_REASON_TOKEN_QUERY
	ReasonSystemError     Reason = C.WKIM_REASON_SYSTEM_ERROR
	ReasonChannelID       Reason = C.WKIM_REASON_CHANNEL_ID
	ReasonNodeMatch       Reason = C.WKIM_REASON_NODE_MATCH
	ReasonNodeNotMatch    Reason = C.WKIM_REASON_NODE_NOT_MATCH
	ReasonBan             Reason = C.WKIM_REASON_BAN
	ReasonHeader          Reason = C.WKIM_REASON_HEADER
	ReasonClientKeyEmpty  Reason = C.WKIM_REASON_CLIENT_KEY_EMPTY
	ReasonRateLimit       Reason = C.WKIM_REASON_RATE_LIMIT
	ReasonChannelType     Reason = C.WKIM_REASON_CHANNEL_TYPE
	ReasonDisband         Reason = C.WKIM_REASON_DISBAND
	ReasonSendBan         Reason = C.WKIM_REASON_SEND_BAN
	ReasonAgentLoop       Reason = C.WKIM_REASON_AGENT_LOOP
)

func (r Reason) Error() string { return fmt.Sprintf("refused with reason %d", int(r)) }

// Error is what a call failed with.
type Error struct {
	Code   Code
	Reason Reason // of ErrDenied, and of ErrBusy if a check could not be made
	Text   string

	Refusal string // why a call of Updates was refused, such as "not_author"
}

func (e *Error) Error() string { return "wkim: " + e.Text }

// Is makes errors.Is compare with a Code or a Reason.
func (e *Error) Is(target error) bool {
	hasReason := e.Code == ErrDenied || e.Code == ErrBusy && e.Reason != ReasonUnknown
	return target == error(e.Code) || hasReason && target == error(e.Reason)
}

// Retryable says by the Code alone whether the same call may succeed later, so it is false for a
// rate limit. OutcomeOf also knows the Reason.
func (e *Error) Retryable() bool { return C.wkim_err_retryable(C.int(e.Code)) != 0 }

// Outcome is what became of a call.
type Outcome int

// The four outcomes.
const (
	OutcomeDone    Outcome = C.WKIM_OUTCOME_DONE
	OutcomeRefused Outcome = C.WKIM_OUTCOME_REFUSED // for good: a rule or an argument is against it
	OutcomeRetry   Outcome = C.WKIM_OUTCOME_RETRY   // make the same call again later
	OutcomeUnknown Outcome = C.WKIM_OUTCOME_UNKNOWN // it may have been done
)

// OutcomeOf classifies what a call returned. A call goes on when its context ends, so the outcome of
// a context's error is unknown.
func OutcomeOf(err error) Outcome {
	var failed *Error
	switch {
	case err == nil:
		return OutcomeDone
	case errors.As(err, &failed):
		return Outcome(C.wkim_err_outcome(C.int(failed.Code), C.int(failed.Reason)))
	}
	return OutcomeUnknown
}

// failure is the error of a call that was not even begun, or nil.
func failure(e C.wkim_error) error {
	if e.code >= 0 {
		return nil
	}
	words := e.text // a copy, or every e would be on the heap
	return &Error{Code: Code(e.code), Text: C.GoString(&words[0])}
}

// replyError is the error that an answer holds, or nil.
func replyError(r *C.wkim_reply) error {
	code := C.wkim_reply_code(r)
	if code >= 0 {
		return nil
	}
	return &Error{Code(code), Reason(C.wkim_reply_reason(r)), C.GoString(C.wkim_reply_error(r)),
		C.GoString(C.wkim_reply_refusal(r))}
}

func invalid(format string, values ...any) error {
	return &Error{Code: ErrInvalid, Text: fmt.Sprintf(format, values...)}
}

func stopped() error { return &Error{Code: ErrStopped, Text: "the node is closed"} }
