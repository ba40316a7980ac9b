// Package transport carries opaque payloads between the members of one group, in order.
// It reconnects whenever a connection breaks.
//
// Every process dials each of its peers and only sends on that connection. It receives
// on the connections that its peers dialled. So each pair of members has one ordered
// stream in each direction. [Transport.SetPlaces] changes the members at run time.
//
// Guarantees:
//
//   - [Transport.Queue] never blocks. Each payload arrives whole, unchanged, once, and
//     in the order of its lane. Otherwise the payload was dropped, and a call of
//     [Options.Lost] follows. Later payloads do not wait for that call. A payload that
//     was being sent when its connection broke may have arrived or not.
//   - [LaneControl] overtakes [LaneBulk] between any two frames. A control frame waits
//     only for the current write, about 512 KiB. Linux with TCP bounds the kernel's
//     socket buffer to a similar size.
//   - The transport gives up a silent peer after [Options.PeerTimeout]. This detects a
//     pulled cable, a stopped process and a one-way partition, not only a closed
//     connection.
//   - With a [Secret], a peer that restarts at another IP address is reached as soon as it
//     has dialled this process or a connected one, whatever DNS says about its name.
//   - Memory stays bounded and nothing panics, whatever bytes arrive on the port. One
//     log line names the fault, and the connection is closed.
//
// The package leaves four things to its user: the meaning of payloads, retransmission,
// admission and the listening socket. Clients share that socket, and [Transport.Accept]
// takes over the connections whose first byte satisfies [IsPeer]. The user of the package
// first calls [Secret.Verify], or any process that reaches the port can pose as a member.
//
//	t, err := transport.New(transport.Options{
//		Group: 1, Self: 0, Peers: []string{"a:7379", "b:7379", "unix:/run/c"},
//		Cluster: cluster, Receive: receive, Heard: heard, Lost: lost,
//	})
//	t.Start()
//	defer t.Close()
//	err = t.Queue(1, transport.LaneControl, payload)
//	t.Dispatch()
//
// A connection begins with [Magic] and a hello. Frames follow after the reply. The byte
// diagrams are in frame.go, hello.go, hints.go and secret.go. With TLS, all of this is inside it.
//
// The exported names stay compatible, but this package is not meant for embedding. Use [diskv/server] for that.
package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"diskv/internal/sys/loglimit"
)

// Lane is one of the two ordered streams to a peer.
type Lane uint8

// The lanes. Their numbers are not on the wire.
const (
	LaneControl Lane = 1 // small and urgent: heartbeats, votes, acknowledgements
	LaneBulk    Lane = 2 // everything else: values, pages, snapshot chunks
)

// maxControlBytes limits the waiting bytes on LaneControl for each peer.
const maxControlBytes = 16 << 20

// Errors of [Transport.Queue].
var (
	ErrTooLarge = errors.New("payload above the limit")
	ErrNoPeer   = errors.New("no such peer")
	ErrNoLane   = errors.New("no such lane")
	ErrClosed   = errors.New("transport is closed")
)

// Options configure a Transport. Group, Self, Peers, Cluster, Receive and Lost
// are required; the other fields have defaults.
//
// Goroutines of the Transport run the callbacks, never from within Queue, and never
// after Close has returned. A callback must not block for long, and must not call Close.
// For one peer, only one goroutine at a time calls Receive, Heard, Drained and Note.
type Options struct {
	Group  uint64   // number of the replica group; peers of other groups are refused
	Self   uint8    // index of this process in Peers
	BootID uint64   // random number of this start of the process
	Peers  []string // first address of each member by index: "host:port", "unix:/path" or none; that of Self is not used
	Size   int      // number of members with which the group formed; default: that of Peers

	Credentials Credentials // presented to each dialled peer

	// Cluster returns the cluster id, 0 while the group is forming. The Transport
	// refuses a peer of another cluster, unless one of the two ids is still 0. Several
	// goroutines call it at once.
	Cluster func() uint64
	// Receive gets each whole payload and owns it.
	Receive func(from uint8, payload []byte)
	// Heard is called when bytes of a payload arrive, even in the middle of a long
	// payload, at most every 10 ms for each peer. Keepalives of the transport do not
	// count, because they do not prove that the replica of the peer works. May be nil.
	Heard func(from uint8)
	// Drained follows calls of Receive and Heard, before their goroutine waits for more bytes or
	// ends. The user may gather the work of these calls until then. May be nil.
	Drained func(from uint8)
	// Note gets each note of [Transport.SendNote]. May be nil.
	Note func(from uint8, note []byte)
	// Lost is called after payloads to a peer were dropped, or may have been. Each
	// broken connection and each overflow of a queue leads to one call. If more
	// payloads were dropped while the peer was unreachable, another call follows after
	// the next connection.
	Lost func(to uint8)
	// InUse is called when a peer has refused this process for three times a PeerTimeout,
	// because another process with the same index is connected, and no peer has accepted
	// this one since Start. May be nil.
	InUse func(to uint8, reason string)
	// Retired is called each time a peer of this cluster refuses this process, because its place
	// has a higher Since. fate is "removed" or "replaced by ADDRESS". persistent means that this
	// has lasted for three times a PeerTimeout. May be nil.
	Retired func(by uint8, fate string, persistent bool)
	// Mistaken gets each hello that expects another cluster, group, size or index here. May be nil.
	Mistaken func(Hello)

	Logger        *slog.Logger  // default: slog.Default()
	MaxQueueBytes int           // limit of waiting bytes on LaneBulk for each peer; a single payload always fits
	MaxPayload    int           // longest payload in bytes, sent or received; should be the same on all members
	PeerTimeout   time.Duration // silence after which the Transport gives up a connection; at least 50 ms

	// Dial connects to an address of Peers, or to an IP address in place of its host name. Default: [Dial].
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// complete sets defaults and reports the first invalid option.
func (o *Options) complete() error {
	if o.Dial == nil {
		o.Dial = Dial
	}
	if o.Heard == nil {
		o.Heard = func(uint8) {}
	}
	if o.Drained == nil {
		o.Drained = func(uint8) {}
	}
	if o.Note == nil {
		o.Note = func(uint8, []byte) {}
	}
	if o.InUse == nil {
		o.InUse = func(uint8, string) {}
	}
	if o.Retired == nil {
		o.Retired = func(uint8, string, bool) {}
	}
	if o.Mistaken == nil {
		o.Mistaken = func(Hello) {}
	}
	o.Size = cmp.Or(o.Size, len(o.Peers))
	o.Logger = cmp.Or(o.Logger, slog.Default())
	o.MaxQueueBytes = cmp.Or(o.MaxQueueBytes, 64<<20)
	o.MaxPayload = cmp.Or(o.MaxPayload, 64<<20)
	o.PeerTimeout = cmp.Or(o.PeerTimeout, 5*time.Second)
	switch {
	case o.Cluster == nil || o.Receive == nil || o.Lost == nil:
		return errors.New("options Cluster, Receive and Lost must be set")
	case int(o.Self) >= len(o.Peers) || len(o.Peers) > MaxPlaces || o.Size < 1 || o.Size > MaxPlaces:
		return fmt.Errorf("index %d in a group of %d is out of range", o.Self, len(o.Peers))
	case o.MaxPayload < 0 || o.MaxQueueBytes < 0 || o.PeerTimeout < 50*time.Millisecond:
		return errors.New("MaxPayload and MaxQueueBytes must be positive, and PeerTimeout at least 50 ms")
	}
	for i, address := range o.Peers {
		if _, _, err := ParseAddress(address); err != nil && i != int(o.Self) && address != "" {
			return fmt.Errorf("peer %d: %w", i, err)
		}
	}
	o.Peers = slices.Clone(o.Peers)
	return nil
}

// Transport is this process's end of all streams of its group. Any goroutine may call
// its methods.
type Transport struct {
	o       Options
	peers   [MaxPlaces]atomic.Pointer[peer] // by index; nil at Self and without an address
	traffic [MaxPlaces]traffic
	log     *loglimit.Limiter
	created time.Time

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	admitted atomic.Bool // a peer has accepted this process

	mu        sync.Mutex
	started   bool
	closed    bool
	accepted  map[net.Conn]struct{} // open connections from Accept
	greeting  int                   // connections in accepted without a valid hello
	receivers [MaxPlaces]*receiver  // current receiver by index
	places    [MaxPlaces]Place
}

// New checks the options and returns a Transport. Until [Transport.Start], payloads
// stay in their queues.
func New(o Options) (*Transport, error) {
	if err := o.complete(); err != nil {
		return nil, fmt.Errorf("transport: %w", err)
	}
	t := &Transport{o: o, log: loglimit.New(o.Logger), created: time.Now(), accepted: map[net.Conn]struct{}{}}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	for i := range t.traffic {
		t.traffic[i].kick = make(chan struct{}, 1)
		t.traffic[i].news = make(chan struct{}, 1)
	}
	var places [MaxPlaces]Place
	for i, address := range o.Peers {
		places[i].Address = address
	}
	t.SetPlaces(places)
	return t, nil
}

// clock returns the nanoseconds since New.
func (t *Transport) clock() int64 { return int64(time.Since(t.created)) }

// Start begins to dial the peers. A second call does nothing.
func (t *Transport) Start() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.started || t.closed {
		return
	}
	t.started = true
	for i := range t.peers {
		if p := t.peers[i].Load(); p != nil {
			t.wg.Go(p.run)
		}
	}
}

// Queue adds a payload for a peer, which leaves with the next [Transport.Dispatch]. Nobody
// may change payload afterwards; it may go to several peers. An error means that the payload
// can never be sent, or that the Transport is closed. An unreachable peer is not an error,
// and neither is a place without an address.
//
// A payload may consist of several parts, which saves copying a large value. Only a
// single part may be empty.
func (t *Transport) Queue(to uint8, lane Lane, payload []byte, rest ...[]byte) error {
	return t.Lend(to, lane, nil, payload, rest...)
}

// Lend is [Transport.Queue] for memory that the caller wants back. Any goroutine calls release, unless that is nil, when the transport needs
// neither this payload nor an earlier one of the lane. A dropped payload is never released. release must not block.
func (t *Transport) Lend(to uint8, lane Lane, release func(), payload []byte, rest ...[]byte) error {
	if to >= MaxPlaces || to == t.o.Self {
		return fmt.Errorf("send to peer %d: %w", to, ErrNoPeer)
	}
	if lane != LaneControl && lane != LaneBulk {
		return fmt.Errorf("send to peer %d: lane %d: %w", to, lane, ErrNoLane)
	}
	size := len(payload)
	for _, part := range rest {
		size += len(part)
	}
	if size > t.o.MaxPayload {
		return fmt.Errorf("send to peer %d: %d bytes, at most %d: %w", to, size, t.o.MaxPayload, ErrTooLarge)
	}
	if t.ctx.Err() != nil {
		return fmt.Errorf("send to peer %d: %w", to, ErrClosed)
	}
	if p := t.peers[to].Load(); p != nil {
		p.queue.add(lane, release, payload, rest...)
	}
	return nil
}

// Dispatch sends all queued payloads.
func (t *Transport) Dispatch() {
	for i := range t.peers {
		if p := t.peers[i].Load(); p != nil {
			p.queue.dispatch()
		}
	}
}

// Close closes every connection, drops all queued payloads, and returns after all
// goroutines have ended. A second call waits as well.
func (t *Transport) Close() {
	t.mu.Lock()
	t.closed = true
	t.cancel()
	for conn := range t.accepted {
		_ = conn.Close() // nobody waits for bytes on this connection
	}
	t.mu.Unlock()
	t.wg.Wait()
}

// PeerStatus describes the streams to and from a peer.
type PeerStatus struct {
	Peer          uint8
	Address       string
	Connected     bool   // this process has a connection to the peer
	Cluster       uint64 // of the peer, when it last accepted a connection
	Receiving     bool   // the peer has a connection to this process
	QueuedBytes   int    // waiting to be sent, plus 64 for each payload
	SentBytes     uint64 // frames written since the start, in bytes
	ReceivedBytes uint64 // frames read since the start, in bytes
	Lost          uint64 // calls of Options.Lost
	Problem       string // reason why Connected is false; empty if connected or not tried yet
}

// Status returns one entry for each place with an address, by index, without this process.
func (t *Transport) Status() []PeerStatus {
	var all []PeerStatus
	for i := range t.peers {
		p := t.peers[i].Load()
		if p == nil {
			continue
		}
		s := p.status()
		t.mu.Lock()
		s.Receiving = t.receivers[i] != nil
		t.mu.Unlock()
		all = append(all, s)
	}
	return all
}

// sameCluster reports whether two members can belong to one cluster. A member that does
// not know its cluster yet has id 0.
func sameCluster(a, b uint64) bool { return a == 0 || b == 0 || a == b }
