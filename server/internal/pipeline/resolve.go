package pipeline

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"sync"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resume"
	"diskv/internal/release"
	"diskv/internal/state/idlewrite"
	"diskv/kv"
	"diskv/server/internal/command"
)

// resolver turns the arguments of one client into commands. Pollers use it, so it never blocks.
type resolver struct {
	client
	forecast  *idlewrite.Forecast
	prefix    relay.Prefix // of the client's present command
	resumable bool         // the client has sent [relay.Prefix.Resumes]
	rounds    uint64       // that a proxy or a member has ended before the present command
	endsRound bool         // that command is the last write of one

	run         relay.Run // numbers the next commands
	lastSession parsedSession
}

// begin takes the next input of the client, and returns the command without its prefix.
func (r *resolver) begin(args [][]byte) [][]byte {
	args = r.cutPrefix(args)
	if r.endsRound {
		r.rounds++
	}
	r.endsRound = r.prefix.Fresh
	return args
}

// resolveInput is resolve for the result of begin.
func (r *resolver) resolveInput(cmd *command.Command, args [][]byte) {
	prefix := &r.prefix
	if r.session.Tx.Open {
		prefix = nil // the step of EXEC takes it
	}
	r.resolve(cmd, r.session.Table, args, prefix)
	r.hideRemoved(cmd)
	r.session.Native = r.session.Native || isNative(cmd.Named) && !r.session.Relay
	cmd.Request.Native = r.session.Native
	if r.member.HotKeys.Picks() {
		r.sampleKeys(cmd)
	}
}

// sampleKeys counts the keys of a client's command. A script has its declared ones. A forwarded command has counted at its first member.
func (r *resolver) sampleKeys(cmd *command.Command) {
	req := &cmd.Request
	if r.session.Forwarded || r.session.FromMember() || !r.session.LoggedIn() || cmd.Refusal != "" || !req.Keyed {
		return
	}
	var keys [][]byte
	req.Footprint(func(key []byte) { keys = append(keys, key) })
	if keys == nil {
		keys = req.Spec.Keys(req.Command.Args)
	}
	db := req.Command.DB
	if r.session.Tx.Open && r.session.Tx.Selects {
		db = r.session.Tx.DB
	}
	r.member.HotKeys.Count(int(db), keys)
}

// resolve finds a command and checks it, into the zero cmd. No later step looks at its
// name again. prefix may be nil. Pollers call resolve, so it must not block.
func (r *resolver) resolve(cmd *command.Command, table *command.Table, args [][]byte, prefix *relay.Prefix) {
	by := r.session.Sender()
	if r.session.Forwarded {
		cmd.Request.Replicated, args = cutReplicateWord(args)
		cmd.Request.Message, args = cutLabel(args)
		by, args = r.session.CutSender(args)
		r.endsRound = r.endsRound || by.Fresh
	}
	cmd.Resolved, cmd.Refusal = table.Resolve(args)
	cmd.Handler = table.Handler(cmd.Spec)
	if r.session.Tx.Open && cmd.Spec == command.Select && !r.isClustered() {
		cmd.Handler = ""
	}
	r.hideCluster(cmd)
	req := &cmd.Request
	switch {
	case cmd.Handler != "":
		req.Command.DB = r.session.State.DB
	case r.member.Options.Shardmaster():
		cmd.Refusal = r.member.prepareShards(cmd)
	case cmd.Refusal == "":
		cmd.Refusal = r.prepare(cmd)
		if cmd.Refusal == "" {
			cmd.Refusal = r.number(req, prefix)
		}
	}
	r.session.Sign(&req.Prepared, by)
	cmd.Refusal = cmp.Or(cmd.Refusal, r.refuseKill(cmd.Spec))
	req.Command.FewReplicas = req.Command.FewReplicas && by.Purpose != kv.ForRefund
	req.Fresh = prefix != nil && prefix.Fresh
	if prefix != nil && prefix.Turn.Publisher != 0 {
		req.Message = &resume.Label{Turn: prefix.Turn}
	}
	if cmd.Refusal == "" && req.Write {
		req.OnlyCopy = by.Fresh || req.Fresh
		req.Followed = by.First || r.resumable && prefix != nil && prefix.Seq != 0 && !prefix.Fresh
		req.Round = r.rounds + 1
		req.IdleKind = r.member.idleKind(req)
		r.chooseRefusalTrial(req)
		req.Tentative = r.expectsIdle(req, req.OnlyCopy) || r.member.wantsTrial(req, req.OnlyCopy) || r.triesAtReplica(req)
	}
	if req.Write {
		r.out.Owe()
	}
	r.noteSource(cmd)
	req.Caching = r.session.State.Tracking.Caching
	counted := cmp.Or(cmd.Spec, cmd.Named)
	req.Wrapped = req.Spec != nil && req.Spec != cmd.Named
	if req.Wrapped {
		counted = req.Spec
	}
	req.Stats, req.Begun = r.member.Metrics.Command(counted), r.conn.Now()
}

// prepare prepares the request of a command for the store, or returns its refusal.
func (r *resolver) prepare(cmd *command.Command) string {
	req := &cmd.Request
	view := r.member.Router.View()
	level := view.Level
	refusal := r.checkArguments(cmd, level)
	req.Command.FewReplicas = r.member.Shortage.here.Load()
	req.Command.MaxValue, req.Command.Databases = uint32(r.member.Settings.ValueLimit(r.member.Options.ValueLimit(level))), uint8(r.member.Node.Shared().Databases)
	req.Command.NoTouch = r.session.State.NoTouch
	if req.Grows {
		_, low := r.member.Node.LowDisk()
		req.Command.LowDisk = low && req.TakesLowDiskStamp()
	}
	if refusal == nil && req.Spec.MayPublish() {
		r.stampAudience(req)
	}
	switch {
	case view.Stateless && req.Level > level:
		return release.NotKnownYet
	case refusal != nil:
		return command.ErrorText(refusal)
	case req.Command.Session.IsValid() && int(req.Command.DB) < r.member.Node.Shared().Databases:
		// The operation may have run before the group's conversion. Only the state knows that, and
		// it refuses a new one.
	case req.Crossed && r.member.Router.View().Sharded():
		return command.ErrCrossSlot
	case int(req.Command.DB) >= r.member.Cluster.Databases():
		return "ERR DB index is out of range"
	}
	return tooNew(req.Spec.Name, req.Level, level)
}

// scratches lends each *kv.Scratch for one check, so that an idle client has none.
var scratches = sync.Pool{New: func() any { return new(kv.Scratch) }}

// checkArguments fills in the prepared request of a command, or returns the store's refusal.
func (r *resolver) checkArguments(cmd *command.Command, level release.Level) (refusal []byte) {
	var scratch *kv.Scratch
	if !r.session.Tx.Open { // otherwise Redis reports wrong options only in the reply to EXEC
		scratch = scratches.Get().(*kv.Scratch)
		defer scratches.Put(scratch)
		scratch.Level = level
	}
	return scratch.Prepare(&cmd.Request.Prepared, &cmd.Resolved, r.session.State.DB)
}

// isNative reports whether a command is one of diskv's own. Pollers call it.
func isNative(s *kv.Spec) bool { return s != nil && strings.HasPrefix(s.Name, "diskv.") }

// noCommands resolves every name as unknown.
var noCommands = command.NewTable(kv.NewTable())

// hideRemoved makes a client's command unknown if rename-command has removed it, also within the wrappers
// and transactions of diskv. Members and the steps of handlers still have it. Pollers call it, so it must
// not block.
func (r *resolver) hideRemoved(cmd *command.Command) {
	removed := r.member.Removed
	if len(removed) == 0 || r.session.Forwarded || r.session.ProvedSecret() || r.session.Sentinel {
		return
	}
	words := cmd.Args
	if !slices.Contains(removed, cmd.Named) {
		words = cmd.Request.Find(func(name []byte) bool {
			spec, _ := r.session.Table.Lookup(name)
			return slices.Contains(removed, spec)
		})
	}
	if words != nil {
		*cmd = command.Command{}
		r.resolve(cmd, noCommands, words, nil)
	}
}

// hideCluster gives every valid subcommand of CLUSTER the refusal of a standalone Redis. As
// in Redis, a transaction queues it, and reports the error in its result.
func (r *resolver) hideCluster(cmd *command.Command) {
	if cmd.Spec != nil && cmd.Named.Name == command.ClusterName && !r.session.Forwarded && r.hidesCluster() {
		cmd.Handler = command.ClusterName + "|" + cmd.Spec.Name
		cmd.Failure = command.ErrNoCluster
	}
}

// tooNew returns the refusal of a command that needs a higher level than the group has.
func tooNew(name string, needed, group release.Level) string {
	if needed <= group {
		return ""
	}
	return release.TooNew(strings.ToUpper(name), needed, group)
}

// errUnkillable has the code with which Redis refuses to kill a script that has written.
const errUnkillable = "UNKILLABLE A long script or command is running, and every member must end it at the same step. " +
	"Wait: at command-time-limit it is undone. CONFIG SET can then lower that limit."

// The entries of SCRIPT KILL and FUNCTION KILL.
var scriptKillSpec, functionKillSpec = storeSpec("script kill"), storeSpec("function kill")

func storeSpec(name string) *kv.Spec {
	r, _ := kv.Commands().Resolve(bytes.Fields([]byte(name)))
	return r.Spec
}

// refuseKill answers SCRIPT KILL and FUNCTION KILL during a long command. The store would answer
// NOTBUSY, but only after that command.
func (r *resolver) refuseKill(spec *kv.Spec) (refusal string) {
	if (spec == scriptKillSpec || spec == functionKillSpec) && !r.session.Tx.Open && r.member.Node.Busy() {
		return errUnkillable
	}
	return ""
}
