package pipeline

import (
	"slices"
	"strings"

	"diskv/server/internal/command"
	"diskv/server/internal/session"
)

// A transaction of a plain client may reach a group that lacks its script. Package sources has the reasons.

// sourceShare is the divisor of --max-memory that gives the memory for those scripts, up to maxSources.
const sourceShare, maxSources = 128, 8 << 20

// withSource has the command that takes the source, for each one that takes a SHA.
var withSource = map[string]string{"evalsha": "eval", "evalsha_ro": "eval_ro"}

// spansGroupsUnseen reports whether the client's commands reach several groups without its knowledge.
func (c *client) spansGroupsUnseen() bool {
	return c.member.Router.View().Sharded() && c.session.Forwards()
}

// noteSource follows the commands that add or remove such scripts. Pollers call it, so it must not block.
func (r *resolver) noteSource(cmd *command.Command) {
	if cmd.Refusal != "" || !r.spansGroupsUnseen() || !r.session.LoggedIn() {
		return
	}
	switch {
	case cmd.Named.Name == "eval":
		r.member.sources.Add(cmd.Args[1])
	case cmd.Named.Name == "script" && strings.EqualFold(string(cmd.Args[1]), "flush"):
		r.member.sources.Clear()
	}
}

// supplySources turns the first EVALSHA of each known script in a transaction into an EVAL.
func (p *Pipeline) supplySources(tx *session.Transaction) {
	if tx.Failed || !p.spansGroupsUnseen() {
		return
	}
	var supplied []string
	for _, q := range tx.Queue {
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
