package replicas

import (
	"sync"

	"diskv/internal/redis/rdb"
)

// guesses has the replicas that got a file for Redis 8.8 on a guess, and have not acknowledged it.
//
// All releases of Redis 8 have the same handshake, and without repl-rdb-channel it is that of Redis 7.0. But a rare stream
// needs the exact release; see [rdb.HasDisputedSize]. An earlier one refuses the file for 8.8, while 8.8 loads theirs and
// aborts later. So the file for 8.8 comes first. After a refusal the replica gets the other file, or the remedy.
type guesses struct {
	mu       sync.Mutex
	attempts map[string]int // by address
}

// maxAttempts is the number of broken transfers that count as a refusal. A replica without a disk hangs up after the header.
const maxAttempts = 3

const wrongGuess = "a stream has an element whose encoding has changed in Redis 8.8, and the replica has not loaded a copy for that release: " +
	"name the replica's release with CONFIG SET rdb-dialect (redis-7.4 for Redis 8.0 to 8.4), or repeat diskvctl migrate switch"

func (g *guesses) count(address string) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.attempts[address]
}

// begin notes a transfer. After a call of sent, it counts as refused until the replica acknowledges it.
func (g *guesses) begin(address string) (sent func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.attempts == nil {
		g.attempts = map[string]int{}
	}
	n := g.attempts[address] + 1
	g.attempts[address] = n
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.attempts[address] == n {
			g.attempts[address] = maxAttempts
		}
	}
}

func (g *guesses) confirm(address string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.attempts, address)
}

func (g *guesses) failed(address string) bool { return g.count(address) >= maxAttempts }

// guessesRelease reports whether the copy needs a later release than the replica is known to have.
func (l *Link) guessesRelease() bool {
	return l.replconf.port != 0 && l.copy.Dialect() == rdb.Redis88 && l.replconf.copy.Dialect != rdb.Redis88
}
