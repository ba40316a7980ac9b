package replay

import (
	"fmt"
	"math/rand/v2"
	"sync"
)

// book has the keys that the clients use. Only a few are open at a time. A key is closed
// after some operations, so that its history can be checked during the run.
type book struct {
	sealed chan<- *page // receives every closed page after its last operation

	mu   sync.Mutex
	open []*page
	made int
}

// page is one key with its history.
type page struct {
	key   string
	verbs []Verb

	issued, running, unknown int
	closed                   bool
	ops                      []Op
}

const (
	openPages = 6
	// maxOps is the number of operations on a key. The time for a check grows quickly with
	// the number of overlapping operations.
	maxOps = 48
	// maxUnknown is the maximum number of unknown outcomes per key. Such an operation may
	// take effect at any time, which makes checks slow.
	maxUnknown = 5
)

// kindsOfKeys lists the kinds of keys with their operations. Repeated operations have a
// higher probability.
var kindsOfKeys = []struct {
	name  string
	verbs []Verb
}{
	{"log", []Verb{Append, Append, Append, Get, Get}},
	{"register", []Verb{Put, Put, Get, Get, Get, Delete}},
	{"count", []Verb{Incr, Incr, Get}},
}

func newBook(sealed chan<- *page) *book { return &book{sealed: sealed} }

// begin selects a key and an operation. The caller must call end afterwards.
func (b *book) begin(chance *rand.Rand) (*page, Verb) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.open) < openPages {
		kind := kindsOfKeys[b.made%len(kindsOfKeys)]
		b.made++
		b.open = append(b.open, &page{key: fmt.Sprintf("%s-%d", kind.name, b.made), verbs: kind.verbs})
	}
	i := chance.IntN(len(b.open))
	p := b.open[i]
	p.running++
	p.issued++
	verb := p.verbs[chance.IntN(len(p.verbs))]
	if p.issued >= maxOps {
		b.close(i)
	}
	return p, verb
}

// look selects a key for an additional read, or returns nil if no key is open. The caller
// must call end afterwards.
func (b *book) look(chance *rand.Rand) *page {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.open) == 0 {
		return nil
	}
	p := b.open[chance.IntN(len(b.open))]
	p.running++
	return p
}

// close closes the page with index i. The caller holds mu.
func (b *book) close(i int) {
	b.open[i].closed = true
	b.open = append(b.open[:i], b.open[i+1:]...)
}

// end records a finished operation on p.
func (b *book) end(p *page, o Op) {
	b.mu.Lock()
	p.ops = append(p.ops, o)
	p.running--
	if o.Outcome == Unknown && o.Verb != Get {
		p.unknown++
		if p.unknown >= maxUnknown && !p.closed {
			for i := range b.open {
				if b.open[i] == p {
					b.close(i)
					break
				}
			}
		}
	}
	done := p.closed && p.running == 0
	b.mu.Unlock()
	if done {
		b.sealed <- p
	}
}

// closeAll closes all pages. No operation may be in progress.
func (b *book) closeAll() {
	b.mu.Lock()
	open := b.open
	b.open = nil
	b.mu.Unlock()
	for _, p := range open {
		p.closed = true
		b.sealed <- p
	}
}
