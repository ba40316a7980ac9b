// Package replicas sends full copies and the feed to the replicas of a member: servers and tools
// that have sent SYNC or PSYNC. They are no members, and no write waits for them.
//
// A connection collects its [Replconf], gets a [Link] from [Hub.Attach], and calls [Link.Send]. The
// event loop only tells the links how far the feed has grown. [Messages] adds the plain messages of clients to the feed.
package replicas

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/redis/backlog"
	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/server/internal/settings"
	"diskv/server/node"
	"diskv/server/route"
)

// pingInterval is the time between two PINGs in the feed. Replicas give up after a minute of silence.
const pingInterval = 5 * time.Second

// Hub holds the links of a member. Any goroutine may use it.
type Hub struct {
	node     *node.Node
	router   *route.Router
	settings *settings.Values

	Messages *Messages

	// The counts of INFO.
	FullCopies, Continued, NotContinued, BytesOut atomic.Int64

	mu       sync.Mutex              // serializes the changes of links
	links    atomic.Pointer[[]*Link] // the oldest first; the slice never changes
	attached chan struct{}           // announces a new link; capacity 1
	copying  atomic.Int64            // links that hold an image
	refused  atomic.Pointer[Refusal] // the last one
	guesses  guesses
	wayBack  wayBack
}

// NewHub returns a hub without links.
func NewHub(n *node.Node, router *route.Router, values *settings.Values) *Hub {
	h := &Hub{node: n, router: router, settings: values, Messages: newMessages(n), attached: make(chan struct{}, 1)}
	h.links.Store(new([]*Link))
	return h
}

// ResetCounts sets the counts of INFO to 0.
func (h *Hub) ResetCounts() {
	for _, count := range []*atomic.Int64{&h.FullCopies, &h.Continued, &h.NotContinued, &h.BytesOut} {
		count.Store(0)
	}
}

func (h *Hub) all() []*Link { return *h.links.Load() }

func (h *Hub) add(l *Link) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.links.Store(new(append(slices.Clone(h.all()), l)))
	signal(h.attached)
}

func (h *Hub) remove(l *Link) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.links.Store(new(slices.DeleteFunc(slices.Clone(h.all()), func(other *Link) bool { return other == l })))
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// EndRound passes the new bytes of the feed to the links. Only the event loop calls it.
func (h *Hub) EndRound(r *replica.Replica, now time.Duration) {
	if !h.node.Options().Shardmaster() {
		h.wayBack.observe(node.StoreOf(r), now)
		h.limitBacklog(node.StoreOf(r).Feed())
		h.Messages.follow(node.StoreOf(r))
	}
	for _, l := range h.all() {
		if h.missesGroups(&l.replconf) {
			l.end(errOneGroup)
		}
		if l.backlog != nil {
			l.follow(node.StoreOf(r).Feed(), now)
		}
	}
}

// Below smallMember bytes of --max-memory, the default of repl-backlog-size would not fit beside the data. Such a member keeps
// only the share of that memory with the divisor backlogShare.
const smallMember, backlogShare = 512 << 20, 16

// limitBacklog bounds the backlog of a small member. b may be nil.
func (h *Hub) limitBacklog(b *backlog.Backlog) {
	if memory := h.node.Options().MaxMemoryBytes; b != nil && memory < smallMember {
		b.Most = memory / backlogShare
	}
}

// Run keeps the feed on and closes stalled links, until closed is closed. It sleeps while there
// are no links.
func (h *Hub) Run(closed <-chan struct{}) {
	for {
		attached, tick := h.attached, (<-chan time.Time)(nil)
		if len(h.all()) > 0 {
			attached, tick = nil, time.After(pingInterval)
		}
		select {
		case <-closed:
			return
		case <-attached:
			continue
		case <-tick:
		}
		feeds := false
		for _, l := range h.all() {
			l.closeIfStalled(h.node.Uptime())
			feeds = feeds || !l.replconf.copyOnly
		}
		if feeds {
			h.wayBack.resolve()
			_, _ = h.renew(h.wayBack.report(h.all())) // without a leader the replicas hear nothing, and time out as they should
		}
	}
}

// outcome is a token that passes its reply to a goroutine. It needs a capacity of 1.
type outcome chan replica.Reply

// Finish implements [node.Request].
func (o outcome) Finish(reply replica.Reply) { o <- reply }

// renew logs DISKV.FEED with a seed that has a prefix, and returns its slot.
func (h *Hub) renew(prefix string) (paxos.Slot, error) {
	p, _ := kv.Prepare([][]byte{[]byte("DISKV.FEED"), []byte(prefix + rand.Text())}) // always valid
	p.Command.User = kv.Member
	done := make(outcome, 1)
	h.node.Post(func(r *replica.Replica) { r.Submit(done, p.Command.Append(nil)) })
	var answer resp.Value
	select {
	case <-h.node.Done():
		return 0, node.ErrStopped
	case reply := <-done:
		if reply.Outcome == replica.Done {
			answer = parse(reply.Data)
		} else {
			h.router.Forward([]*kv.Prepared{&p}, func(_ int, v resp.Value) { answer = v })
		}
	}
	return paxos.Slot(answer.Int), answer.Err()
}

// renewAndApply returns when the feed is on at this member, and has all bytes that any member had
// before the call.
func (h *Hub) renewAndApply() error {
	slot, err := h.renew("")
	if err != nil {
		return fmt.Errorf("the group cannot start its replication stream: %w", err)
	}
	const pollInterval = 2 * time.Millisecond
	for until := time.Now().Add(h.node.Options().Replica.RequestTimeout); time.Now().Before(until); time.Sleep(pollInterval) {
		var applied paxos.Slot
		if err := h.node.Do(func(r *replica.Replica) { applied = r.Status().Applied }); err != nil || applied >= slot {
			return err
		}
	}
	return errors.New("this member is behind its group")
}

// Status describes a link for INFO and ROLE.
type Status struct {
	IP     string
	Port   int    // on which the replica listens; 0: it is no server
	State  string // wait_bgsave, send_bulk or online
	Offset int64  // that the replica has acknowledged
	Behind int64  // bytes of the feed after that; 0 before the first acknowledgement
	// Silence is the time since the last bytes of the replica.
	Silence time.Duration
}

// Links describes all links, the oldest first.
func (h *Hub) Links() (all []Status) {
	for _, l := range h.all() {
		s := Status{IP: l.replconf.ip(l.conn), Port: l.replconf.port, State: phaseNames[l.phase.Load()], Offset: l.acknowledged.Load(), Silence: l.conn.Silence()}
		if s.Offset > 0 {
			s.Behind = max(l.available.Load()-s.Offset, 0)
		}
		all = append(all, s)
	}
	return all
}

// Lag returns the number of links, and the most bytes of the feed that one has yet to acknowledge.
// A link has no lag before its first acknowledgement, because a reader of SYNC never sends one.
func (h *Hub) Lag() (links int, most int64) {
	all := h.all()
	if len(all) == 0 {
		return 0, 0
	}
	var end int64
	_ = h.node.Do(func(r *replica.Replica) {
		if feed := node.StoreOf(r).Feed(); feed != nil {
			end = feed.End().Offset
		}
	})
	for _, l := range all {
		if offset := l.acknowledged.Load(); offset > 0 {
			most = max(most, end-offset)
		}
	}
	return len(all), most
}
