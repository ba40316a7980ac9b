// Package verdict classifies a reply by the outcome of its command. Clients and forwarding
// members use it to decide on a retry.
//
// It also names the refusals (texts.go), and has the one table that says what follows from each (table.go).
package verdict

import (
	"bytes"
	"errors"
	"time"

	"diskv/internal/redis/resp"
)

// Codes of error replies: see docs/compatibility.md, docs/extensions.md and docs/dev/protocol.md.
const (
	Moved          = "MOVED"
	TryAgain       = "TRYAGAIN"
	ClusterDown    = "CLUSTERDOWN"
	Loading        = "LOADING"
	UnknownResult  = "UNKNOWNRESULT"
	Misconf        = "MISCONF"
	SessionExpired = "SESSIONEXPIRED"
	SessionInvalid = "SESSIONINVALID"
	SessionLimit   = "SESSIONLIMIT"
	StaleSeq       = "STALESEQ"
	ReplyNotKept   = "REPLYNOTKEPT"
	WrongShard     = "WRONGSHARD"
)

// Verdict is the outcome of one copy of a command.
type Verdict int

const (
	// Decided means that the command was executed, or is refused permanently.
	Decided Verdict = iota
	// Refused means that this copy was not executed, and that another one now would not
	// be. Earlier copies may have been.
	Refused
	// Again means that this copy was not executed. A later one may be.
	Again
	// Elsewhere means that this copy was not executed. Another member may execute one.
	Elsewhere
	// Unknown means that this copy may have been executed, or may yet be.
	Unknown
)

// Of returns the verdict of a reply.
func Of(v resp.Value) Verdict {
	switch {
	case v.Kind != resp.KindError:
		return Decided
	case elsewhere.HasValue(v):
		return Elsewhere
	case unknown.HasValue(v):
		return Unknown
	case again.HasValue(v):
		return Again
	case refused.HasValue(v):
		return Refused
	}
	return Decided
}

// InvitesRetry reports whether libraries repeat a command, or its whole pipeline, after an
// error with this code.
func InvitesRetry(code string) bool { return code != "" && invitesRetry.has([]byte(code), nil) }

// PrecedesLog reports whether a leader may have given a [Decided] refusal without looking at the command's session.
// It then tells nothing about an earlier copy.
func PrecedesLog(v resp.Value) bool { return precedesLog.HasValue(v) }

// Forgotten reports whether the session of a user may not remember a [Decided] refusal, because its reason can pass.
// An earlier copy that is still on its way may then be executed.
func Forgotten(v resp.Value) bool {
	return v.Kind == resp.KindError && passes.hasText(bytes.TrimPrefix(v.Str, []byte(Discarded))) && Of(v) == Decided
}

// CodeOf returns the code of the error reply in err, or nothing.
func CodeOf(err error) string {
	if reply, ok := errors.AsType[resp.ErrorReply](err); ok {
		return reply.Code()
	}
	return ""
}

// LacksCommand reports whether err is the reply to a command that is too new for a member, or that rename-command has removed.
func LacksCommand(err error) bool {
	reply, ok := errors.AsType[resp.ErrorReply](err)
	return ok && lacksCommand.Has(string(reply))
}

// Forbids reports whether err denies a command to this login, or by rename-command to all.
func Forbids(err error) bool { return CodeOf(err) == "NOPERM" || LacksCommand(err) }

// Reserved reports whether the text of an error makes a member or a client repeat the
// command, or doubt its outcome.
func Reserved(text []byte) bool {
	return (ofSession | refused | again | elsewhere | unknown).hasText(text)
}

// MoveWait is the time for which a command waits for a moving shard, also if a member forwards it. [TryAgain] would also fail
// the later writes of all callers that share its connection.
const MoveWait = 8 * time.Second
