package kv

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"

	"diskv/internal/resp"
	"diskv/internal/script"
	"diskv/shard"
)

// Limits of scripts. They belong to the log format.
const (
	// scriptReserve is the divisor of the memory limit that gives a reserve above it.
	// Scripts may fill the reserve where Redis ignores the limit.
	scriptReserve    = 8
	minScriptReserve = 4 << 20 // bytes
	// replySlack is the number of bytes by which a reply may exceed the largest value.
	replySlack = 64 << 10
)

// scripting holds the means of this process to run scripts. It is no part of the state.
type scripting struct {
	commands *Table // scriptCommands; naming it in a command would be an initialization cycle
	started  *script.Engine
	messages []ScriptMessage
	denials  []ScriptDenial
	trace    func(db uint8, args [][]byte)
	logged   bool // see TracesLogged
}

// TraceScripts shows each command of a script to trace, before its execution; nil ends
// that. The arguments are valid only during the call.
func (s *Store) TraceScripts(trace func(db uint8, args [][]byte)) { s.scripting.trace = trace }

// TracesLogged reports, during a call of the trace, whether the script comes from the log.
// Every member then runs it.
func (s *Store) TracesLogged() bool { return s.scripting.logged }

func (s *scripting) engine() *script.Engine {
	if s.started == nil {
		s.started = script.NewEngine()
	}
	return s.started
}

// ScriptMessage is a message of redis.log.
type ScriptMessage struct {
	Level int // from 0 (debug) to 3 (warning)
	Text  string
}

// maxMessages is the number of messages that a store keeps.
const maxMessages = 16

// TakeMessages returns the first messages of scripts since the last call.
func (s *Store) TakeMessages() (messages []ScriptMessage) {
	messages, s.scripting.messages = s.scripting.messages, nil
	return messages
}

// runProgram runs a script or function with the keys and arguments of the call.
func (c *call) runProgram(flags script.Flags, run func(*script.Engine, script.Run) ([]byte, error)) {
	_, last, _ := c.spec.keyRange(c.args)
	keys, args := c.args[3:last+1], c.args[last+1:]
	h := &scriptHost{
		outer: c, inner: *c, flags: flags, keyed: len(keys) > 0, shard: c.shard,
		full: c.s.full(0), overfull: c.s.overfull(),
	}
	h.inner.inScript = true
	switch writes := flags&(script.Undeclared|script.NoWrites) == 0; {
	case flags&script.NoCluster != 0 && c.s.group != 0:
		c.fail("ERR Can not run script on cluster, 'no-cluster' flag is set.")
	case writes && !c.spec.IsWrite():
		c.fail("ERR Can not execute a script with write flag using *_ro command.")
	case writes && c.fewReplicas:
		c.fail(errNoReplicas)
	case writes && h.full && flags&script.AllowOOM == 0:
		c.fail(OutOfMemory)
	default:
		out, err := run(c.s.scripting.engine(), script.Run{Host: h, Keys: keys, Args: args, Seed: c.chance().Int32(), Budget: &c.budget.left})
		h.inner.use(c.db)
		if size := len(out) - len(c.out); err == nil && size > c.maxValue+replySlack {
			err = fmt.Errorf("the reply of the script has %d bytes, more than max-value-bytes", size)
		}
		if err != nil {
			c.budget.abandon(cmp.Or(c.budget.refusal, "ERR not executed: "+err.Error()+"; nothing has changed"))
			return
		}
		if !failedAt(out, len(c.out)) {
			h.countCaught()
		}
		c.out = out
	}
}

// chance returns a new source of random numbers. For a logged command it follows from
// the log alone.
func (c *call) chance() *rand.Rand {
	draws := &c.s.drawn
	if c.logged {
		draws = &c.s.drawnInBatch
	}
	*draws++
	return rand.New(rand.NewPCG(uint64(c.now)^c.s.slot<<32, *draws))
}

// scriptHost executes the commands of one script. They share its time, its budget and
// its journal.
type scriptHost struct {
	outer *call
	inner call // has its own selected database
	flags script.Flags

	// The memory at the start decides, so that a script does not stop halfway.
	full, overfull bool
	read, wrote    bool

	keyed bool // the script has declared or used a key, of shard
	shard shard.ID

	lastError []byte // see noteError
}

// Execute implements [script.Host].
func (h *scriptHost) Execute(dst []byte, args [][]byte, resp3 bool) []byte {
	work := workCommand
	for _, arg := range args {
		work += workArg + workHash*min(len(arg), MaxKey) // it may be a key to hash
	}
	if !h.outer.spend(work) {
		return dst
	}
	a, refusal := h.admit(args)
	if refusal != "" {
		out := resp.AppendError(dst, refusal)
		h.countRejected(args)
		h.noteError(out, len(dst))
		return out
	}
	if trace := h.outer.s.scripting.trace; trace != nil {
		h.outer.s.scripting.logged = h.outer.logged
		trace(h.inner.db.number, args)
	}
	h.wrote = h.wrote || a.write
	if o := h.outer.s.observer; o != nil && a.spec.Flags&ReadOnly != 0 {
		h.reportRead(o, a.spec.Keys(args))
	}
	h.inner.args, h.inner.out, h.inner.shard, h.inner.crossed = args, dst, a.shard, a.crossed
	h.inner.run(a.spec)
	h.inner.countInner(a.spec, len(dst))
	h.noteError(h.inner.out, len(dst))
	h.outer.open = h.inner.open
	if shape := a.spec.shape(args) & (resp.FlatPairs | resp.NestedPairs); shape != 0 && !resp3 && h.outer.spend(2*workReply*len(h.inner.out)) {
		h.inner.out, _ = resp.Reshape(h.inner.out[:len(dst)], slices.Clone(h.inner.out[len(dst):]), shape)
	}
	return h.inner.out
}

// reportRead reports the keys of a read. As in Redis, the first read also counts for all
// declared keys.
func (h *scriptHost) reportRead(o Observer, keys [][]byte) {
	if !h.read {
		h.read, keys = true, append(keys, h.outer.spec.Keys(h.outer.args)...)
	}
	for _, key := range keys {
		o.Read(key)
	}
}

// admit checks a command of the script.
func (h *scriptHost) admit(args [][]byte) (a admission, refusal string) {
	s := h.outer.s
	spec, ok := s.scripting.commands.Find(args)
	switch {
	case !ok || !h.knows(spec):
		return a, "ERR Unknown Redis command called from script"
	case !spec.fits(len(args)):
		return a, "ERR Wrong number of args calling Redis command from script"
	case spec.run == nil || spec.Flags&(NoScript|NoMulti) != 0:
		return a, "ERR This Redis command is not allowed from script"
	}
	if refusal = h.permit(spec, args); refusal != "" {
		return a, refusal
	}
	switch a, refusal = spec.admit(args); {
	case refusal != "":
	case a.write && (h.flags&script.NoWrites != 0 || !h.outer.spec.IsWrite()):
		refusal = "ERR Write commands are not allowed from read-only scripts."
	case h.outer.fewReplicas && spec.needsReplicas():
		refusal = errNoReplicas
	case a.grows && (h.overfull || h.full && !h.wrote && h.flags&script.AllowOOM == 0):
		refusal = OutOfMemory
	case spec.hasBlockOption(args):
		refusal = fmt.Sprintf("ERR %s command is not allowed with BLOCK option from scripts", args[0])
	case !a.keyed || s.group == 0:
	case a.crossed:
		refusal = errCrossSlot
	case !s.states[a.shard].Serves():
		refusal = "ERR Script attempted to access a non local key in a cluster node"
	case h.keyed && a.shard != h.shard && h.flags&(script.Undeclared|script.AllowCrossSlotKeys) == 0:
		refusal = "ERR Script attempted to access keys that do not hash to the same slot"
	default:
		h.keyed, h.shard = true, a.shard
	}
	return a, refusal
}

// knows hides commands above the feature level of the slot. Other members may lack them.
func (h *scriptHost) knows(spec *Spec) bool { return h.outer.s.has(spec.Level()) }

// Log implements [script.Host].
func (h *scriptHost) Log(level int, text string) {
	if s := &h.outer.s.scripting; len(s.messages) < maxMessages {
		s.messages = append(s.messages, ScriptMessage{level, text})
	}
}

// scriptCommands are the commands that scripts can name. Outside scripts the server
// answers the additional ones itself.
var scriptCommands = commands.With(
	&Spec{Name: "debug", Arity: -2, Subcommands: []*Spec{{Name: "protocol", Arity: 3, Flags: Admin, run: debugProtocol}}},
	&Spec{Name: "echo", Arity: 2, Flags: Fast | InConnection, run: ping},
	&Spec{Name: "ping", Arity: -1, Flags: Fast | InConnection, run: ping},
	&Spec{Name: "time", Arity: 1, Flags: Fast, run: logDate},
)

// ping implements PING [message] and ECHO message.
func ping(c *call) {
	switch len(c.args) {
	case 1:
		c.out = resp.AppendSimple(c.out, "PONG")
	case 2:
		c.bytes(c.args[1])
	default:
		c.fail(wrongArguments(c.spec.Name))
	}
}

// logDate implements TIME with the time of the command, in whole ms.
func logDate(c *call) {
	date := c.s.dateOf(c.now)
	c.out = resp.AppendArray(c.out, 2)
	c.texts(strconv.FormatInt(date/1000, 10), strconv.FormatInt(date%1000*1000, 10))
}
