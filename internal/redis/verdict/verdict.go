// Package verdict classifies a reply by the outcome of its command. Clients and forwarding
// members use it to decide on a retry.
package verdict

import (
	"errors"
	"strings"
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

// strayErrors are prefixes of errors that do not concern the command. The first two precede
// the close of a connection, and the third comes from a shardmaster.
var strayErrors = []string{"ERR max number of clients reached", "ERR Protocol error", "ERR this is a shardmaster"}

// Of returns the verdict of a reply.
func Of(v resp.Value) Verdict {
	err := v.Err()
	if err == nil {
		return Decided
	}
	switch CodeOf(err) {
	case Moved:
		return Elsewhere
	case TryAgain, ClusterDown, Loading:
		return Again
	case UnknownResult:
		return Unknown
	case Misconf, SessionLimit, SessionInvalid:
		return Refused
	}
	text := err.Error()
	for _, c := range strayErrors {
		if strings.HasPrefix(text, c) {
			return Again
		}
	}
	// Members may have different limits or releases, so another one may have executed the command.
	tooLarge := strings.HasSuffix(text, "(--max-value-bytes)") || strings.HasPrefix(text, "ERR command of") && strings.HasSuffix(text, "(--max-memory)")
	if tooLarge || strings.HasSuffix(text, "see diskvctl upgrade status") || LacksCommand(err) {
		return Refused
	}
	return Decided
}

// PrecedesLog reports whether a leader may have given a [Decided] refusal without looking at the command's session.
// It then tells nothing about an earlier copy.
func PrecedesLog(v resp.Value) bool {
	return CodeOf(v.Err()) == "NOREPLICAS" || v.Err() != nil && strings.HasPrefix(string(v.Str), "OOM not executed: the command is too large")
}

// Forgotten reports whether the session of a user may not remember a [Decided] refusal, because its reason can pass.
// An earlier copy that is still on its way may then be executed.
func Forgotten(v resp.Value) bool {
	if v.Err() == nil {
		return false
	}
	reason := strings.TrimPrefix(string(v.Str), "EXECABORT Transaction discarded because of: ")
	switch code, _, _ := strings.Cut(reason, " "); code {
	case "OOM", "NOREPLICAS", "READONLY", "NOPERM", Misconf:
		return Of(v) == Decided
	}
	return false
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
	return ok && strings.HasPrefix(string(reply), "ERR unknown command")
}

// Forbids reports whether err denies a command to this login, or by rename-command to all.
func Forbids(err error) bool { return CodeOf(err) == "NOPERM" || LacksCommand(err) }

// Reserved reports whether the text of an error makes a member or a client repeat the
// command, or doubt its outcome.
func Reserved(text []byte) bool {
	v := resp.Value{Kind: resp.KindError, Str: text}
	switch CodeOf(v.Err()) {
	case SessionExpired, StaleSeq, ReplyNotKept, WrongShard:
		return true
	}
	return Of(v) != Decided
}

// OnItsWay ends the [TryAgain] for a shard that has not arrived at its group.
const OnItsWay = " is on its way to this group"

// AwaitsShard reports whether the text of an error is that refusal.
func AwaitsShard(text string) bool { return strings.HasSuffix(text, OnItsWay) }

// MoveWait is the time for which a command waits for a moving shard, also if a member forwards it. [TryAgain] would also fail
// the later writes of all callers that share its connection.
const MoveWait = 8 * time.Second
