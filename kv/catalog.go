package kv

import (
	"slices"
	"strings"

	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/scripting"
)

// ProxyCatalog returns the description of the commands that diskvd proxy needs. It is not meant for embedding.
func ProxyCatalog() relay.Catalog { return catalog{} }

type catalog struct{}

// Traits implements [relay.Catalog]. A command with wrong arguments keeps the traits of its name, because a member of a later
// release may accept it.
func (catalog) Traits(args [][]byte) (t relay.Traits) {
	if _, ofStore := commands.Lookup(args[0]); !ofStore { // Resolve would compose an error for each MULTI and EXEC
		return relay.Traits{Unknown: !ofMember(args[0])}
	}
	r, refusal := commands.Resolve(args)
	switch s := r.Spec; {
	case refusal != "" && len(r.Named.Subcommands) > 0:
	case refusal != "":
		t.Write = r.Named.IsWrite()
		t.Query = !t.Write
		t.Refundable = command.RefundOf(r.Named) != nil
	case r.Named.Name == "ft.cursor": // a repetition would skip a page
	case !command.Runs(s), s.Name == revokeName:
	case s.Flags&Blocking != 0:
		return blockingTraits(r, args)
	case s.IsWrite():
		t.Write, t.Script = true, s.RunsScript()
		t.Refundable = command.RefundOf(s) != nil
	default:
		return readTraits(s, args)
	}
	return t
}

func readTraits(s *Spec, args [][]byte) relay.Traits {
	mayBeLogged := ridingCommands[s] && s.Flags&command.QueryOnly == 0 && len(args) <= maxRiderArgs && visitKeys(s, args, func([]byte) {})
	return relay.Traits{Read: mayBeLogged, Query: !mayBeLogged}
}

// Footprint implements [relay.Catalog].
func (catalog) Footprint(args [][]byte, visit func(key []byte)) (named bool) {
	r, refusal := commands.Resolve(args)
	return refusal == "" && visitKeys(r.Spec, args, visit)
}

// moreServerCommands are the commands that a member answers itself, besides [scripting.ServerCommands] and those of diskv.
var moreServerCommands = []string{"asking", "debug", "echo", "lolwut", "memory", "pfselftest", "ping", "readonly", "readwrite", "sentinel", "time", "wait", "waitaof"}

func ofMember(word []byte) bool {
	name := scripting.LowerName(word)
	return strings.HasPrefix(name, "diskv.") || slices.Contains(scripting.ServerCommands, name) || slices.Contains(moreServerCommands, name)
}

func blockingTraits(r Resolved, args [][]byte) relay.Traits {
	t := relay.Traits{Write: r.Spec.IsWrite(), Query: !r.Spec.IsWrite()}
	switch p, refusal := PrepareResolved(r, 0, new(Scratch)); {
	case refusal != nil:
	case p.Blocks():
		wait := p.Wait()
		t.Blocks = true
		t.Timeout = wait.Timeout
		t.Refundable = wait.Refundable()
	case !t.Write: // XREAD without BLOCK
		return readTraits(r.Spec, args)
	}
	return t
}

// RESP2 implements [relay.Catalog].
func (catalog) RESP2(args [][]byte, reply []byte) []byte {
	if r, refusal := commands.Resolve(args); refusal == "" {
		p, _ := PrepareResolved(r, 0, nil)
		reply = p.Reshape(reply)
	}
	return resp.AppendRESP2(nil, reply)
}

// TransactionRESP2 implements [relay.Catalog].
func (c catalog) TransactionRESP2(commands [][][]byte, reply []byte) []byte {
	if resp.Kind(reply[0]) == resp.KindNull {
		return resp.AppendNullArray(nil)
	}
	return c.RESP2(TransactionArgs(nil, nil, commands), reply)
}
