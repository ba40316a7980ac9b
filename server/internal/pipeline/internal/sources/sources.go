// Package sources keeps the scripts that the clients of a forwarding member have sent with EVAL.
//
// Such a script stays in the group that has run it. But a plain client sees one server: ioredis sends EVAL once for each connection,
// and then only EVALSHA. In another group that call fails with NOSCRIPT, and the rest of its transaction takes effect without it.
// So the member puts the source back into the transaction.
package sources

import (
	"container/list"
	"sync"
	"time"

	"diskv/internal/redis/script"
)

// maxScripts is the number of the scripts of EVAL that Redis keeps.
const maxScripts = 500

// Cache has the most recently used scripts. Any goroutine may use it, and no call blocks for long.
type Cache struct {
	limit int // of bytes

	mu     sync.Mutex
	bySHA  map[string]*list.Element
	recent list.List // of *entry, the most recent one first
	bytes  int
}

type entry struct {
	sha    string
	source []byte
	sent   time.Time // with the last EVAL
}

// New returns a cache for some bytes of source.
func New(limit int) *Cache { return &Cache{limit: limit, bySHA: map[string]*list.Element{}} }

// Add keeps a copy of a script that a client sends now. The oldest ones make room, but the newest stays whatever its size.
func (c *Cache) Add(source []byte) {
	sha := script.SHA(source)
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.use(sha); known != nil {
		known.sent = time.Now()
		return
	}
	c.bySHA[sha] = c.recent.PushFront(&entry{sha, append([]byte{}, source...), time.Now()})
	c.bytes += len(source)
	for c.bytes > c.limit && c.recent.Len() > 1 || c.recent.Len() > maxScripts {
		c.remove(c.recent.Back())
	}
}

// Use marks the script with a SHA in lower case as used, and returns it or nil. The caller must not change it.
func (c *Cache) Use(sha string) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.use(sha); known != nil {
		return known.source
	}
	return nil
}

// Forget follows a SCRIPT FLUSH that began some time ago. It keeps the scripts that were sent since, because libraries
// send theirs again as soon as the first group has lost them.
func (c *Cache) Forget(age time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, element := range c.bySHA {
		if time.Since(entryOf(element).sent) >= age {
			c.remove(element)
		}
	}
}

// Bytes returns the size of the scripts.
func (c *Cache) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(c.bytes)
}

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
