package request

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"

	"diskv/internal/redis/acl"
	"diskv/internal/redis/verdict"
	"diskv/kv/internal/command"
)

// Table finds commands by name. It never changes.
type Table struct {
	specs []*command.Spec
	// slots is a hash table with linear probing. It spares a look-up the conversion to lower case.
	// Its length is a power of two, and most slots are nil.
	slots []*command.Spec
}

// NewTable returns a table of specs. If two have the same name, the later one
// counts.
func NewTable(specs ...*command.Spec) *Table {
	byName := make(map[string]*command.Spec, len(specs))
	for _, s := range specs {
		byName[s.Name] = s
	}
	t := new(Table)
	t.specs = slices.SortedFunc(maps.Values(byName), func(a, b *command.Spec) int { return strings.Compare(a.Name, b.Name) })
	t.slots = make([]*command.Spec, 4<<bits.Len(uint(len(t.specs))))
	for _, s := range t.specs {
		i := t.firstSlot([]byte(s.Name))
		for t.slots[i] != nil {
			i = (i + 1) & (len(t.slots) - 1)
		}
		t.slots[i] = s
	}
	return t
}

// firstSlot returns the slot at which the search for a name begins, in upper or lower case.
func (t *Table) firstSlot(name []byte) int {
	hash := uint32(0)
	for _, b := range name {
		hash = hash*33 + uint32(b|('a'-'A'))
	}
	return int(hash*0x9e3779b1>>16) & (len(t.slots) - 1)
}

// spells reports whether a name has the letters of lower, in any case.
func spells(name []byte, lower string) bool {
	if len(name) != len(lower) {
		return false
	}
	for i, b := range name {
		if b >= 'A' && b <= 'Z' {
			b += 'a' - 'A'
		}
		if b != lower[i] {
			return false
		}
	}
	return true
}

// With returns a table with further commands. A server adds its own commands in
// this way: kv.Commands().With(...). If both sides have the same container, the
// result has all subcommands, t's first.
func (t *Table) With(specs ...*command.Spec) *Table {
	all := slices.Clone(t.specs)
	for _, s := range specs {
		if own, ok := t.Lookup([]byte(s.Name)); ok && len(own.Subcommands) > 0 {
			merged := *s
			merged.Subcommands = slices.Clone(own.Subcommands)
			for _, sub := range s.Subcommands {
				if !slices.ContainsFunc(own.Subcommands, func(o *command.Spec) bool { return o.Name == sub.Name }) {
					merged.Subcommands = append(merged.Subcommands, sub)
				}
			}
			s = &merged
		}
		all = append(all, s)
	}
	return NewTable(all...)
}

// Lookup returns the command with the given name, in upper or lower case.
func (t *Table) Lookup(name []byte) (*command.Spec, bool) {
	if len(name) > command.MaxName || len(t.slots) == 0 {
		return nil, false
	}
	for i := t.firstSlot(name); t.slots[i] != nil; i = (i + 1) & (len(t.slots) - 1) {
		if s := t.slots[i]; spells(name, s.Name) {
			return s, true
		}
	}
	return nil, false
}

// Find returns the command or subcommand that the arguments name.
func (t *Table) Find(args [][]byte) (*command.Spec, bool) {
	if len(args) == 0 {
		return nil, false
	}
	s, ok := t.Lookup(args[0])
	if !ok {
		return nil, false
	}
	return command.Of(s, args), true
}

// All returns the commands, by name. The caller must not change the slice.
func (t *Table) All() []*command.Spec { return t.specs }

// Resolved is a command with its entries in a [Table].
type Resolved struct {
	Args  [][]byte
	Named *command.Spec // entry of the first word; nil for an unknown command
	Spec  *command.Spec // the same, or the entry of its subcommand; nil after a refusal
}

// Resolve finds a command and checks the number of its arguments. The refusal is empty,
// or the error in the words of Redis 7.0.
func (t *Table) Resolve(args [][]byte) (r Resolved, refusal string) {
	r.Args = args
	r.Named, r.Spec, refusal = t.resolve(args)
	return r, refusal
}

// resolve returns the entries of a [Resolved].
func (t *Table) resolve(args [][]byte) (named, spec *command.Spec, refusal string) {
	if len(args) == 0 {
		return nil, nil, command.ErrSyntax
	}
	named, ok := t.Lookup(args[0])
	if !ok {
		return nil, nil, unknownCommand(args)
	}
	spec = command.Of(named, args)
	switch {
	case !command.Fits(named, len(args)):
		return named, nil, command.WrongArguments(named.Name)
	case len(spec.Subcommands) > 0 && len(args) > 1:
		return named, nil, fmt.Sprintf("ERR unknown subcommand '%s'. Try %s HELP.", command.Cut(args[1], 128), strings.ToUpper(named.Name))
	case !command.Fits(spec, len(args)):
		return named, nil, command.WrongArguments(named.Name + "|" + spec.Name)
	}
	return named, spec, ""
}

// unknownCommand returns the error of Redis, including the space at the end.
func unknownCommand(args [][]byte) string {
	const most = 128 // shown bytes of the name, and of the arguments
	var b strings.Builder
	fmt.Fprintf(&b, verdict.UnknownCommandFormat, command.Cut(args[0], most))
	start := b.Len()
	for _, arg := range args[1:] {
		shown := b.Len() - start
		if shown >= most {
			break
		}
		fmt.Fprintf(&b, "'%s' ", command.Cut(arg, most-shown))
	}
	return b.String()
}

// Catalog lists the commands for the rules of users.
func (t *Table) Catalog() (known acl.Catalog) {
	for _, s := range t.specs {
		known = append(known, acl.Command{Name: s.Name, Categories: s.Categories()})
		for _, sub := range s.Subcommands {
			known = append(known, acl.Command{Name: s.Name, Sub: sub.Name, Categories: sub.Categories()})
		}
	}
	return known
}
