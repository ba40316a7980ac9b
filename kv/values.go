package kv

import (
	"fmt"
	"iter"
	"strings"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/cold"
	"diskv/internal/state/origin"
	"diskv/internal/state/upstream"
	"diskv/kv/internal/command"
	"diskv/kv/internal/eviction"
	"diskv/kv/internal/exec"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
	"diskv/kv/internal/search"
	"diskv/shard"
)

// This file connects the store with package spill, which keeps values on disk.

// Values returns the side of the store that has to do with value files.
func (s *Store) Values() cold.Machine { return s.values }

// UseRepair lets the read wait for a checked copy of a damaged value, which may be nil. It must precede [LongRead.Parts].
func (r *LongRead) UseRepair(repair func(*cold.Fetch) []byte) {
	r.open()
	files, _ := r.call.DB.Loader.(keyspace.Files)
	if len(files) == 0 {
		return
	}
	loader := &keyspace.Repairing{Files: files, Repair: repair}
	for i := range r.call.DBs {
		r.call.DBs[i].Loader = loader
	}
}

// valuesHost is the [spill.Host] of a store. A staged copy shares the values of its group.
type valuesHost struct {
	store   *Store
	decoded Command // scratch memory, because the store's own may belong to a paused command
	walks   walkQuota
}

// walkQuota bounds the forecasts for FT.CREATE and FT.ALTER between two slots, because each may walk for milliseconds without a pause.
type walkQuota struct {
	slot uint64
	used int
}

const walksPerSlot = 4

// take counts a walk, and returns false if it must not take place.
func (q *walkQuota) take(slot uint64) bool {
	if q.slot != slot {
		*q = walkQuota{slot: slot}
	}
	q.used++
	return q.used <= walksPerSlot
}

func (h *valuesHost) Enabled() bool  { return h.store.setup.Settings.ValuesOnDisk != 0 }
func (h *valuesHost) HasStubs() bool { return h.store.has(release.ValuesOnDisk) }
func (h *valuesHost) Memory() int64  { return h.store.Memory() }
func (h *valuesHost) Bytes() int64   { return h.store.Bytes() }

func (h *valuesHost) Lookups() (opened, fetched int64) {
	total := &h.store.stats.lookups
	return total.Opened, total.Fetched
}

func (h *valuesHost) Ruin() {
	for s := range h.stores {
		s.exec.Pausing.Ruined = true
		s.exec.Budget.Drop()
	}
}

// stores yields the store, and its staged copy if it has one.
func (h *valuesHost) stores(yield func(*Store) bool) {
	if yield(h.store) && h.store.staged() != nil {
		yield(h.store.staged())
	}
}

func (h *valuesHost) Spillable() (sums keyspace.Spillable) {
	for s := range h.stores {
		sums.Add(s.space.Spillable)
	}
	return sums
}

func (h *valuesHost) Shards() iter.Seq[keyspace.Handle] {
	h.store.caches.prefetch.results.forget()
	var spaces []iter.Seq[keyspace.Handle]
	for s := range h.stores {
		spaces = append(spaces, s.space.Handles(func() bool { return s == h.store || s == h.store.staged() }))
	}
	state := h.store.shards
	moving := state.Snapshot()
	return func(yield func(keyspace.Handle) bool) {
		for _, handles := range spaces {
			for handle := range handles {
				if !yield(handle) {
					return
				}
			}
		}
		moving.Handles(state, yield)
	}
}

func (h *valuesHost) Items(key []byte) iter.Seq[keyspace.Item] {
	id := shard.Of(key)
	shards := h.store.shards.Moving(id)
	for s := range h.stores {
		for i := range s.space.DBs {
			if d := s.space.DBs[i].Shards[id]; d != nil {
				shards = append(shards, d)
			}
		}
	}
	return func(yield func(keyspace.Item) bool) {
		for _, d := range shards {
			if it, ok := d.Lookup(key); ok && !yield(it) {
				return
			}
		}
	}
}

func (h *valuesHost) ByDatabase(key []byte) iter.Seq2[int, keyspace.Item] {
	id := shard.Of(key)
	return func(yield func(int, keyspace.Item) bool) {
		for db := range h.store.space.DBs {
			d := h.store.space.DBs[db].Shards[id]
			if d == nil {
				continue
			}
			if it, ok := d.Lookup(key); ok && !yield(db, it) {
				return
			}
		}
	}
}

func (h *valuesHost) Indexed() bool           { return !h.store.indexes.Empty() }
func (h *valuesHost) MayDrop(key []byte) bool { return h.store.indexes.MayDrop(key) }

func (h *valuesHost) Upkeep(logTime int64, commands int) iter.Seq[keyspace.Item] {
	s := h.store
	logTime = max(logTime, s.logTime)
	now := logTime / nanosPerMilli
	return func(yield func(keyspace.Item) bool) {
		if now >= s.space.Due && !s.replicaOf.ReadOnly() {
			for db, it := range s.space.Expiring(now, min(reapPerBatch+commands*exec.ReapPerCommand, maxDeclared)) {
				if it.Cold() && s.indexes.Present().Hold(db, it) && !yield(it) {
					return
				}
			}
		}
		s.indexes.ForecastStep(s.dropsKeys(), time.Duration(logTime-s.logTime), now, yield)
	}
}

func (h *valuesHost) Declared(encoded []byte) iter.Seq[keyspace.Item] {
	return func(yield func(keyspace.Item) bool) {
		s := h.store
		d := declared{store: s, yield: yield, left: maxDeclared, walks: &h.walks}
		if encoded == nil {
			d.running()
			return
		}
		head, body, headed := origin.Cut(encoded)
		if headed && head.Kind != origin.Command && head.Kind != origin.Attempt {
			return
		}
		d.encoded(&h.decoded, body)
	}
}

// HoldBack implements [spill.Host].
func (h *valuesHost) HoldBack(encoded []byte) []byte {
	_, body, _ := origin.Cut(encoded)
	if cmd, err := DecodeCommand(body); err != nil || !cmd.Counted {
		return nil
	}
	return []byte(SentBack)
}

// maxDeclared bounds the keys that one search for declared items looks up. Any further ones are read when they are needed.
const maxDeclared = 4096

// declared yields the items that commands are likely to load. A wrong guess only costs time.
type declared struct {
	store *Store
	yield func(keyspace.Item) bool
	left  int // look-ups
	walks *walkQuota
	// staysInLog says that the reads of the command cannot be sent back, because it also writes or belongs to a session.
	staysInLog bool
}

// running visits the outermost command that is running.
func (d *declared) running() {
	s := d.store
	if s.exec.Call.Args == nil || s.exec.Call.Spec == nil {
		return
	}
	if t := s.admitted.Transaction; t != nil {
		d.transaction(s.exec.Call.DB, t)
	} else if len(s.decoded.Args) > 0 && s.admitted.Spec != nil {
		d.command(s.exec.Call.DB, s.admitted.Spec, s.decoded.Args)
	}
}

// encoded visits a command of the log or a query. cmd is scratch memory.
func (d *declared) encoded(cmd *Command, body []byte) {
	const longest = 4 << 20 // bounds the time of the decoding
	if len(body) > longest {
		return
	}
	if upstream.IsStep(body) {
		d.step(body)
		return
	}
	defer cmd.Release()
	if cmd.Decode(body, release.Current) == nil {
		d.staysInLog = cmd.Session.IsValid() && cmd.Owner != OwnedByProxy
		d.arguments(&d.store.space.DBs[cmd.DB], cmd.Args)
	}
}

// step visits the commands in the stream of a source.
func (d *declared) step(encoded []byte) {
	link := &d.store.replicaOf.State
	if link.Phase != upstream.Streaming {
		return
	}
	step, err := upstream.DecodeStep(encoded)
	if err != nil {
		return
	}
	for _, u := range step.Units {
		for _, args := range u.Commands {
			d.arguments(&d.store.space.DBs[link.DB], args)
		}
	}
}

func (d *declared) arguments(db *keyspace.Database, args [][]byte) {
	r, refusal := commands.Resolve(args)
	if refusal != "" {
		return
	}
	if !command.IsTransaction(r.Spec) {
		d.command(db, r.Spec, args)
		return
	}
	var a exec.Request
	if a.AdmitAs(commands, r.Spec, args, nil) == "" {
		d.staysInLog = d.staysInLog || a.Write
		d.transaction(db, a.Transaction)
	}
}

func (d *declared) transaction(db *keyspace.Database, t *request.Transaction) {
	for i := range t.Commands[:min(len(t.Commands), maxDeclared)] {
		d.command(db, t.Commands[i].Spec, t.Commands[i].Args)
	}
}

func (d *declared) command(db *keyspace.Database, spec *Spec, args [][]byte) {
	switch {
	case d.left == 0:
	case spec.Name == eviction.CommandName:
		d.victims(args)
	case search.BeginsScan(spec):
		d.firstStep(db, spec, args)
	default:
		d.keys(db, spec, args)
	}
}

// visit yields an item, and ends the search if no further ones are wanted.
func (d *declared) visit(it keyspace.Item) (more bool) {
	more = d.yield(it)
	if !more {
		d.left = 0
	}
	return more
}

// victims visits the keys of an eviction that an index holds.
func (d *declared) victims(args [][]byte) {
	indexes := d.store.indexes.Present()
	if len(indexes) == 0 {
		return
	}
	for i := eviction.FirstVictim; i+1 < len(args) && d.left > 0; i += 2 {
		d.left--
		number, refusal := ParseDatabase(args[i], MaxDatabases, false)
		if refusal != "" {
			return
		}
		db, key := &d.store.space.DBs[number], args[i+1]
		if it, found := db.Get(shard.Of(key), key); found && indexes.Hold(db.Number, it) {
			d.visit(it)
		}
	}
}

// firstStep visits the documents that FT.CREATE or FT.ALTER scans at once. With damage it ignores the quota, because a
// leader must then find and refuse each command that needs a lost value.
func (d *declared) firstStep(db *keyspace.Database, spec *Spec, args [][]byte) {
	withinQuota := d.walks.take(d.store.space.Slot)
	if withinQuota || d.store.values.Stats().DamagedFiles > 0 {
		d.store.indexes.Present().ForecastFirstStep(db, spec, args, d.visit)
	}
}

// keys visits the keys that a command names.
func (d *declared) keys(db *keyspace.Database, spec *Spec, args [][]byte) {
	indexes := d.store.indexes.Present()
	loads := command.LoadsValues(spec, args)
	removes := len(indexes) > 0 && spec.Flags&command.DropsValues != 0
	compares := d.store.feed.On() && strings.HasPrefix(spec.Name, "restore") // the replication stream gets the difference
	if !loads && !removes && !compares {
		return
	}
	for i := range command.KeyPositions(spec, args) {
		if d.left == 0 {
			return
		}
		d.left--
		it, found := db.Get(shard.Of(args[i]), args[i])
		if !found {
			continue
		}
		needed := loads || compares && it.Kind() != TypeString || indexes.Hold(db.Number, it)
		if it.IsSealed() {
			isTarget := spec.Flags&command.Moves != 0 && i > spec.FirstKey
			needed = command.OpensBlocks(spec) && !isTarget || d.staysInLog && command.ReadsBlocks(spec)
		}
		if needed {
			d.visit(it)
		}
	}
}

// refuseEndOfValuesOnDisk returns the error for new settings under which the data would not fit into memory, or nothing.
func refuseEndOfValuesOnDisk(s *Store, next *command.Settings) string {
	ends := s.setup.Settings.ValuesOnDisk != 0 && next.ValuesOnDisk == 0
	if !ends || s.memoryLimit == 0 || s.Memory() <= s.memoryLimit {
		return ""
	}
	return fmt.Sprintf("ERR values-on-disk must stay on, because the data has %d MiB and the data limit without it is %d MiB: delete keys, or raise --max-memory",
		(s.Memory()+1<<20-1)>>20, s.memoryLimit>>20)
}
