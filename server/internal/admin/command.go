package admin

import (
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv"
)

// commandCommands implement COMMAND.
var commandCommands = container(&kv.Spec{Name: "command", Arity: -1, Flags: kv.InConnection | kv.Loading | kv.Stale, Group: "server", Since: "2.8.13",
	Complexity: "O(N) where N is the number of commands",
	Tips:       "nondeterministic_output_order", Summary: "Describes the commands."},
	(*Service).commandAll,
	Subcommand{Name: "count", Arity: 2, Since: "2.8.13", Summary: "Counts the commands.", Run: (*Service).commandCount, Usage: []string{
		"(no subcommand)", "    Return details about all Redis commands.",
		"COUNT", "    Return the total number of commands in this Redis server."}},
	Subcommand{Name: "list", Arity: -2, Since: "7.0.0",
		Syntax: "[FILTERBY:(MODULE:module-name|ACLCAT:category|PATTERN:/pattern)]", Tips: "nondeterministic_output_order",
		Summary: "Names the commands.", Run: (*Service).commandList, Usage: []string{
			"LIST", "    Return a list of all commands in this Redis server."}},
	Subcommand{Name: "info", Arity: -2, Since: "2.8.13",
		Syntax: "[command-name...]", Tips: "nondeterministic_output_order", Summary: "Describes commands for programs.", Run: (*Service).commandInfo, Usage: []string{
			"INFO [<command-name> ...]", "    Return details about multiple Redis commands.",
			"    If no command names are given, documentation details for all", "    commands are returned."}},
	Subcommand{Name: "docs", Arity: -2, Since: "7.0.0",
		Syntax: "[command-name...]", Tips: "nondeterministic_output_order", Summary: "Describes commands for people.", Run: (*Service).commandDocs, Usage: []string{
			"DOCS [<command-name> ...]", "    Return documentation details about multiple Redis commands.",
			"    If no command names are given, documentation details for all", "    commands are returned."}},
	Subcommand{Name: "getkeys", Arity: -3, Since: "2.8.13",
		Syntax: "command [arg...]", Summary: "Finds the keys of a command.", Run: (*Service).commandGetKeys, Usage: []string{
			"GETKEYS <full-command>", "    Return the keys from a full Redis command."}},
	Subcommand{Name: "getkeysandflags", Arity: -3, Since: "7.0.0",
		Syntax: "command [arg...]", Summary: "Finds the keys of a command and what it does to them.", Run: (*Service).commandGetKeysAndFlags, Usage: []string{
			"GETKEYSANDFLAGS <full-command>", "    Return the keys and the access flags from a full Redis command."}},
)

func (s *Service) commandAll(c Conn, _ [][]byte) { c.Reply(appendInfos(nil, c.Commands().All())) }

func (s *Service) commandCount(c Conn, _ [][]byte) {
	replyInt(c, int64(len(c.Commands().All())))
}

// commandList implements COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN
// pattern].
func (s *Service) commandList(c Conn, args [][]byte) {
	wanted := func(*kv.Spec, string) bool { return true }
	switch {
	case len(args) == 2:
	case len(args) != 5 || !strings.EqualFold(string(args[2]), "FILTERBY"):
		c.Fail(errSyntax)
		return
	case strings.EqualFold(string(args[3]), "MODULE"):
		wanted = func(spec *kv.Spec, _ string) bool { return ofModule(spec, string(args[4])) }
	case strings.EqualFold(string(args[3]), "ACLCAT"):
		category := "@" + strings.ToLower(string(args[4]))
		wanted = func(spec *kv.Spec, _ string) bool { return slices.Contains(spec.Categories(), category) }
	case strings.EqualFold(string(args[3]), "PATTERN"):
		pattern := []byte(strings.ToLower(string(args[4])))
		wanted = func(_ *kv.Spec, name string) bool { return kv.Match(pattern, []byte(name)) }
	default:
		c.Fail(errSyntax)
		return
	}
	var names []string
	for _, spec := range c.Commands().All() {
		if wanted(spec, spec.Name) {
			names = append(names, spec.Name)
		}
		for _, sub := range spec.Subcommands {
			if full := spec.Name + "|" + sub.Name; wanted(sub, full) {
				names = append(names, full)
			}
		}
	}
	c.Reply(resp.AppendStrings(resp.AppendArray(nil, len(names)), names...))
}

// lookup finds a command or a subcommand by a name such as "get" or "client|id". It
// returns nil for an unknown name.
func lookup(t *kv.Table, name []byte) *kv.Spec {
	word, sub, isSub := strings.Cut(strings.ToLower(string(name[:min(len(name), 64)])), "|")
	spec, ok := t.Lookup([]byte(word))
	switch {
	case !ok:
		return nil
	case !isSub:
		return spec
	}
	for _, candidate := range spec.Subcommands {
		if candidate.Name == sub {
			named := *candidate
			named.Name = word + "|" + sub
			return &named
		}
	}
	return nil
}

func (s *Service) commandInfo(c Conn, args [][]byte) {
	specs := c.Commands().All()
	if len(args) > 2 {
		specs = specs[:0:0]
		for _, name := range args[2:] {
			specs = append(specs, lookup(c.Commands(), name)) // nil for an unknown name
		}
	}
	c.Reply(appendInfos(nil, specs))
}

func (s *Service) commandDocs(c Conn, args [][]byte) {
	specs := c.Commands().All()
	if len(args) > 2 {
		specs = specs[:0:0]
		for _, name := range args[2:] {
			if spec := lookup(c.Commands(), name); spec != nil {
				specs = append(specs, spec)
			}
		}
	}
	out := resp.AppendMap(nil, len(specs))
	for _, spec := range specs {
		out = spec.AppendDocs(out)
	}
	c.Reply(out)
}

func appendInfos(dst []byte, specs []*kv.Spec) []byte {
	dst = resp.AppendArray(dst, len(specs))
	for _, spec := range specs {
		if spec == nil {
			dst = resp.AppendNullArray(dst)
		} else {
			dst = spec.AppendInfo(dst)
		}
	}
	return dst
}

// keysOf returns the keys of the command that begins at the third argument, or answers
// with an error.
func keysOf(c Conn, args [][]byte) (*kv.Spec, [][]byte) {
	cmd := args[2:]
	r, refusal := c.Commands().Resolve(cmd)
	switch spec, known := c.Commands().Find(cmd); {
	case !known || len(spec.Subcommands) > 0 && len(cmd) > 1:
		c.Fail("ERR Invalid command specified")
		return nil, nil
	case spec.FirstKey == 0 && spec.KeyUse == "" || spec.KeyUse == "not_key":
		c.Fail("ERR The command has no key arguments")
		return nil, nil
	case refusal != "":
		c.Fail("ERR Invalid number of arguments specified for command")
		return nil, nil
	}
	keys := r.Spec.Keys(cmd)
	if len(keys) == 0 && !r.Spec.RunsScript() && r.Spec.Group != "transactions" {
		c.Fail("ERR Invalid arguments specified for command")
		return nil, nil
	}
	return r.Spec, keys
}

func (s *Service) commandGetKeys(c Conn, args [][]byte) {
	spec, keys := keysOf(c, args)
	if spec != nil {
		c.Reply(resp.AppendCommand(nil, keys...))
	}
}

func (s *Service) commandGetKeysAndFlags(c Conn, args [][]byte) {
	spec, keys := keysOf(c, args)
	if spec == nil {
		return
	}
	out := resp.AppendArray(nil, len(keys))
	for i, key := range keys {
		words := spec.KeyFlags(args[2:], i)
		out = resp.AppendArray(out, 2)
		out = resp.AppendBulk(out, key)
		out = resp.AppendSet(out, len(words))
		for _, word := range words {
			out = resp.AppendSimple(out, word)
		}
	}
	c.Reply(out)
}
