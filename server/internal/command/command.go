// Package command describes a client's command after its name has been looked up. The session, the pipeline and
// the handlers pass it among each other, so none of them parses it again.
package command

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/resume"
	"diskv/internal/state/idlewrite"
	"diskv/kv"
	"diskv/server/internal/cluster"
	"diskv/server/monitor"
	"diskv/server/route"
)

// Command is one input of a client. It has a refusal, a handler, or a request for the state machine.
type Command struct {
	kv.Resolved
	Refusal string // error reply
	Handler string // full name of a command outside the log, such as "client|id"
	Failure string // error reply in place of the handler's; unlike Refusal, it does not abort a transaction
	Request Request
}

// Request is a command of the state machine that is ready for the log, or for another member.
type Request struct {
	kv.Prepared
	Encoded []byte // as a log entry or as a query; nil: not yet
	// Fixed marks a query whose answer never changes once a member has it. A member
	// that does not lead may answer it.
	Fixed       bool
	Fresh       bool           // a proxy's operation that has no other copy, and no write behind it
	Tentative   bool           // a write that is first tried as a read
	OnlyCopy    bool           // an operation of a session that no other copy can execute, whoever has sent it
	Followed    bool           // the same, but later writes of its round travel with it
	Refusable   bool           // a write that is first tried as a read, because full memory will probably refuse it
	Kind        uint32         // of a write that full memory may let pass; 0: none
	Round       uint64         // of the operations that a proxy or a member has sent together
	CountsFirst bool           // it will probably publish, so the other groups are asked before its first run
	WasTried    bool           // a low disk has given it a trial
	IdleKind    idlewrite.Kind // of a plain write that may change nothing
	Wrapped     bool           // the client has sent it within DISKV.ONCE or DISKV.DB
	Native      bool           // the client has sent one of diskv's own commands
	Step        bool           // of a handler, which counts itself
	Untraced    bool           // MONITOR shows the command once it has been executed
	Silent      bool           // the client expects no reply
	Caching     bool           // CLIENT CACHING applies to it
	StampedAt   uint32         // the version of the directory of subscribers that has stamped it; 0: its stamp must stay
	Behind      int            // number of the connection's early replies that precede its own
	Message     *resume.Label  // of a message from a proxy or another member; nil: none
	Replicated  *resume.Turn   // of a relayed message that this member must add to the replication stream; nil: it must not
	Stats       *monitor.CommandStats
	Begun       time.Duration // uptime
}

// Internal reports whether only members may send a command of the store. It would be a way
// around the rules for ACL, CONFIG or keys.
func (cmd *Command) Internal() bool {
	switch cmd.Request.Spec {
	case Users, settingsSpec, evictSpec, feedSpec, messagesSpec, followSpec, sourceLoginSpec, switchoverSpec:
		return true
	}
	return false
}

// Check decides whether a user may send a command with the right number of arguments.
func (cmd *Command) Check(u *acl.User, work int) acl.Denial {
	if cmd.Named == databaseSpec {
		if d := Select.Check(u, [][]byte{[]byte(Select.Name), cmd.Args[1]}, kv.NewMatcher(work)); d.Reason != acl.Allowed {
			return d
		}
	}
	if cmd.Request.Spec != nil {
		return cmd.Request.Check(u, kv.NewMatcher(work))
	}
	databases := cmp.Or(cmd.Request.Command.Databases, kv.MaxDatabases)
	own := kv.Prepared{Spec: cmd.Spec, Command: kv.Command{Args: cmd.Args, DB: cmd.Request.Command.DB, Databases: databases}}
	return own.Check(u, kv.NewMatcher(work))
}

// ReadsToWrite reports whether a read changes its key in Redis, like PFCOUNT.
func (cmd *Command) ReadsToWrite() bool {
	return cmd.Spec.Flags&kv.ReadOnly != 0 && strings.HasPrefix(cmd.Spec.KeyUse, "RW")
}

// Publishes reports whether a request is a PUBLISH or SPUBLISH that bypasses the log.
func (req *Request) Publishes() bool {
	return req.Spec.Flags&kv.PubSub != 0 && !req.Command.Session.IsValid()
}

// Redirect returns the error that tells a client where to repeat a request.
func (req *Request) Redirect(d route.Destination) string {
	switch {
	case d.Here:
		return "TRYAGAIN leadership or a shard has gone and come back; the command was not executed"
	case d.Addr != "":
		return "MOVED " + strconv.Itoa(int(req.Shard)) + " " + req.movedAddress(d.Addr)
	default:
		return d.Refusal
	}
}

// movedAddress returns an address for MOVED. Redis writes an IPv6 host without brackets. Our own
// programs get them, and their commands reveal them.
func (req *Request) movedAddress(address string) string {
	if req.Native || !strings.HasPrefix(address, "[") {
		return address
	}
	host, port := cluster.HostPort(address)
	return host + ":" + strconv.Itoa(port)
}

// Args returns words as the arguments of a command.
func Args(words ...string) (args [][]byte) {
	for _, word := range words {
		args = append(args, []byte(word))
	}
	return args
}
