package setup

import "diskv/kv/internal/command"

// runsAlone has the flags of a command that no transaction or script contains.
const runsAlone = command.Write | command.NoData | command.Admin | command.NoScript | command.NoMulti

// Commands are the commands that change users and settings.
var Commands = command.Group("server", []command.Entry{
	{Name: "diskv.acl", Arity: -3, Flags: runsAlone | command.ArityOnly, Run: editUsers,
		Syntax: "edit arg...",
		Since:  "0.1.0", Complexity: "O(N) where N is the number of users.", Summary: "Change the users of the group; only members send it"},
	{Name: "diskv.settings", Arity: -3, Flags: runsAlone, Run: changeSettings,
		Syntax: "(name value)...", Since: "0.1.0", Complexity: "O(1)", Summary: "Change settings of the group"},
})

// Env is what these commands need of [command.Call.Env].
type Env interface {
	// Setup returns the users and the settings of the group.
	Setup() (*Group, Facts)
	// ChangeSettings replaces the settings, unless the present state rules the new ones out.
	ChangeSettings(next command.Settings) (refusal string)
	// AddWork counts work that no budget has paid for.
	AddWork(work int64)
}

func envOf(c *command.Call) Env { return c.Env.(Env) }
