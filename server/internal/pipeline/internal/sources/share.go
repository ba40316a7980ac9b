package sources

import (
	"time"
)

// Cluster is what the sharing of one script needs. Its methods wait for other members.
type Cluster interface {
	// Find asks all groups for the script.
	Find() Finding
	// Load gives the script to all groups, as SCRIPT LOAD does. It returns false if that is refused.
	Load(source []byte) bool
}

// Finding has the answers of the groups.
type Finding struct {
	Source  []byte    // nil: none of them has it
	Sure    bool      // all groups have answered
	Flushed time.Time // the last SCRIPT FLUSH that they know of, by the clock of its group
}

// attempt is the outcome of the last sharing of a script.
type attempt struct {
	outcome outcome
	at      time.Time
}

type outcome uint8

const (
	shared  outcome = iota + 1
	refused         // the cache has the source
	absent          // no group has it; noted only for EVALSHA_RO, whose script may be in a member's own cache for ever
)

const (
	// shaLength is that of the name of a script.
	shaLength = 40
	// retryAfter is the least time between two attempts for a script, unless it is flushed.
	retryAfter = 10 * time.Second
	// clockError is the usual difference between the clock of a group and that of a member.
	clockError = 10 * time.Millisecond
	// maxAttempts bounds the remembered attempts, and attemptBytes is the memory of one.
	maxAttempts, attemptBytes = 8192, 128
)

func (a attempt) holds() bool {
	return a.outcome == shared || a.outcome != 0 && time.Since(a.at) < retryAfter
}

// Due counts a call of the script with a SHA in lower case, and reports whether [Cache.Share] must precede it.
func (c *Cache) Due(sha string, onlyReads bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.due(sha, onlyReads)
}

func (c *Cache) due(sha string, onlyReads bool) bool {
	c.use(sha)
	last := c.attempts[sha]
	return len(sha) == shaLength && (!last.holds() || last.outcome == absent && !onlyReads)
}

// Share gives a script to all groups, if it exists. Many clients may call a new script at once, so they take turns.
// Share returns false if only a group that does not answer may have it.
func (c *Cache) Share(sha string, onlyReads bool, cluster Cluster) (decided bool) {
	flushes, due := c.awaitTurn(sha, onlyReads)
	if !due {
		return true
	}
	defer c.endTurn(sha)
	begun := time.Now()
	source, sure := c.find(sha, cluster)
	if source == nil && (!sure || !onlyReads) {
		return sure
	}
	result := shared
	if source == nil {
		result = absent
	} else if loaded := cluster.Load(source); !loaded {
		result = refused
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if flushes != c.flushes {
		return true
	}
	if len(c.attempts) >= maxAttempts {
		clear(c.attempts)
	}
	c.attempts[sha] = attempt{result, time.Now()}
	switch own := c.bySHA[sha]; {
	case result == refused && own == nil:
		c.keep(&entry{sha, source, begun})
	case result == shared && own != nil: // so it cannot come back after a flush that this member misses
		c.remove(own)
	}
	return true
}

// awaitTurn returns the flushes so far. If the script is still due, the caller must end its turn.
func (c *Cache) awaitTurn(sha string, onlyReads bool) (flushes int, due bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for turn := c.turns[sha]; turn != nil; turn = c.turns[sha] {
		c.mu.Unlock()
		<-turn
		c.mu.Lock()
	}
	due = c.due(sha, onlyReads)
	if due {
		c.turns[sha] = make(chan struct{})
	}
	return c.flushes, due
}

func (c *Cache) endTurn(sha string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.turns[sha])
	delete(c.turns, sha)
}

// find returns the source of a script, or nil. sure means that no silent group may have it.
func (c *Cache) find(sha string, cluster Cluster) (_ []byte, sure bool) {
	found := cluster.Find()
	c.mu.Lock()
	defer c.mu.Unlock()
	if found.Flushed.After(c.knownFlush.Add(clockError)) { // this member has missed it
		c.knownFlush = found.Flushed
		c.dropUntil(found.Flushed.Add(clockError))
	}
	if found.Source != nil {
		return found.Source, true
	}
	if own := c.use(sha); own != nil {
		return own.source, true
	}
	return nil, found.Sure
}

// Doubt makes a script due again.
func (c *Cache) Doubt(sha string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.attempts, sha)
}

// DoubtAll makes all scripts due again.
func (c *Cache) DoubtAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flushes++
	clear(c.attempts)
}

// Unshared returns the source of a script that the groups have refused to share, or nil. The caller must not change it.
func (c *Cache) Unshared(sha string) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.use(sha); known != nil && c.attempts[sha].outcome == refused {
		return known.source
	}
	return nil
}
