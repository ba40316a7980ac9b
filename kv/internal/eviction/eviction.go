// Package eviction chooses and evicts the keys of a cache.
//
// A cache at maxmemory must drop keys, and every member the same ones. But the best victims depend on reads,
// which are no part of the state. So only the leader chooses them, and it logs their names when the data
// reaches into a headroom below the limit. Writes above the limit wait at the leader meanwhile, so the state
// refuses them only at a hard limit, which protects the process.
package eviction

import (
	"strconv"

	"diskv/kv/internal/command"
	"diskv/kv/internal/generic"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/search"
	"diskv/kv/internal/work"
	"diskv/shard"
)

// freshSlots is the age up to which a new key counts as read. The read of its writer may be waiting for this eviction.
const freshSlots = 3

// Evictor is the knowledge of one member about the use of keys, besides the access fields of the items.
type Evictor struct {
	chooser chooser
	samples samples
}

// choose returns the least valuable keys of about a number of bytes, and their size. now is in ms.
func (e *Evictor) choose(space *keyspace.Space, settings *command.Settings, excess, now int64) ([]victim, int64) {
	policy := settings.Policy
	asRead := func(it keyspace.Item, accesses int64) int64 {
		if it.Changed()+freshSlots > space.Slot {
			return max(accesses, keyspace.NewFrequency+1)
		}
		return accesses
	}
	return e.chooser.choose(space, policy, excess, func(it keyspace.Item) int64 {
		switch {
		case policy == command.VolatileTTL:
			return it.Expiry()
		case policy.LRM():
			return int64(it.Changed())
		case policy.LFU():
			return asRead(it, frequency(settings, it, now))<<32 - it.Idle(now)
		}
		accesses := asRead(it, it.Accesses()) // within one second, a key that was never read goes first
		return accesses - it.Idle(now)<<8
	})
}

// Propose returns the encoded DISKV.EVICT that frees about excess bytes, and the bytes of its victims. now is in ms.
// The policy must have a candidate.
func (e *Evictor) Propose(space *keyspace.Space, settings *command.Settings, excess, now int64) (encoded []byte, freed int64) {
	cmd := request.Command{Args: [][]byte{[]byte("DISKV.EVICT"), strconv.AppendUint(nil, space.Slot, 10)}, User: request.Member}
	victims, freed := e.choose(space, settings, excess, now)
	for _, v := range victims {
		cmd.Args = append(cmd.Args, strconv.AppendUint(nil, uint64(v.DB), 10), v.Key())
	}
	return cmd.Append(nil), freed
}

// CommandName is the name of the command that evicts.
const CommandName = "diskv.evict"

// FirstVictim is the position of the first victim's database in DISKV.EVICT.
const FirstVictim = 2

// Commands has that command.
var Commands = command.Group("server", []command.Entry{
	{Name: CommandName, Arity: -4, Flags: command.Write | command.NoData | command.Admin | command.NoScript | command.NoMulti, Run: evictChosen,
		Syntax: "#slot (#db victim)...", Since: "0.1.0", Complexity: "O(N)", Summary: "Evict the keys that the leader has chosen"},
})

// Env is what the command needs of [command.Call.Env].
type Env interface {
	IndexSet() *search.Set
	// Excess returns the bytes by which the state reaches into the headroom below its limit.
	Excess() int64
	// Evict removes a key, and reports that as an eviction.
	Evict(db *keyspace.Database, key []byte)
}

// evictChosen implements DISKV.EVICT slot database key ... It spares keys that have changed
// after the slot, and stops when the headroom is free or the indexes have had much work.
func evictChosen(c *command.Call) {
	slot, ok := c.AtLeast(1, 0, command.ErrNotInteger)
	if !ok || c.Checking() {
		return
	}
	env := c.Env.(Env)
	indexes, evicted := env.IndexSet(), 0
	indexes.Evicting(true)
	defer indexes.Evicting(false)
	for i := FirstVictim; i+1 < len(c.Args) && !indexes.OverBudget() && env.Excess() > 0; i += 2 {
		number, refusal := generic.ParseDatabase(c.Args[i], keyspace.MaxDatabases, false)
		db, key := &c.DBs[number], c.Args[i+1]
		if refusal != "" || !c.Spend(2*(work.Key+work.Publish+work.Hash*len(key))) {
			break
		}
		it, found := db.Get(shard.Of(key), key)
		if found && db.LastChange(it) <= uint64(slot) && (it.Expiry() != 0 || !c.Settings.Policy.Volatile()) {
			env.Evict(db, key)
			evicted++
		}
	}
	c.Number(evicted)
}
