// Package sources keeps the scripts that the clients of a forwarding member have sent with EVAL.
//
// Such a script stays in the group that has run it. But a plain client sees one server: ioredis sends EVAL once for each connection,
// and then only EVALSHA. In another group that call fails with NOSCRIPT, and the rest of its transaction takes effect without it.
// So the member puts the source back into the transaction.
package sources

import (
	"container/list"
	"sync"

	"diskv/internal/redis/script"
)

// maxScripts is the number of the scripts of EVAL that Redis keeps.
const maxScripts = 500

// Cache has the most recently used scripts. Any goroutine may use it, and no call blocks for long.
type Cache struct {
	limit int // of bytes

	mu     sync.Mutex
	bySHA  map[string]*list.Element
	recent list.List // of entry, the most recent one first
	bytes  int
}

type entry struct {
	sha    string
	source []byte
}

// New returns a cache for some bytes of source.
func New(limit int) *Cache { return &Cache{limit: limit, bySHA: map[string]*list.Element{}} }

// largestShare is the divisor of the limit that gives the largest script, so that one cannot push out all others.
const largestShare = 4

// Add keeps a copy of a script, unless that is too large.
func (c *Cache) Add(source []byte) {
	if len(source) > c.limit/largestShare {
		return
	}
	sha := script.SHA(source)
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.bySHA[sha]; known != nil {
		c.recent.MoveToFront(known)
		return
	}
	c.bySHA[sha] = c.recent.PushFront(entry{sha, append([]byte{}, source...)})
	c.bytes += len(source)
	for c.bytes > c.limit || c.recent.Len() > maxScripts {
		oldest, _ := c.recent.Remove(c.recent.Back()).(entry)
		delete(c.bySHA, oldest.sha)
		c.bytes -= len(oldest.source)
	}
}

// Use marks the script with a SHA in lower case as used, and returns it or nil. The caller must not change it.
func (c *Cache) Use(sha string) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.bySHA[sha]
	if known == nil {
		return nil
	}
	c.recent.MoveToFront(known)
	e, _ := known.Value.(entry)
	return e.source
}

// Clear forgets all scripts.
func (c *Cache) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.bySHA)
	c.recent.Init()
	c.bytes = 0
}
