package admin

import (
	"fmt"
	"slices"
	"strings"

	"diskv/internal/data/datatype"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/node"
)

// moduleCommands implement MODULE. Libraries call MODULE LIST to find out which commands exist.
var moduleCommands = container(&kv.Spec{Name: "module", Arity: -2, Flags: kv.Admin | kv.NoScript, Group: "server", Since: "4.0.0",
	Complexity: "O(1)", Summary: "Describes the modules of Redis that diskv has built in."}, nil,
	Subcommand{Name: "list", Arity: 2, Since: "4.0.0",
		Tips: "nondeterministic_output_order", Summary: "Names the built-in modules.", Run: (*Service).moduleList, Usage: []string{
			"LIST", "    Return the built-in modules."}},
	Subcommand{Name: "load", Arity: -3, Since: "4.0.0",
		Syntax: "path [arg...]", Summary: "Is refused.", Run: (*Service).moduleLoad},
	Subcommand{Name: "loadex", Arity: -3, Since: "7.0.0",
		Syntax: "path [CONFIG:(name value)+] [ARGS:args...]", Summary: "Is refused.", Run: (*Service).moduleLoad},
	Subcommand{Name: "unload", Arity: 3, Since: "4.0.0",
		Syntax: "name", Summary: "Is refused.", Run: (*Service).moduleUnload},
)

// modules returns the modules whose commands the member executes.
func (s *Service) modules() []datatype.Module {
	if s.opts.Shardmaster() {
		return nil
	}
	return datatype.Modules
}

// AppendModules appends the list of MODULE LIST and HELLO.
func (s *Service) AppendModules(dst []byte) []byte {
	all := s.modules()
	dst = resp.AppendArray(dst, len(all))
	for _, m := range all {
		dst = resp.AppendInt(resp.AppendStrings(resp.AppendMap(dst, 4), "name", m.Name, "ver"), int64(m.Version))
		dst = resp.AppendArray(resp.AppendStrings(dst, "path", "built-in", "args"), 0)
	}
	return dst
}

func (s *Service) infoModules(w *strings.Builder, _ node.Status) {
	for _, m := range s.modules() {
		field(w, "module", fmt.Sprintf("name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]", m.Name, m.Version))
	}
}

// ofModule reports whether a command belongs to the module with a name.
func ofModule(spec *kv.Spec, name string) bool {
	return slices.ContainsFunc(datatype.Modules, func(m datatype.Module) bool { return m.Name == name && m.Group == spec.Group })
}

func (s *Service) moduleList(c Conn, _ [][]byte) { c.Reply(s.AppendModules(nil)) }

func (*Service) moduleLoad(c Conn, _ [][]byte) {
	c.Fail("ERR diskv cannot load modules, because every member must compute the same results: use FUNCTION LOAD for your own commands")
}

func (s *Service) moduleUnload(c Conn, args [][]byte) {
	if slices.ContainsFunc(s.modules(), func(m datatype.Module) bool { return m.Name == string(args[2]) }) {
		c.Fail("ERR Error unloading module: it is a part of diskv; an ACL rule can forbid its commands")
		return
	}
	c.Fail("ERR Error unloading module: no such module with that name")
}
