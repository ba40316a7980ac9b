// Package sources lets the plain clients of a cluster call each script in every group.
//
// A script of EVAL stays in the group that has run it. But a plain client sees one server: ioredis sends EVAL once for each connection,
// and then only EVALSHA. In another group that call would fail with NOSCRIPT, and the rest of its transaction or pipeline would take
// effect without it. So before the first call by its SHA, a member finds the source and loads it into all groups (share.go).
// Programs that make a new source for each call never pay for that.
//
// The member also keeps the last sources of its own clients, because the EVAL may be refused, or its group may leave before
// the first call. ioredis sends no second one in either case. And it keeps the sources that it has shared, because a group may drop them.
// A transaction that runs at the very moment of such a drop can still get NOSCRIPT, while its other commands apply.
package sources

import (
	"container/list"
	"sync"
	"time"

	"diskv/internal/redis/script"
)

// maxScripts is the number of the scripts of EVAL that Redis keeps.
const maxScripts = 500

// Cache is what a member knows of the scripts. Any goroutine may use it, and only [Cache.Share] blocks for long.
type Cache struct {
	limit int // of bytes

	mu     sync.Mutex
	bySHA  map[string]*list.Element
	recent list.List // of *entry, the most recent one first
	bytes  int

	attempts map[string]attempt
	turns    map[string]chan struct{} // of the scripts that are being shared
	flushes  int
	loads    int
	// knownFlush is the time up to which this member has followed every SCRIPT FLUSH.
	knownFlush time.Time
}

type entry struct {
	sha    string
	source []byte
	sent   time.Time // with the last EVAL
}

// New returns a cache for some bytes of source.
func New(limit int) *Cache {
	return &Cache{limit: limit, bySHA: map[string]*list.Element{}, attempts: map[string]attempt{}, turns: map[string]chan struct{}{}}
}

// Add keeps a copy of a script that a client sends now. The client may have got NOSCRIPT, so the script is shared anew.
func (c *Cache) Add(source []byte) {
	sha := script.SHA(source)
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := c.attempts[sha]; last.outcome == absent || last.outcome == shared && time.Since(last.at) >= retryAfter {
		delete(c.attempts, sha)
	}
	if known := c.use(sha); known != nil {
		known.sent = time.Now()
		return
	}
	c.keep(&entry{sha, append([]byte{}, source...), time.Now()})
}

// Forget follows a SCRIPT FLUSH that began some time ago. It keeps the scripts that were sent since, because libraries
// send theirs again as soon as the first group has lost them.
func (c *Cache) Forget(age time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.flushes++
	c.knownFlush = time.Now()
	c.dropUntil(c.knownFlush.Add(-age))
}

// dropUntil removes the scripts that were sent until a flush, and makes all others due again.
func (c *Cache) dropUntil(flush time.Time) {
	clear(c.attempts)
	for _, element := range c.bySHA {
		if !entryOf(element).sent.After(flush) {
			c.remove(element)
		}
	}
}

// Bytes returns the memory of the cache.
func (c *Cache) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(c.bytes + attemptBytes*len(c.attempts))
}

// keep adds a new entry. The oldest ones make room, but it stays whatever its size.
func (c *Cache) keep(e *entry) {
	c.bySHA[e.sha] = c.recent.PushFront(e)
	c.bytes += len(e.source)
	for c.bytes > c.limit && c.recent.Len() > 1 || c.recent.Len() > maxScripts {
		c.remove(c.recent.Back())
	}
}

// use makes an entry the most recent one, and returns it or nil.
func (c *Cache) use(sha string) *entry {
	element := c.bySHA[sha]
	if element == nil {
		return nil
	}
	c.recent.MoveToFront(element)
	return entryOf(element)
}

func (c *Cache) remove(element *list.Element) {
	e := entryOf(element)
	c.recent.Remove(element)
	delete(c.bySHA, e.sha)
	c.bytes -= len(e.source)
}

func entryOf(element *list.Element) *entry {
	e, _ := element.Value.(*entry)
	return e
}
