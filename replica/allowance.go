package replica

import "time"

// A small query can have a huge reply, and a client may send many without reading. Their replies would
// exhaust the member's memory. So queries share an allowance, and those beyond it are deferred or wait for room.

// Allowance limits the total size of the replies to some queries. It belongs to
// the replica until all of them have their outcome.
type Allowance struct {
	Bytes int // left for replies
	// Shared also limits the large replies of all other queries; nil means no
	// such limit. The driver has only one, and refills it when replies have left.
	Shared *Allowance
	// Long permits a [LongRead]. Its query is Done without Data, and all later ones are Deferred.
	Long bool
	// Begun is that read, or nil. It belongs to the driver.
	Begun LongRead
	// Room is optional memory for the replies, which the driver may reuse when it has sent them.
	Room []byte
	// Local permits answers under a lease, which rely on the rates of the members' clocks.
	Local bool
	// AllKeys makes a query under a lease wait for the writes of all keys, so that their invalidations precede its reply.
	AllKeys bool
	// Tentative lets the machine decline a query with an empty reply. That query is Declined, and all later ones are Deferred.
	Tentative bool
	// Refusals lets a [Querying] machine refuse the writes among those queries. They must arrive together.
	Refusals bool
	// Redirects means that the driver sends a declined query to the log only if this member leads.
	Redirects bool

	inTurn bool         // with Refusals: the earlier writes are applied
	leased bool         // its queries try the lease, so all later ones pass the same queue
	asks   bool         // a query asks another member, so no later one may overtake it
	taken  bool         // a reply was given
	short  bool         // Shared has been spent in its time
	held   bool         // a query waits for a time entry, and all queries after it wait, too
	parked []query      // the first query waits for room in Shared, and the others follow it
	cold   *heldQueries // the same for the disk; nil: none

	riderWork int64 // of its riders so far
}

// smallReply is the largest reply that is allowed although Shared is spent.
const smallReply = 64 << 10

func (a *Allowance) spent() bool { return a.Bytes <= 0 }

// hasRoom reports whether Shared has room for a reply.
func (a *Allowance) hasRoom(bytes int) bool {
	return a.Shared == nil || !a.Shared.spent() || bytes <= smallReply
}

// take deducts the bytes of a reply.
func (a *Allowance) take(bytes int) {
	if a.Shared != nil {
		a.Shared.Bytes -= bytes
	}
	a.Bytes -= bytes
	if a.Shared != nil && a.Shared.spent() && !a.short { // many small replies must not add up to a large one
		a.short = true
		a.Bytes = min(a.Bytes, smallReply)
	}
	a.taken = true
}

// due orders the allowances with parked queries. A client that does not read may block
// the memory for a second with each reply. So a few queries overtake many that are some
// seconds older.
func (a *Allowance) due() time.Duration {
	return a.parked[0].since + time.Second*time.Duration(min(len(a.parked), 10))
}

// LongRead is a query that has outlasted its time on the replica's goroutine. It reads an
// immutable view of the state, so the driver may run it on any goroutine.
type LongRead interface {
	// Parts runs the query, and yields its reply in parts. A part is valid only during its
	// call of yield. An empty part is a pause after some work.
	Parts(yield func(part []byte) bool)
	// Close frees the view. The driver must call it, even if it has not run the query.
	Close()
}

// LongReadBytes is the charge of a LongRead against an [Allowance]. It covers a view and the
// buffers for the parts.
const LongReadBytes = 512 << 10
