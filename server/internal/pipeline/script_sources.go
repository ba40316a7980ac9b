package pipeline

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/verdict"
	"diskv/kv"
	"diskv/server/internal/command"
	"diskv/server/internal/session"
)

// A command of a plain client may reach a group that lacks its script. Package sources has the reasons.

// sourceShare is the divisor of --max-memory that gives the memory for those scripts, up to maxSources.
const sourceShare, maxSources = 32, 64 << 20

// withSource has the command that takes the source, for each one that takes a SHA.
var withSource = map[string]string{"evalsha": "eval", "evalsha_ro": "eval_ro"}

// spansGroupsUnseen reports whether the client's commands reach several groups without its knowledge.
func (c *client) spansGroupsUnseen() bool {
	view := c.member.Router.View()
	return view.Sharded() && view.SharesPrograms() && c.session.Forwards()
}

// noteSource keeps the script of an EVAL. Pollers call it, so it must not block.
func (r *resolver) noteSource(cmd *command.Command) {
	if cmd.Named == evalSpec && cmd.Refusal == "" && r.spansGroupsUnseen() && r.session.LoggedIn() && r.session.May("eval", "", "0") {
		r.member.sources.Add(cmd.Args[1], r.member.placement())
	}
}

func (m *Member) placement() uint64 {
	if placed := m.Router.View().Placed; placed != nil {
		return placed.Num
	}
	return 0
}

// calledScript returns the SHA of an EVALSHA or EVALSHA_RO, or "".
func calledScript(cmd *command.Command) string {
	if cmd.Refusal != "" || !cmd.Spec.RunsScript() || withSource[cmd.Named.Name] == "" {
		return ""
	}
	return strings.ToLower(string(cmd.Args[1]))
}

// callsUnshared reports whether a command calls a script that some group may lack. Pollers call it, so it must not block.
func (p *Pipeline) callsUnshared(cmd *command.Command) bool {
	if cmd.Spec == nil || !cmd.Spec.RunsScript() || !p.spansGroupsUnseen() || p.replies.halt.invitesRetry() {
		return false
	}
	return p.member.sources.Due(calledScript(cmd), !cmd.Spec.IsWrite())
}

// shareScript gives the script of such a command to all groups.
func (p *Pipeline) shareScript(cmd *command.Command) {
	p.conn.DelayPolling()
	p.executor.settle() // an earlier command may have the source
	defer p.executor.noteStall(time.Now())
	search := &scriptSearch{client: p.client, sha: calledScript(cmd), call: &cmd.Request}
	p.member.sources.Share(search.sha, !cmd.Spec.IsWrite(), search)
}

// scriptSearch is the [sources.Cluster] for the script of one call.
type scriptSearch struct {
	client
	sha  string
	call *command.Request
}

func (s *scriptSearch) Placement() uint64 { return s.member.placement() }

func (s *scriptSearch) Find() (source []byte, sure bool) {
	router, lacking := s.member.Router, 0
	all := slices.Concat([]string{router.Addr()}, router.Siblings(), router.OtherGroups())
	for _, reply := range router.AskMembers(all, command.Args("DISKV.MEMBER", "SOURCE", s.sha)) {
		if verdict.CodeOf(reply.Err()) == "NOSCRIPT" {
			lacking++
		} else if reply.Kind == resp.KindBulk {
			return reply.Str, true
		}
	}
	placed := router.View().Placed
	return nil, placed != nil && lacking >= len(placed.Groups)
}

// Load goes to the group of the call, so that it needs no other group to be up. With a key, that group spreads the script itself.
func (s *scriptSearch) Load(source []byte) bool {
	load := append(command.Args("SCRIPT", "LOAD"), source)
	reply := s.forwardArgs(kv.TransactionArgs(s.call.Key, nil, [][][]byte{load}), session.ByMember)
	if len(reply.Elems) != 1 || reply.Elems[0].Err() != nil {
		return false
	}
	if len(s.call.Key) == 0 {
		s.member.Router.SpreadPrograms()
	}
	return true
}

// flushesScripts reports whether a command is SCRIPT FLUSH.
func flushesScripts(args [][]byte) bool {
	return len(args) > 1 && strings.EqualFold(string(args[0]), "script") && strings.EqualFold(string(args[1]), "flush")
}

// queuesFlush reports whether a transaction has a SCRIPT FLUSH.
func queuesFlush(tx *session.Transaction) bool {
	return slices.ContainsFunc(tx.Queue, func(q *command.Command) bool { return flushesScripts(q.Args) })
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

// supplySources turns the first EVALSHA of each script in a transaction into an EVAL, if the script is too large to share, or met a full group.
func (p *Pipeline) supplySources(tx *session.Transaction) {
	if tx.Failed || !p.spansGroupsUnseen() {
		return
	}
	var supplied []string
	for _, q := range tx.Queue {
		if flushesScripts(q.Args) {
			return
		}
		name := withSource[q.Named.Name]
		if name == "" {
			continue
		}
		sha := calledScript(q)
		source := p.member.sources.Unshared(sha)
		if source == nil || slices.Contains(supplied, sha) || !p.session.May(name, "", "0") {
			continue
		}
		q.Args = append([][]byte{[]byte(name), source}, q.Args[2:]...)
		if name == "eval" { // the other one stores no script
			supplied = append(supplied, sha)
		}
	}
}
