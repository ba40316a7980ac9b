package handlers

import (
	"slices"
	"strings"

	"diskv/kv"
	"diskv/server/config"
	"diskv/server/internal/command"
)

// handler is a command that the server answers itself, without the log.
type handler struct {
	spec *kv.Spec
	run  func(c *Client, args [][]byte)
}

// Table holds the commands of a port, with their handlers.
type Table struct {
	*command.Table
	run map[*kv.Spec]func(*Client, [][]byte)
}

// commonHandlers are the commands that every node answers itself. A new command needs
// one entry in the table of its topic's file, and one function there.
var commonHandlers = slices.Concat(connectionHandlers, clientHandlers, adminHandlers, clusterHandlers, routeHandlers, memberHandlers, monitorHandlers, aclHandlers, reportHandlers)

// keyValueCommands and shardmasterCommands hold all commands of the two services.
var (
	keyValueCommands = newTable(kv.Commands(), slices.Concat(commonHandlers, transactionHandlers, sessionHandlers, migrationHandlers, conversionHandlers, waitHandlers, blockingHandlers,
		subscribeHandlers, pubsubHandlers, sentinelHandlers, hyperLogLogHandlers, cursorHandlers, migrateHandlers, replicaHandlers, topHandlers))
	shardmasterCommands = newTable(kv.NewTable(command.Shards), slices.Concat(commonHandlers, []handler{positionHandler}))
)

func newTable(machine *kv.Table, all []handler) *Table {
	t := &Table{run: make(map[*kv.Spec]func(*Client, [][]byte))}
	var specs []*kv.Spec
	for _, h := range all {
		specs = append(specs, h.spec)
		t.run[h.spec] = h.run
	}
	t.Table = command.NewTable(machine, specs...)
	return t
}

// TableOf returns the commands of a member with these options.
func TableOf(o *config.Options) *Table {
	if o.Shardmaster() {
		return shardmasterCommands
	}
	return keyValueCommands
}

// subcommand is the second word of a command such as CLIENT ID.
type subcommand struct {
	name         string // lower case
	arity        int    // as in kv.Spec, with both words
	since        string
	summary      string
	syntax, tips string   // as in kv.Spec
	flags        kv.Flags // in addition to the flags of the container
	usage        []string // lines of HELP; none: HELP does not show it
	run          func(c *Client, args [][]byte)
}

// container returns a command with these subcommands and HELP. A subcommand inherits
// the container's properties, except that HELP has its own flags. alone, if not nil,
// runs the first word without a subcommand.
func container(spec *kv.Spec, alone func(*Client, [][]byte), subs ...subcommand) []handler {
	word := strings.ToUpper(spec.Name)
	lines := []string{word + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"}
	for _, s := range subs {
		lines = append(lines, s.usage...)
	}
	lines = append(lines, "HELP", "    Prints this help.")
	subs = append(subs, subcommand{
		name: "help", arity: 2, flags: kv.Loading | kv.Stale, since: "5.0.0", summary: "Shows the subcommands.",
		run: func(c *Client, _ [][]byte) {
			c.array(len(lines))
			for _, l := range lines {
				c.status(l)
			}
		},
	})
	all := spec.Flags
	if alone == nil {
		spec.Flags = 0 // the first word alone does nothing
	}
	hs := []handler{{spec, alone}}
	for _, s := range subs {
		flags := all | s.flags
		if s.name == "help" {
			flags = s.flags | all&kv.InConnection
		}
		spec.Subcommands = append(spec.Subcommands, &kv.Spec{
			Name: s.name, Arity: s.arity, Flags: flags, Group: spec.Group, Since: s.since,
			Complexity: spec.Complexity, Summary: s.summary, Syntax: s.syntax, Tips: s.tips,
		})
		hs = append(hs, handler{spec.Subcommands[len(hs)-1], s.run})
	}
	return hs
}
