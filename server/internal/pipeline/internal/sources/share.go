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
	Lacking bool      // one that has answered lacks it
	Flushed time.Time // the last SCRIPT FLUSH that they know of, by the clock of its group
}

// attempt is the outcome of the last sharing of a script.
type attempt struct {
	outcome outcome
	at      time.Time
	loads   int // see [Cache.NoteLoad]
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

func (c *Cache) holds(a attempt) bool {
	if a.outcome == shared {
		return a.loads == c.loads
	}
	return a.outcome != 0 && time.Since(a.at) < retryAfter
}

// NoteLoad follows a change of the cluster's programs. Any group may have dropped a script for it, so the next call of each one asks them.
func (c *Cache) NoteLoad() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.loads++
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
	return len(sha) == shaLength && (!c.holds(last) || last.outcome == absent && !onlyReads)
}

// Share gives a script to all groups, if it exists. Many clients may call a new script at once, so they take turns.
// Share returns false if only a group that does not answer may have it.
func (c *Cache) Share(sha string, onlyReads bool, cluster Cluster) (decided bool) {
	before, due := c.awaitTurn(sha, onlyReads)
	if !due {
		return true
	}
	defer c.endTurn(sha)
	begun := time.Now()
	found := c.find(sha, cluster)
	source := found.Source
	if source == nil && (!found.Sure || !onlyReads) {
		return found.Sure
	}
	result := shared
	switch {
	case source == nil:
		result = absent
	case before.wasShared && !found.Lacking: // another load would make all members ask again
	default:
		if loaded := cluster.Load(source); !loaded {
			result = refused
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if before.flushes != c.flushes {
		return true
	}
	if len(c.attempts) >= maxAttempts {
		clear(c.attempts)
	}
	c.attempts[sha] = attempt{result, time.Now(), before.loads}
	if source != nil && c.bySHA[sha] == nil { // the groups drop their oldest scripts, also those in use
		c.keep(&entry{sha, source, begun})
	}
	return true
}

// turnStart is what a cache knew when a turn began.
type turnStart struct {
	flushes, loads int
	wasShared      bool
}

// awaitTurn waits for the others that share a script. If it is still due, the caller must end its turn.
func (c *Cache) awaitTurn(sha string, onlyReads bool) (_ turnStart, due bool) {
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
	return turnStart{c.flushes, c.loads, c.attempts[sha].outcome == shared}, due
}

func (c *Cache) endTurn(sha string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.turns[sha])
	delete(c.turns, sha)
}

// find asks the groups for a script, and takes the source from the cache if none has it.
func (c *Cache) find(sha string, cluster Cluster) Finding {
	found := cluster.Find()
	c.mu.Lock()
	defer c.mu.Unlock()
	if found.Flushed.After(c.knownFlush.Add(clockError)) { // this member has missed it
		c.knownFlush = found.Flushed
		c.dropUntil(found.Flushed.Add(clockError))
	}
	if own := c.use(sha); own != nil && found.Source == nil {
		found.Source = own.source
	}
	return found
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
