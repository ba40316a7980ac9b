package pipeline

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/script"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/command"
	"diskv/server/internal/pipeline/internal/sources"
	"diskv/server/internal/session"
	"diskv/server/node"
)

// A command of a plain client may reach a group that lacks its script. Package sources has the reasons.

// withSource has the command that takes the source, for each one that takes a SHA.
var withSource = map[string]string{"evalsha": "eval", "evalsha_ro": "eval_ro"}

// spansGroupsUnseen reports whether the client's commands reach several groups without its knowledge.
func (c *client) spansGroupsUnseen() bool {
	return c.member.Router.View().SharesPrograms() && c.session.Forwards()
}

// noteSource keeps the script of an EVAL. Pollers call it, so it must not block.
func (r *resolver) noteSource(cmd *command.Command) {
	if cmd.Named != evalSpec || cmd.Refusal != "" && cmd.Refusal != command.ErrCrossSlot {
		return
	}
	if !r.spansGroupsUnseen() || !r.session.LoggedIn() || !r.session.May("eval", "", "0") {
		return
	}
	r.member.sources.Add(cmd.Args[1])
	if !r.member.Router.View().InCluster() { // nobody tells it of a flush
		r.member.sources.Doubt(script.SHA(cmd.Args[1]))
	}
}

// maxAskedScripts is the number of the arguments of SCRIPT EXISTS that are looked for in other groups.
const maxAskedScripts = 100

// namedScripts returns the SHAs that a command calls or asks for.
func namedScripts(cmd *command.Command) [][]byte {
	switch {
	case cmd.Spec == nil || cmd.Refusal != "":
		return nil
	case cmd.Spec.RunsScript() && withSource[cmd.Named.Name] != "":
		return cmd.Args[1:2]
	case cmd.Named == scriptSpec && strings.EqualFold(string(cmd.Args[1]), "exists"):
		return cmd.Args[2:min(len(cmd.Args), 2+maxAskedScripts)]
	}
	return nil
}

var scriptSpec, _ = kv.Lookup([]byte("script"))

func lowerSHA(name []byte) string { return strings.ToLower(string(name)) }

// onlyReadsScript reports whether a command is EVALSHA_RO.
func onlyReadsScript(cmd *command.Command) bool { return cmd.Spec.RunsScript() && !cmd.Spec.IsWrite() }

// namesUnshared reports whether a command names a script that some group may lack. Pollers call it, so it must not block.
func (p *Pipeline) namesUnshared(cmd *command.Command) bool {
	names := namedScripts(cmd)
	if len(names) == 0 || !p.spansGroupsUnseen() || p.replies.stop.Invitation() != "" || p.session.Tx.Failed {
		return false
	}
	return slices.ContainsFunc(names, func(name []byte) bool { return p.member.sources.Due(lowerSHA(name), onlyReadsScript(cmd)) })
}

const errScriptUnreachable = "ERR no group that answers has this script, so the transaction would apply in part: send the script with SCRIPT LOAD"

// shareScripts gives the scripts of such a command to all groups. A transaction waits for an election in the group that may have one.
func (p *Pipeline) shareScripts(cmd *command.Command) {
	p.conn.DelayPolling()
	p.executor.settle() // an earlier command may have the source
	begun := time.Now()
	defer p.executor.noteStall(begun)
	for _, name := range namedScripts(cmd) {
		search := &scriptSearch{client: p.client, sha: lowerSHA(name), call: &cmd.Request}
		for {
			decided := p.member.sources.Share(search.sha, onlyReadsScript(cmd), search)
			if decided || !p.session.Tx.Open || !cmd.Spec.RunsScript() {
				break
			}
			if time.Since(begun) >= p.member.Options.Replica.RequestTimeout || p.killed() || p.member.Pool.Stopping() {
				cmd.Refusal = errScriptUnreachable
				return
			}
			time.Sleep(lateAfter)
		}
	}
}

// scriptSearch is the [sources.Cluster] for the script of one call.
type scriptSearch struct {
	client
	sha  string
	call *command.Request
}

// Find passes over the source of a group that has yet to learn of a flush.
func (s *scriptSearch) Find() sources.Finding {
	router, lacking := s.member.Router, 0
	all := slices.Concat([]string{router.Addr()}, router.Siblings(), router.OtherGroups())
	replies := router.AskMembers(all, command.Args("DISKV.MEMBER", "SOURCE", s.sha))
	var flushed int64
	for _, reply := range replies {
		if len(reply.Elems) == 2 {
			flushed = max(flushed, reply.Elems[1].Int)
		}
	}
	found := sources.Finding{Flushed: time.UnixMilli(flushed)}
	for _, reply := range replies {
		if len(reply.Elems) != 2 {
			continue
		}
		switch shown := reply.Elems[0]; {
		case reply.Elems[1].Int < flushed, verdict.CodeOf(shown.Err()) == "NOSCRIPT":
			lacking++
			found.Lacking = true
		case shown.Kind == resp.KindBulk:
			found.Source = shown.Str
		}
	}
	placed := router.View().Placed
	found.Sure = placed != nil && lacking >= len(placed.Groups)
	return found
}

// Load prefers this member's group, which needs no shard for it. The group of the call may be down or await its shard, and
// then gets the script before it serves. Only if this group cannot store the script does the other one load and spread it.
func (s *scriptSearch) Load(source []byte) bool {
	load := append(command.Args("SCRIPT", "LOAD"), source)
	if s.member.Router.View().Known {
		if reply := s.forwardArgs(load, session.ByMember); reply.Err() == nil {
			s.member.Router.SpreadPrograms()
			return true
		}
	}
	if d := s.member.Router.View().Locate(&s.call.Prepared); !s.call.Keyed || d.Here || d.Arriving {
		return false
	}
	reply := s.forwardArgs(kv.TransactionArgs(s.call.Key, nil, [][][]byte{load}), session.ByMember)
	return len(reply.Elems) == 1 && reply.Elems[0].Err() == nil
}

// flushesScripts reports whether a command is SCRIPT FLUSH.
func flushesScripts(args [][]byte) bool {
	return len(args) > 1 && strings.EqualFold(string(args[0]), "script") && strings.EqualFold(string(args[1]), "flush")
}

// spreadFlush has all members of a cluster forget their scripts, after a client's SCRIPT FLUSH has succeeded.
func (c *client) spreadFlush(begun time.Time) {
	router := c.member.Router
	if c.session.Forwarded || !router.View().Sharded() {
		return
	}
	age := time.Since(begun)
	c.member.ForgetScripts(age)
	forget := command.Args("DISKV.MEMBER", "FORGET", strconv.FormatInt(age.Microseconds(), 10))
	router.AskMembers(append(router.Siblings(), router.OtherGroups()...), forget)
}

// ForgetScripts follows a SCRIPT FLUSH that began some time ago, at any member.
func (m *Member) ForgetScripts(age time.Duration) { m.sources.Forget(age) }

// DoubtScripts follows a SCRIPT FLUSH of unknown age.
func (m *Member) DoubtScripts() { m.sources.DoubtAll() }

// programWatch notices loads, and the flushes of which no other member has told this one. Only the event loop uses it.
type programWatch struct {
	lookedAt time.Duration // uptime
	version  uint64        // of the group's programs
	flushed  int64         // see [kv.ProgramCounts]
}

// missedFlushAfter is the stall of a member after which its whole group may have yet to learn of a flush.
const missedFlushAfter = time.Second

// look tells the cache what may have happened to the scripts since its last call.
func (w *programWatch) look(store *kv.Store, now time.Duration, cache *sources.Cache) {
	doubts := now-w.lookedAt > missedFlushAfter
	w.lookedAt = now
	if version := store.ProgramsVersion(); version != w.version {
		w.version = version
		cache.NoteLoad()
		flushed := store.Programs().Flushed
		doubts = doubts || flushed != w.flushed
		w.flushed = flushed
	}
	if doubts {
		cache.DoubtAll()
	}
}

// watchPrograms runs on the event loop.
func (m *Member) watchPrograms(r *replica.Replica, now time.Duration) {
	if m.Router.View().Sharded() && !r.Paused() {
		m.programs.look(node.StoreOf(r), now, m.sources)
	}
}

// supplySources turns the first EVALSHA of each script in a transaction into an EVAL, if the script is too large to share, or met a full group.
func (p *Pipeline) supplySources(tx *session.Transaction) {
	if tx.Failed || !tx.Has.Script || !p.spansGroupsUnseen() {
		return
	}
	var supplied []string
	for place, q := range tx.Queue.All() {
		if flushesScripts(q.Args) {
			return
		}
		spec, _ := p.session.Table.Lookup(q.Args[0])
		name := withSource[spec.Name]
		if name == "" {
			continue
		}
		sha := lowerSHA(q.Args[1])
		source := p.member.sources.Unshared(sha)
		if source == nil || slices.Contains(supplied, sha) || !p.session.May(name, "", "0") {
			continue
		}
		tx.Queue.Replace(place, append([][]byte{[]byte(name), source}, q.Args[2:]...))
		if name == "eval" { // the other one stores no script
			supplied = append(supplied, sha)
		}
	}
}
