package conn

import (
	"errors"
	"runtime"
	"slices"
	"sync"

	"diskv/internal/sys/sockets"
	"diskv/server/internal/epoll"
	"diskv/server/node"
)

// poller serves many clients with two goroutines. One reads arrived commands, and
// the other answers finished batches. Both submit new batches to the event loop together. A
// few small batches get their answers from the goroutine that has finished them.
type poller struct {
	loop  Loop
	ready *epoll.Set
	ended sync.WaitGroup

	gathered []*polling    // clients with finished batches; used by the loop
	wake     chan struct{} // announces finished; capacity 1

	mu       sync.Mutex
	byFile   map[int]*polling
	finished []*polling
}

// pollers share the clients of a server.
type pollers []*poller

// pollerCount returns the number of pollers for a server. Without any, each client stays with its own goroutine.
func pollerCount() int {
	if !epoll.Available || sockets.Virtual() {
		return 0
	}
	return max(runtime.GOMAXPROCS(0)/2, 1)
}

// of returns the poller for the client with a number, or nil.
func (all pollers) of(number uint64) *poller {
	if len(all) == 0 {
		return nil
	}
	return all[number%uint64(len(all))]
}

func newPoller(loop Loop) (*poller, error) {
	ready, err := epoll.Open()
	if err != nil {
		return nil, err
	}
	p := &poller{loop: loop, ready: ready, byFile: make(map[int]*polling), wake: make(chan struct{}, 1)}
	p.ended.Go(p.readAll)
	p.ended.Go(p.answerAll)
	return p, nil
}

// close ends the poller. The event loop must not be running.
func (p *poller) close() {
	p.ready.Close()
	close(p.wake)
	p.ended.Wait()
}

// add begins to watch the socket of a client.
func (p *poller) add(l *polling) error {
	var failed error
	err := l.conn.raw.Control(func(fd uintptr) {
		p.mu.Lock()
		p.byFile[int(fd)] = l
		p.mu.Unlock()
		failed = p.ready.Add(int(fd))
	})
	return errors.Join(err, failed)
}

// remove undoes add. If the socket is closed, another one may already have its number.
func (p *poller) remove(l *polling) {
	_ = l.conn.raw.Control(func(fd uintptr) { p.ready.Remove(int(fd)) })
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byFile[l.conn.fd] == l {
		delete(p.byFile, l.conn.fd)
	}
}

// readAll serves the clients that have sent bytes.
func (p *poller) readAll() {
	var out submissions
	arrivals := make([]epoll.Event, 0, epoll.MaxEvents)
	polled := make([]*polling, 0, epoll.MaxEvents)
	for {
		var err error
		arrivals, err = p.ready.Wait(arrivals[:0])
		if err != nil {
			return
		}
		p.mu.Lock()
		for _, a := range arrivals {
			// The event may belong to an earlier socket with this number. That is harmless.
			switch l := p.byFile[a.FD]; {
			case l == nil:
			case a.Odd:
				l.recall()
			default:
				if l.claim() {
					polled = append(polled, l)
				} else {
					l.ring()
				}
			}
		}
		p.mu.Unlock()
		for _, l := range polled {
			out.follow(l, l.advance())
		}
		out.submit(p.loop.Run)
		clear(polled)
		polled = polled[:0]
	}
}

// answerAll serves the clients with finished batches.
func (p *poller) answerAll() {
	var out submissions
	var polled []*polling
	for range p.wake {
		p.mu.Lock()
		polled, p.finished = p.finished, polled[:0]
		p.mu.Unlock()
		for some := range slices.Chunk(polled, epoll.MaxEvents) {
			for _, l := range some {
				out.follow(l, l.answer())
			}
			out.submit(p.loop.Post)
		}
		clear(polled)
	}
}

// fewRequests is the number of requests whose answers cost about as much as waking answerAll.
const fewRequests = 4

// endRound passes the gathered clients on. The event loop calls it.
func (p *poller) endRound() {
	if len(p.gathered) == 0 {
		return
	}
	if !p.answerFew() {
		p.mu.Lock()
		p.finished = append(p.finished, p.gathered...)
		p.mu.Unlock()
		signal(p.wake)
	}
	clear(p.gathered)
	p.gathered = p.gathered[:0]
}

// answerFew has the goroutine of this round answer the gathered clients. It returns false if they are too many.
func (p *poller) answerFew() bool {
	requests := 0
	for _, l := range p.gathered {
		commands, _ := l.conn.service.Batch()
		requests += commands
		if requests > fewRequests {
			return false
		}
	}
	polled := slices.Clone(p.gathered)
	return p.loop.AfterRound(func() {
		var out submissions
		for _, l := range polled {
			out.follow(l, l.answer())
		}
		out.submit(p.loop.Post)
	})
}

// submissions collects batches, so that the event loop wakes once for all of them.
type submissions struct {
	polled []*polling
	inputs []node.Input
}

// follow passes a client to its next owner.
func (s *submissions) follow(l *polling, next owner) {
	switch next {
	case nobody:
	case ownGoroutine:
		l.giveBack()
	case eventLoop:
		l.submitted = true
		_, submit := l.conn.service.Batch()
		s.polled = append(s.polled, l)
		s.inputs = append(s.inputs, submit)
	}
}

func (s *submissions) submit(post func(...node.Input) bool) {
	if len(s.inputs) > 0 && !post(s.inputs...) {
		for _, l := range s.polled {
			l.submitted = false
			l.giveBack()
		}
	}
	clear(s.polled)
	clear(s.inputs)
	s.polled, s.inputs = s.polled[:0], s.inputs[:0]
}
