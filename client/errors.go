package client

import (
	"errors"
	"fmt"
	"strings"

	"diskv/internal/redis/resp"
)

// ErrorReply is an error that the cluster answered. Its first word is the code.
// Use errors.As to find it.
type ErrorReply = resp.ErrorReply

// Errors for callers to test with errors.Is.
var (
	// ErrUnknownOutcome means that the write may have been executed once, may
	// still be, or never will. The wrapping error gives the reason. After every
	// other error except [ErrReplyNotKept] the write was not executed and never
	// will be. An [ErrorReply] can also be the command's own answer, such as
	// for INCR on a text.
	ErrUnknownOutcome = errors.New("outcome unknown: the write may have been executed, or may still be")
	// ErrReplyNotKept means that the write was executed once, but its reply was
	// lost. The reply is larger than 64 KiB, so the group did not keep it for a
	// retry.
	ErrReplyNotKept = errors.New("the write was executed, but its reply is lost")
	// ErrLogin means that a member has refused the user and password of the [Options].
	ErrLogin = errors.New("login failed")
	// ErrOtherCluster means that an address leads to a server outside the cluster of the
	// addresses that Open got. The command was not sent there.
	ErrOtherCluster = errors.New("the address leads to another store")
	// ErrClosed means that Close was called.
	ErrClosed = errors.New("the client is closed")
)

// Causes of failures other than error replies.
var (
	errNoRoute         = errors.New("no route to the shard: it is unassigned, or its group has no leader (see diskvctl status)")
	errUnwanted        = errors.New("unused connection closed")
	errSlow            = errors.New("no reply, and the leader has changed")
	errStalled         = errors.New("no data received")
	errUnsolicited     = errors.New("unsolicited reply")
	errSessionExpiring = errors.New("its session is about to expire")
)

// codeConfigChanged is an error code of the shardmasters.
const codeConfigChanged = "CONFIGCHANGED"

// unexpected returns the error for a reply of the wrong kind.
func unexpected(what string, v Value) error {
	return fmt.Errorf("%s: unexpected reply of kind %q", what, byte(v.Kind))
}

// multiError combines errors in one line.
type multiError []error

func (s multiError) Error() string {
	texts := make([]string, len(s))
	for i, err := range s {
		texts[i] = err.Error()
	}
	return strings.Join(texts, "; ")
}

func (s multiError) Unwrap() []error { return s }
