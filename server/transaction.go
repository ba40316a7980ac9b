package server

import (
	"bytes"
	"fmt"
	"strings"

	"diskv/internal/resp"
	"diskv/kv"
	"diskv/shard"
)

// transactionHandlers implement MULTI and its related commands with two commands of the
// store. WATCH keeps the tokens of DISKV.WATCH, and EXEC sends all queued commands in
// one DISKV.EXEC. So any member can execute them, and the leader may change in between.
var transactionHandlers = []handler{
	{&kv.Spec{Name: "multi", Arity: 1, Flags: kv.NoScript | kv.Loading | kv.Stale | kv.Fast, Group: "transactions", Since: "1.2.0", Complexity: "O(1)",
		Summary: "Begins a transaction: commands are queued from now on."}, multi},
	{&kv.Spec{Name: "exec", Arity: 1, Flags: kv.NoScript | kv.Loading | kv.Stale, Group: "transactions", Since: "1.2.0",
		Complexity: "That of the commands.", Summary: "Executes the commands that were queued, in one go."}, exec},
	{&kv.Spec{Name: "discard", Arity: 1, Flags: kv.NoScript | kv.Loading | kv.Stale | kv.Fast, Group: "transactions", Since: "2.0.0",
		Complexity: "O(N), when N is the number of queued commands.", Summary: "Forgets the commands that were queued."}, discard},
	{&kv.Spec{Name: "watch", Arity: -2, Flags: kv.NoScript | kv.Loading | kv.Stale | kv.Fast, FirstKey: 1, LastKey: -1, Step: 1, KeyUse: "RO access", Group: "transactions",
		Since: "2.2.0", Complexity: "O(N) where N is the number of watched keys.", Summary: "Has the next EXEC depend on keys."}, watch},
	{&kv.Spec{Name: "unwatch", Arity: 1, Flags: kv.NoScript | kv.Loading | kv.Stale | kv.Fast, Group: "transactions", Since: "2.2.0", Complexity: "O(1)",
		Summary: "Forgets what is watched."}, unwatch},
}

const (
	errCrossSlot = "CROSSSLOT Keys in request don't hash to the same slot"
	errAborted   = "EXECABORT Transaction discarded because of previous errors."
)

var errReplyDropped = fmt.Sprintf("ERR executed; its reply was dropped, since those of the transaction have more than %d bytes", maxHeld)

// transaction holds the queued commands and watched keys of a connection. Its memory
// has the same limit as one command.
type transaction struct {
	open   bool            // after MULTI, until EXEC or DISCARD
	failed bool            // a command could not be queued
	queue  []queuedCommand // in order
	count  int             // commands for the store in queue

	watched []kv.Watched

	keyed bool // the transaction has keys, all of them in shard
	shard shard.ID
	bytes int // approximate size of the DISKV.EXEC
}

type queuedCommand struct {
	args [][]byte
	own  *handler // nil: a command for the store
}

// bytesPerArgument is the overhead of an argument.
const bytesPerArgument = 32

// room returns the size limit of a transaction. Any member must accept its DISKV.EXEC
// as one command.
func (c *client) room() int { return c.node.opts.MaxValueBytes + commandOverhead/2 }

func (c *client) noRoom() string {
	return fmt.Sprintf("ERR a transaction can have %d bytes at most: send fewer or smaller commands, or raise --max-value-bytes", c.room())
}

// takes adds the size of more arguments to the transaction. It returns false if they do
// not fit.
func (c *client) takes(args [][]byte) bool {
	n := bytesPerArgument
	for _, a := range args {
		n += len(a) + bytesPerArgument
	}
	if c.tx.bytes+n > c.room() {
		return false
	}
	c.tx.bytes += n
	return true
}

// inShard adds a shard to the transaction. It returns false if the transaction has keys
// in another shard.
func (c *client) inShard(id shard.ID) bool {
	if c.tx.keyed && c.tx.shard != id {
		return false
	}
	c.tx.keyed, c.tx.shard = true, id
	return true
}

// immediate lists the commands that MULTI does not queue.
var immediate = map[string]bool{"multi": true, "exec": true, "discard": true, "watch": true, "quit": true, "reset": true}

// queue queues a command after MULTI. If it answers with an error instead, EXEC will
// execute nothing. It returns false for a command that MULTI does not queue.
func (c *client) queue(args [][]byte) bool {
	h, own := c.node.service.handlers().of(args)
	if own && immediate[h.spec.Name] {
		return false
	}
	q := queuedCommand{args: args, own: h}
	refusal := ""
	switch {
	case !own:
		refusal = c.admit(args)
	case h.spec.Flags&kv.NoMulti != 0:
		refusal = fmt.Sprintf("ERR %s is not allowed in transactions", strings.ToUpper(h.spec.Name))
	default:
		if refusal = h.wrong(args); refusal == "" {
			refusal = h.wrongSubcommand(args)
		}
	}
	switch {
	case refusal != "":
	case len(c.tx.queue) == kv.MaxTransaction:
		refusal = fmt.Sprintf("ERR a transaction can have %d commands at most", kv.MaxTransaction)
	case !c.takes(args):
		refusal = c.noRoom()
	}
	if refusal != "" {
		c.tx.failed = true
		c.fail(refusal)
		return true
	}
	if !own {
		c.tx.count++
	}
	c.tx.queue = append(c.tx.queue, q)
	c.state.queued++
	c.show()
	c.out = resp.AppendSimple(c.out, "QUEUED")
	return true
}

// wrongSubcommand returns the error for a wrong subcommand, or an empty string. Redis
// also checks it before it queues a command.
func (h *handler) wrongSubcommand(args [][]byte) string {
	if len(h.spec.Subcommands) == 0 || len(args) < 2 {
		return ""
	}
	for _, s := range h.spec.Subcommands {
		if strings.EqualFold(s.Name, string(args[1])) {
			if !fits(s.Arity, len(args)) {
				return wrongArguments(h.spec.Name + "|" + s.Name)
			}
			return ""
		}
	}
	return unknownSubcommand(h.spec.Name, args[1])
}

// refuseNow refuses one of the server's own commands that is not queued. An open
// transaction then executes nothing.
func (c *client) refuseNow(spec *kv.Spec, refusal string) {
	if spec.Name == "exec" {
		c.forget()
		refusal = "EXECABORT Transaction discarded because of: " + strings.TrimPrefix(refusal, "ERR ")
	}
	c.tx.failed = c.tx.open
	c.fail(refusal)
}

// admit checks a command for the store before it is queued, and returns the error if
// there is one.
func (c *client) admit(args [][]byte) (refusal string) {
	p, reply := c.node.service.prepare(c.node, args)
	if reply != nil {
		return strings.TrimSuffix(strings.TrimPrefix(string(reply), "-"), "\r\n")
	}
	if !p.spec.InTransactions() {
		return fmt.Sprintf("ERR %s is not allowed in transactions", strings.ToUpper(p.spec.Name))
	}
	switch d := c.node.locate(p.shard, p.keyed); {
	case c.forwards() && (d.addr != "" || d.soon):
	case d.refusal != "":
		return d.refusal
	case d.addr != "":
		return moved(p.shard, d.addr)
	}
	if p.growing && p.write && c.node.lowDisk.Load() {
		return c.node.tooFull()
	}
	if p.keyed && !c.inShard(p.shard) {
		return errCrossSlot
	}
	return ""
}

// forget ends the transaction and removes all watched keys.
func (c *client) forget() { c.tx, c.state.queued = transaction{}, 0 }

func multi(c *client, _ [][]byte) {
	if c.tx.open {
		c.fail("ERR MULTI calls can not be nested")
		return
	}
	c.tx.open = true
	c.state.queued = 1
	c.ok()
}

func discard(c *client, _ [][]byte) {
	if !c.tx.open {
		c.fail("ERR DISCARD without MULTI")
		return
	}
	c.forget()
	c.ok()
}

// watch implements WATCH key [key ...]. It requests the token at once, because every
// later change counts. A key that is already watched keeps its older token.
func watch(c *client, args [][]byte) {
	if c.tx.open {
		c.fail("ERR WATCH inside MULTI is not allowed")
		return
	}
	var keys [][]byte
	for _, key := range args[1:] {
		if id := shard.Of(key); c.tx.keyed && id != c.tx.shard {
			c.fail(errCrossSlot)
			return
		}
		if !c.watches(key) {
			keys = append(keys, key)
		}
	}
	if len(c.tx.watched)+len(keys) > kv.MaxWatched {
		c.fail(fmt.Sprintf("ERR a transaction can watch %d keys at most", kv.MaxWatched))
		return
	}
	if len(keys) == 0 {
		c.ok()
		return
	}
	v := c.ask(append([][]byte{[]byte("DISKV.WATCH")}, keys...))
	if v.Kind != resp.KindBulk {
		c.reply(resp.AppendValue(nil, v))
		return
	}
	if !c.takes(keys) || !c.takes(make([][]byte, 2*len(keys))) {
		c.fail(c.noRoom())
		return
	}
	c.inShard(shard.Of(keys[0]))
	for _, key := range keys {
		c.tx.watched = append(c.tx.watched, kv.Watched{Token: v.Str, Key: key})
	}
	c.ok()
}

// watching reports whether a read belongs to a transaction, or to the reads before one.
// A lagging member must not answer such a read. Its value could be older than the token
// of WATCH from another member, and EXEC would not notice.
func (c *client) watching(p *prepared) bool {
	return len(c.tx.watched) > 0 || p.spec.Group == "transactions"
}

func (c *client) watches(key []byte) bool {
	for i := range c.tx.watched {
		if bytes.Equal(c.tx.watched[i].Key, key) {
			return true
		}
	}
	return false
}

// unwatch implements UNWATCH. Inside a transaction it has no effect.
func unwatch(c *client, _ [][]byte) {
	if !c.tx.open {
		c.forget()
	}
	c.ok()
}

func exec(c *client, _ [][]byte) {
	tx := c.tx
	if !tx.open {
		c.fail("ERR EXEC without MULTI") // watched keys stay watched
		return
	}
	c.forget()
	switch {
	case tx.failed:
		c.fail(errAborted)
	case tx.count == 0 && len(tx.watched) == 0:
		c.assemble(&tx, nil)
	case tx.count == len(tx.queue):
		c.executeAll(&tx)
	default:
		v := c.ask(tx.args())
		if v.Kind != resp.KindArray || len(v.Elems) != tx.count {
			c.nothing(v)
			return
		}
		c.assemble(&tx, v.Elems)
	}
}

// executeAll executes a transaction that has only commands for the store.
func (c *client) executeAll(tx *transaction) {
	if len(tx.watched) == 0 {
		c.execute(tx.args()) // without watched keys the reply cannot be null
		return
	}
	start := len(c.out)
	c.executeNow(tx.args())
	if nothing := resp.AppendRESP2(nil, resp.AppendNull(nil)); bytes.Equal(c.out[start:], nothing) {
		c.out = resp.AppendNullArray(c.out[:start])
	}
}

// nothing answers EXEC after an abort or an unknown outcome.
func (c *client) nothing(v resp.Value) {
	if v.Kind == resp.KindNull && !c.state.resp3 {
		c.out = resp.AppendNullArray(c.out)
		return
	}
	c.reply(resp.AppendValue(nil, v))
}

// assemble answers EXEC. It puts the replies of the store and of the server's own
// commands in order.
func (c *client) assemble(tx *transaction, replies []resp.Value) {
	c.hold() // nobody else may send in the middle of the reply
	c.out = resp.AppendArray(c.out, len(tx.queue))
	c.executing = true
	defer func() { c.executing = false }()
	begin, tracking := len(c.out), c.state.tracking
	for _, q := range tx.queue {
		if q.own == nil {
			c.reply(resp.AppendValue(nil, replies[0]))
			replies = replies[1:]
			continue
		}
		start := len(c.out)
		q.own.answer(c, q.args)
		c.finishRun()
		if len(c.out) == start {
			c.reply(resp.AppendNull(nil)) // CLIENT REPLY sends no reply
		}
		if len(c.out)-begin > maxHeld {
			c.out = c.out[:start]
			c.fail(errReplyDropped)
		}
	}
	if c.state.tracking == tracking {
		return
	}
	for _, q := range tx.queue { // the store executed these commands before the tracking mode changed
		if q.own == nil {
			keys, _ := keysRead(q.args)
			c.untracked(keys)
		}
	}
}

// args returns the DISKV.EXEC command for the transaction.
func (tx *transaction) args() [][]byte {
	var key []byte
	if len(tx.watched) > 0 {
		key = tx.watched[0].Key
	}
	commands := make([][][]byte, 0, tx.count)
	for _, q := range tx.queue {
		if q.own != nil {
			continue
		}
		commands = append(commands, q.args)
		if len(key) > 0 {
			continue
		}
		if spec, ok := kv.Lookup(q.args[0]); ok {
			if keys := spec.Keys(q.args); len(keys) > 0 {
				key = keys[0]
			}
		}
	}
	return kv.TransactionArgs(key, tx.watched, commands)
}

// executeNow executes a command outside a batch. It sends nothing, and leaves the reply
// at the end of c.out.
func (c *client) executeNow(args [][]byte) {
	c.asking = true
	c.execute(args)
	c.finishRun()
	c.asking = false
}

// ask executes a command and returns its reply without sending it to the client.
func (c *client) ask(args [][]byte) resp.Value {
	start := len(c.out)
	c.executeNow(args)
	v, err := resp.NewReplyReader(bytes.NewReader(bytes.Clone(c.out[start:])), resp.ReplyOptions{}).ReadReply()
	c.out = c.out[:start]
	if err != nil {
		return resp.Value{Kind: resp.KindError, Str: []byte("UNKNOWNRESULT the command may have been executed, but its reply cannot be passed on: " + err.Error())}
	}
	return v
}
