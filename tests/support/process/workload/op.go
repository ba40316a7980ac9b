package workload

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/tests/support/bag"
)

// Outcome is a client's knowledge about an operation.
type Outcome string

// The outcomes.
const (
	OK      Outcome = "ok"      // the client got a reply
	Unknown Outcome = "unknown" // executed, or executed later, or never
	Refused Outcome = "refused" // never executed
)

// Verb is the kind of an operation.
type Verb string

// The verbs.
const (
	Get      Verb = "get"
	Put      Verb = "put"
	Append   Verb = "append"
	Delete   Verb = "delete"
	Incr     Verb = "incr"
	Pop      Verb = "pop"      // a blocking pop from a queue
	Transact Verb = "transact" // several steps on a ledger
)

// Op is one operation from the view of its client. Each line of a history is an Op in JSON.
type Op struct {
	Key     string        `json:"k"`
	Client  int           `json:"c"`
	Verb    Verb          `json:"v"`
	Arg     string        `json:"a,omitempty"` // the value to put or append; the command of a pop; the steps of a transaction
	Call    time.Duration `json:"t"`           // since the start of the run, in nanoseconds
	Return  time.Duration `json:"r"`           // end of the operation, for every outcome
	Outcome Outcome       `json:"o"`
	Null    bool          `json:"n,omitempty"` // get: the key had no value; pop: the timeout has passed
	Text    string        `json:"s,omitempty"` // get: the value; pop: the job; transact: the results
	Number  int64         `json:"i,omitempty"` // append: the length; delete: 1 if there was a value; incr: the new number
	Why     string        `json:"e,omitempty"` // reason for a refused or unknown outcome
}

func (o *Op) String() string {
	text := string(o.Verb)
	if o.Arg != "" {
		text += fmt.Sprintf(" %q", o.Arg)
	}
	if o.Outcome != OK {
		return fmt.Sprintf("%s: %s (%s)", text, o.Outcome, o.Why)
	}
	switch o.Verb {
	case Get, Pop, Transact:
		if o.Null {
			return text + " -> nothing"
		}
		return fmt.Sprintf("%s -> %q", text, o.Text)
	case Put:
		return text
	case Append, Delete, Incr:
	}
	return fmt.Sprintf("%s -> %d", text, o.Number)
}

// Wrote reports whether the operation has changed its key for certain.
func (o *Op) Wrote() bool {
	readOnly := o.Verb == Get || o.Verb == Pop && o.Null || o.Verb == Transact && !strings.Contains(o.Arg, markEnd)
	return o.Outcome == OK && !readOnly
}

// The name of a key tells its use, also in a saved history.
func isQueue(key string) bool    { return strings.Contains(key, queueWord) }
func isPipeline(key string) bool { return strings.Contains(key, pipelineWord) }
func isLedger(key string) bool   { return strings.Contains(key, ledgerWord) }
func isCached(key string) bool   { return strings.HasPrefix(key, cacheWord) }

var commandNames = map[Verb]string{Put: "SET", Delete: "DEL", Incr: "INCR"}

// command returns the Redis command of an operation.
func (o *Op) command() []string {
	switch {
	case isLedger(o.Key) && o.Verb == Get:
		return append([]string{"MGET"}, columnKeys(o.Key)...)
	case isLedger(o.Key) && o.Verb == Delete:
		return append([]string{"DEL"}, columnKeys(o.Key)...)
	case isCached(o.Key) && o.Verb == Put:
		return []string{"SET", o.Key, o.Arg + padding, "EX", cacheExpiry}
	case o.Verb == Pop:
		return strings.Fields(strings.Replace(o.Arg, " K", " "+o.Key, 1))
	case o.Verb == Get:
		return bag.Of(o.Key).Read(o.Key)
	case o.Verb == Append:
		return bag.Of(o.Key).Add(o.Key, o.Arg)
	case o.Arg == "":
		return []string{commandNames[o.Verb], o.Key}
	}
	return []string{commandNames[o.Verb], o.Key, o.Arg}
}

// refusals are the error codes that guarantee that a command was not executed.
var refusals = []string{"MOVED", "CLUSTERDOWN", "TRYAGAIN", "LOADING", "MISCONF", "OOM"}

// causeOf returns the code of an error, or that of the reason which it quotes.
func causeOf(text string) string {
	reason := strings.TrimPrefix(text, "EXECABORT Transaction discarded because of: ")
	reason = strings.TrimPrefix(reason, "ERR this command was not executed, but an earlier write of its pipeline may have been: ")
	code, _, _ := strings.Cut(reason, " ")
	return code
}

// errNotSent marks a failure that came before the command of an operation.
var errNotSent = errors.New("not sent")

// setResult records a member's reply, or the failure of its connection. It returns an error
// for a reply that the operation must never get.
func (o *Op) setResult(v resp.Value, broken error) error {
	switch {
	case errors.Is(broken, errNotSent):
		o.setFailure(Refused, broken)
		return nil
	case broken != nil:
		o.setFailure(Unknown, broken)
		return nil
	case o.Verb == Get && isLedger(o.Key):
		v = ledgerAsString(v)
	case o.Verb == Get:
		v = bag.Of(o.Key).AsString(v)
	}
	o.Outcome = OK
	reply, failed := errors.AsType[resp.ErrorReply](v.Err())
	switch {
	case failed && slices.Contains(refusals, causeOf(reply.Error())):
		o.setFailure(Refused, reply)
	case failed && o.Verb == Get && isPipeline(o.Key) && strings.HasPrefix(reply.Error(), lostRead):
		o.setFailure(Refused, reply)
	case failed && reply.Code() == "UNKNOWNRESULT":
		o.setFailure(Unknown, reply)
	case o.Verb == Get && (v.IsNull() || v.Kind == resp.KindBulk):
		o.Null, o.Text = v.IsNull(), strings.TrimSuffix(string(v.Str), padding)
	case o.Verb == Pop && (v.IsNull() || poppedJob(v) != ""):
		o.Null, o.Text = v.IsNull(), poppedJob(v)
	case o.Verb == Transact && v.IsNull() && strings.HasPrefix(o.Arg, watchForm):
		o.setFailure(Refused, errors.New("the watched key has changed"))
	case o.Verb == Transact && v.Kind == resp.KindArray:
		o.Text = joinResults(v.Elems)
	case o.Verb == Put && v.Kind == resp.KindSimple && string(v.Str) == "OK":
	case (o.Verb == Append || o.Verb == Delete || o.Verb == Incr) && v.Kind == resp.KindInt:
		o.Number = v.Int
	default:
		err := fmt.Errorf("%s %q on key %s got the reply %c%q", o.Verb, o.Arg, o.Key, byte(v.Kind), v.Str)
		o.setFailure(Unknown, err)
		return err
	}
	return nil
}

// setFailure records a failure. A failed read has no effect, so it counts as refused.
func (o *Op) setFailure(outcome Outcome, reason error) {
	if o.Verb == Get {
		outcome = Refused
	}
	o.Outcome, o.Why = outcome, fmt.Sprintf("%.160s", reason)
}
