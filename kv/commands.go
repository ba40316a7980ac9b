package kv

import (
	"slices"

	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/eviction"
	"diskv/kv/internal/generic"
	"diskv/kv/internal/replication"
	"diskv/kv/internal/request"
	"diskv/kv/internal/scripting"
	"diskv/kv/internal/search"
	"diskv/kv/internal/setup"
	"diskv/kv/internal/types"
)

const databaseName = "diskv.db"

// commands is the table of all commands.
var commands = request.NewTable(keyCommands...).With(slices.Concat(storeCommands, scripting.Commands, replication.Commands, setup.Commands, eviction.Commands)...)

// keyCommands are the commands that see only keys and their indexes.
var keyCommands = slices.Concat(generic.Commands, types.Commands(), search.Commands)

// viewCommands has the commands and subcommands that need no more than a view of the keys.
var viewCommands = runningOnView(keyCommands)

// runningOnView tells for some commands and their subcommands whether a view is enough.
func runningOnView(containers []*Spec) map[*Spec]bool {
	all := make(map[*Spec]bool)
	for _, container := range containers {
		for _, s := range append([]*Spec{container}, container.Subcommands...) {
			all[s] = !s.IsWrite() && s.Flags&(command.KeepsCursors|command.NoView) == 0
		}
	}
	return all
}

// storeCommands are the commands that need the store, and not only its keys.
var storeCommands = command.Group("server", []command.Entry{
	{Name: "diskv.watch", Arity: -2, Flags: ReadOnly | Fast | NoMulti | command.QueryOnly | command.KeysOnly | command.ArityOnly, Keys: command.Keys{First: 1, Last: -1, Step: 1, Use: "RO access"},
		Run:    watch,
		Syntax: "@key...", Group: "transactions", Since: "0.1.0", Complexity: "O(1)", Summary: "Return a token of the state of keys for DISKV.EXEC"},

	// DISKV.EXEC key numwatched [token key ...] and for each command numargs name
	// [arg ...]: see admitTransaction.
	{Name: "diskv.exec", Arity: -3, Flags: Write | DenyOOM | NoMulti | command.MovableKeys, Keys: command.OneKey("RW access update"),
		Syntax: "@key #numwatched [(token watched-key)...] [(#numargs command [arg...])...]",
		Group:  "transactions", Since: "0.1.0", Complexity: "Depends on the commands.", Summary: "Execute commands atomically if watched keys have not changed"},

	{Name: "diskv.if", Arity: -2, Flags: ReadOnly | AnyUser | NoScript | NoMulti | command.MovableKeys | command.HasConditions | command.NoTouch, Keys: command.Keys{Use: "RO access"},
		Run: checkConditions, Level: release.ExecConditions,
		Syntax: "(IFEQ:(@key value)|IFNE:(@key value)|NX:@nonexisting-key|XX:@existing-key)...",
		Group:  "transactions", Since: "0.8.0", Complexity: "O(N) for N conditions.", Summary: "Check the conditions of EXEC, as the first command of DISKV.EXEC"},

	{Name: revokeName, Arity: -1, Flags: Write | command.NoData | AnyUser | NoScript | NoMulti,
		Run: revokeAlone, Reply: command.OneValue, Level: release.Revocations,
		Syntax: "[REFUND|ACK] [receipts]", Group: "generic", Since: "0.6.0", Complexity: "O(N) where N is the size of the kept reply.",
		Summary: "Fetch the reply of a session's operation, or prevent the operation; diskvd proxy sends it"},

	// Prepare unwraps DISKV.ONCE key session number command ..., and DISKV.DB index command ...
	{Name: databaseName, Arity: -3, Flags: Write | NoMulti,
		Syntax: "#index command [arg...]", Group: "generic", Since: "0.1.0", Complexity: "That of the command.", Summary: "Execute a command in a database"},
	{Name: request.OnceName, Arity: -5, Flags: Write | DenyOOM | NoMulti, Keys: command.OneKey("RW access update"),
		Syntax: "@key session #number command [arg...]",
		Group:  "generic", Since: "0.1.0", Complexity: "Depends on the command.", Summary: "Execute a command exactly once, however often it is sent"},
})

// Commands returns the table of this package's commands.
func Commands() *Table { return commands }

// Lookup returns the command of this package with the given name, in upper or
// lower case.
func Lookup(name []byte) (*Spec, bool) { return commands.Lookup(name) }

// Find returns the command or subcommand of this package that the arguments
// name.
func Find(args [][]byte) (*Spec, bool) { return commands.Find(args) }
