package kv

import (
	"diskv/kv/internal/keyspace"
	"diskv/shard"
)

// A read changes the time of a key's last use only at the member that answers it, because anything else would cost each read a message.
// So before a member answers OBJECT IDLETIME, it fetches that time from the others. This file has both ends of that exchange.

var idleTimeSpec, selectSpec = specOf("object", "idletime", "key"), specOf("select", "0")

func specOf(words ...string) *Spec {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	r, _ := commands.Resolve(args)
	return r.Spec
}

// AsksIdleTime reports whether the command is OBJECT IDLETIME, or a transaction with it.
func (p *Prepared) AsksIdleTime() bool {
	return p.hasPart(func(s *Spec, _ [][]byte) bool { return s == idleTimeSpec })
}

// IdleKeys calls visit for each key whose idle time the command asks for.
func (p *Prepared) IdleKeys(visit func(db uint8, key []byte)) {
	db := p.Command.DB
	for s, args := range p.parts {
		switch s {
		case idleTimeSpec:
			visit(db, args[2])
		case selectSpec:
			if next, refusal := ParseDatabase(args[1], p.Command.DatabaseCount(), false); refusal == "" {
				db = next
			}
		}
	}
}

// LastUse returns the slot of a key's last change, and the second of log time of its last use at this member. Both are 0 if the key is
// absent. now is in ns.
func (s *Store) LastUse(db uint8, key []byte, now int64) (changed uint64, second int64) {
	it, found := s.space.DBs[db].Get(shard.Of(key), key)
	if !found {
		return 0, 0
	}
	return s.space.DBs[db].LastChange(it), lastUse(it, now)
}

// NoteUse takes the result of [Store.LastUse] at another member. It ignores the use of another version of the key, because RESTORE may
// have given this one an idle time.
func (s *Store) NoteUse(db uint8, key []byte, changed uint64, second, now int64) {
	it, found := s.space.DBs[db].Get(shard.Of(key), key)
	if found && s.space.DBs[db].LastChange(it) == changed && second > lastUse(it, now) {
		it.SetAccess(second*1000, it.Accesses())
	}
}

func lastUse(it keyspace.Item, now int64) (second int64) {
	millis := now / nanosPerMilli
	return millis/1000 - it.Idle(millis)
}
