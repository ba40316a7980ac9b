package replicas

import (
	"sync"

	"diskv/internal/rdb"
)

// guesses has the replicas that got a file for Redis 8.8 on a guess, and have not acknowledged it.
//
// All releases of Redis 8 have the same handshake, but a rare stream needs the exact one; see [rdb.HasDisputedSize].
// An earlier release refuses the file, and would ask for the same again for ever. So it then gets the remedy instead.
type guesses struct{ addresses sync.Map }

const wrongGuess = "a stream has an element whose encoding has changed in Redis 8.8, and the replica has not loaded a copy for that release: " +
	"name its own with CONFIG SET rdb-dialect (redis-7.4 for Redis 8.0 to 8.4)"

func (g *guesses) add(address string)     { g.addresses.Store(address, true) }
func (g *guesses) confirm(address string) { g.addresses.Delete(address) }

func (g *guesses) failed(address string) bool {
	_, found := g.addresses.Load(address)
	return found
}

// guessesRelease reports whether the copy needs a later release than the replica is known to have.
func (l *Link) guessesRelease() bool {
	return l.wishes.port != 0 && l.copy.Dialect() == rdb.Redis88 && l.wishes.copy.Dialect != rdb.Redis88
}
