package command

import (
	"diskv/internal/redis/acl"
	"diskv/kv"
)

// Table holds all commands of a port: those with a handler, and those of the state machine.
// Both can have subcommands of the same command.
type Table struct {
	*kv.Table
	Catalog  acl.Catalog
	handlers map[*kv.Spec]string
}

// NewTable adds the commands with a handler to those of a state machine. A container precedes its subcommands.
func NewTable(machine *kv.Table, handled ...*kv.Spec) *Table {
	t := &Table{handlers: make(map[*kv.Spec]string)}
	var specs []*kv.Spec
	containers := make(map[*kv.Spec]string)
	for _, spec := range handled {
		prefix, isSub := containers[spec]
		if !isSub {
			specs = append(specs, spec)
		}
		for _, sub := range spec.Subcommands {
			containers[sub] = spec.Name + "|"
		}
		t.handlers[spec] = prefix + spec.Name
	}
	t.Table = machine.With(specs...)
	t.Catalog = t.Table.Catalog()
	return t
}

// Handler returns the full name of a command with a handler, or an empty string.
func (t *Table) Handler(spec *kv.Spec) string { return t.handlers[spec] }
