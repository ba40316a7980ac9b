// Package admin implements the commands with which operators inspect and tune a member: INFO,
// CONFIG, SLOWLOG, DEBUG, backups and the like.
//
// A command runs on the goroutine of its client, and may block. It sees that client as a
// [Conn], and the server of all clients as a [Host].
package admin

import (
	"net"
	"slices"
	"sync/atomic"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/tracking"
	"diskv/internal/sys/iolock"
	"diskv/kv"
	"diskv/paxos"
	"diskv/server/config"
	"diskv/server/internal/cluster"
	"diskv/server/internal/pubsub"
	"diskv/server/internal/replicas"
	"diskv/server/internal/settings"
	"diskv/server/internal/stats"
	"diskv/server/monitor"
	"diskv/server/node"
	"diskv/server/route"
)

// Conn is the connection that has sent a command.
type Conn interface {
	// Reply answers with a RESP3 value, which a RESP2 client gets converted.
	Reply(resp3 []byte)
	// ReplyBulk answers with a string, and copies it only once.
	ReplyBulk([]byte)
	// Fail answers with an error, whose text begins with its code.
	Fail(text string)
	// Await polls done until it returns true, the timeout passes, or the client or the member
	// is gone. A timeout of zero means no limit.
	Await(timeout time.Duration, done func() bool)
	// AwaitWork is Await, but outlasts the end of the client's input.
	AwaitWork(timeout time.Duration, done func() bool)

	// Commands returns the commands that the connection can send.
	Commands() *kv.Table
	// DB returns the selected database.
	DB() uint8
	RemoteAddr() net.Addr
	LocalAddr() net.Addr
	// FromMember reports whether the other end has proved the cluster secret.
	FromMember() bool
	// FromProxy reports whether the connection is a relay.
	FromProxy() bool
	// TellRole records whether the reply calls this member a replica.
	TellRole(replica bool)
	Backup() *Backup
	// StopMember stops the member, and ends the connection without a reply.
	StopMember()

	// May reports whether the user's rules allow a command.
	May(words ...string) bool
	// Confirm makes sure that a leader has confirmed the login.
	Confirm() (refusal string)
	// Pursue makes sure that the user's present rules allow a purpose.
	Pursue(kv.Purpose) (refusal string)
	// AskLeader executes a command of the state machine for a purpose of the user.
	AskLeader(kv.Purpose, [][]byte) resp.Value
	// EditUsers logs an edit of the users, and waits until it holds at this member.
	EditUsers(kv.Purpose, [][]byte) resp.Value
}

// Host is the server of all clients.
type Host interface {
	Clients() stats.Clients
	// ClientMemory returns the bytes of all buffers of connections.
	ClientMemory() int64
	// Pause returns the remaining time of CLIENT PAUSE, and whether it also holds back reads.
	Pause() (left time.Duration, all bool)
	// FittingClients returns want, or less if the process may open too few files.
	FittingClients(want int64) int64
	// AllChannels reports whether a new user may use all channels.
	AllChannels() bool
	// PasswordFileIgnored reports whether the default user lacks the password of --password-file.
	PasswordFileIgnored() bool
	// EnforceLimits applies changed settings to the next commands.
	EnforceLimits()
	// CatchUp waits until this member has applied all acknowledged writes, or for the limit.
	CatchUp(limit time.Duration) (done bool)
	Stopping() bool
}

// Member names the parts of a member that the commands describe. Any goroutine may use them.
type Member struct {
	Host     Host
	Node     *node.Node
	Router   *route.Router
	Cluster  *cluster.Member
	Metrics  *monitor.Metrics
	Settings *settings.Values
	Traffic  *stats.Traffic
	Latency  *stats.Latency
	Broker   *pubsub.Broker
	Tracked  *tracking.Counts
	Replicas *replicas.Hub
}

// Service runs the commands of one member. Any goroutine may use it.
type Service struct {
	Member
	opts *config.Options

	file    *File
	note    note
	texts   byName // values of remembered settings
	changed byName // has an empty text for each setting that CONFIG SET has changed

	vainWait atomic.Pointer[vainWait] // the last one of CONFIG GET; nil after an answer of a leader

	loop      stats.LoopMeter
	speed     speedometer
	arrivals  arrivals
	discovery discovery

	backups    atomic.Int64  // running
	lending    chan struct{} // has an element for each DISKV.BACKUP FILE at work
	confirmed  confirmation
	staleSince atomic.Int64                // Unix time of a stale file of Redis at the last look; 0: none
	failing    atomic.Pointer[atomic.Bool] // set during a FAILOVER, and true after its ABORT
	inspecting iolock.Mutex                // held while DEBUG reads an image

	claimed [paxos.MaxReplicas]time.Time // when a starting member first asked for each place; the event loop owns it
}

// New returns the service of a member.
func New(m Member) *Service {
	s := &Service{Member: m, opts: m.Node.Options(), lending: make(chan struct{}, maxBackups)}
	s.findStaleFiles()
	return s
}

// Handler answers a command exactly once. args begin with the command's name.
type Handler func(s *Service, c Conn, args [][]byte)

// Command is an entry of [Commands].
type Command struct {
	Spec        *kv.Spec
	Run         Handler // nil if the command needs a subcommand
	Subcommands []Subcommand
}

// Subcommand is the second word of a command such as CONFIG GET.
type Subcommand struct {
	Name         string // lower case
	Arity        int    // as in kv.Spec, with both words
	Since        string
	Summary      string
	Syntax, Tips string   // as in kv.Spec
	Usage        []string // lines of HELP; none: HELP does not show it
	Run          Handler  // nil if the key/value store answers it
}

// Commands are all commands of this package. A new one needs an entry in the table of its
// topic's file, and a method there.
var Commands = slices.Concat(commandCommands, configCommands, slowlogCommands, commandlogCommands, latencyCommands, memoryCommands, saveCommands,
	scrubCommands, backupCommands, upgradeCommands, optionCommands, withCurrentData(infoCommands[0]), roleCommands, replicaOfCommands, switchoverCommands, formingCommands, membersCommands, failoverCommands,
	debugCommands, moduleCommands, lolwutCommands)

// container returns the table of one command with subcommands.
func container(spec *kv.Spec, alone Handler, subs ...Subcommand) []Command {
	return []Command{{Spec: spec, Run: alone, Subcommands: subs}}
}

const errSyntax = "ERR syntax error"

// errStopped answers a command that the event loop has not taken.
var errStopped = "CLUSTERDOWN " + node.ErrStopped.Error()

// maxText bounds the bytes of a client's text that the member keeps or logs.
const maxText = 1024

func replyOK(c Conn) { c.Reply(resp.AppendSimple(nil, "OK")) }

func replyInt(c Conn, n int64) { c.Reply(resp.AppendInt(nil, n)) }

func replyText(c Conn, text string) { c.Reply(resp.AppendVerbatim(nil, "txt", text)) }

func arguments(words ...string) (args [][]byte) {
	for _, word := range words {
		args = append(args, []byte(word))
	}
	return args
}

func boolInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
