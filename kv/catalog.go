package kv

import (
	"diskv/internal/relay"
	"diskv/internal/resp"
	"diskv/kv/internal/command"
)

// ProxyCatalog returns the description of the commands that diskvd proxy needs. It is not meant for embedding.
func ProxyCatalog() relay.Catalog { return catalog{} }

type catalog struct{}

// Traits implements [relay.Catalog]. A command with wrong arguments keeps the traits of its name, because a member of a later
// release may accept it.
func (catalog) Traits(args [][]byte) (t relay.Traits) {
	r, refusal := commands.Resolve(args)
	switch s := r.Spec; {
	case r.Named == nil:
	case refusal != "" && len(r.Named.Subcommands) > 0:
	case refusal != "":
		t.Write = r.Named.IsWrite()
		t.Query = !t.Write
	case r.Named.Name == "ft.cursor": // a repetition would skip a page
	case !command.Runs(s), s.Name == revokeName:
	case s.Flags&Blocking != 0:
		return blockingTraits(r)
	case s.IsWrite():
		t.Write = true
	default:
		t.Read = ridingCommands[s] && s.Flags&command.QueryOnly == 0 && len(args) <= maxRiderArgs && visitKeys(s, args, func([]byte) {})
		t.Query = !t.Read
	}
	return t
}

func blockingTraits(r Resolved) relay.Traits {
	t := relay.Traits{Write: r.Spec.IsWrite(), Query: !r.Spec.IsWrite()}
	if p, refusal := r.Prepare(0, new(Scratch)); refusal == nil && p.Blocks() {
		t.Blocks, t.Timeout = true, p.Wait().Timeout
	}
	return t
}

// RESP2 implements [relay.Catalog].
func (catalog) RESP2(args [][]byte, reply []byte) []byte {
	if r, refusal := commands.Resolve(args); refusal == "" {
		p, _ := r.PrepareQueued(0)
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
