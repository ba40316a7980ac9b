package pipeline

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"diskv/server/internal/command"
	"diskv/server/internal/session"
)

// A transaction of a plain client may reach a group that lacks its script. Package sources has the reasons.

// sourceShare is the divisor of --max-memory that gives the memory for those scripts, up to maxSources.
const sourceShare, maxSources = 32, 64 << 20

// withSource has the command that takes the source, for each one that takes a SHA.
var withSource = map[string]string{"evalsha": "eval", "evalsha_ro": "eval_ro"}

// spansGroupsUnseen reports whether the client's commands reach several groups without its knowledge.
func (c *client) spansGroupsUnseen() bool {
	view := c.member.Router.View()
	return view.Sharded() && view.SharesPrograms() && c.session.Forwards()
}

// noteSource follows the commands that send or call such scripts. Pollers call it, so it must not block.
func (r *resolver) noteSource(cmd *command.Command) {
	if cmd.Refusal != "" || !r.spansGroupsUnseen() || !r.session.LoggedIn() {
		return
	}
	switch {
	case cmd.Named.Name == "eval":
		r.member.sources.Add(cmd.Args[1])
	case withSource[cmd.Named.Name] != "":
		r.member.sources.Use(strings.ToLower(string(cmd.Args[1])))
	}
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

// supplySources turns the first EVALSHA of each known script in a transaction into an EVAL.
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
		sha := strings.ToLower(string(q.Args[1]))
		source := p.member.sources.Use(sha)
		if source == nil || slices.Contains(supplied, sha) || !p.session.May(name, "", "0") {
			continue
		}
		q.Args = append([][]byte{[]byte(name), source}, q.Args[2:]...)
		if name == "eval" { // the other one stores no script
			supplied = append(supplied, sha)
		}
	}
}
