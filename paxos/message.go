package paxos

// Envelope carries one message from one replica to another.
type Envelope struct {
	Cluster     ClusterID // zero only while a group forms
	Group       GroupID
	From        ReplicaID
	To          ReplicaID
	Incarnation Incarnation // incarnation of the sender's disk
	Vector      Vector      // the sender's vector, in messages with a vote; otherwise zero
	Message     Message
}

// Message is one of the message structs of this package.
type Message interface {
	kind() messageKind
}

// vote reports whether m is a vote, which carries the sender's vector.
func vote(m Message) bool {
	switch m := m.(type) {
	case Promise, Accepted, HeartbeatAck, ReadRequest:
		return true
	case Lease:
		return m.Step == LeaseConfirm
	}
	return false
}

// PreVote asks whether an election under Ballot could succeed. It changes no
// state.
type PreVote struct {
	Ballot Ballot // the ballot of the planned election
	Commit Slot   // the sender's commit index
}

// PreVoteReply answers a PreVote.
type PreVoteReply struct {
	Ballot   Ballot // of the PreVote
	Granted  bool
	Promised Ballot // the voter's promise, so that the candidate can choose a higher ballot
}

// Prepare is phase 1 for all slots from From on. The candidate repeats it with
// a higher From for each further page of the answer.
type Prepare struct {
	Ballot Ballot
	From   Slot
}

// Promise is one page of a voter's answer to a Prepare. The promise counts when
// the last page has arrived.
type Promise struct {
	Ballot   Ballot
	From     Slot    // of the Prepare that this page answers
	Commit   Slot    // the voter's commit index; entries up to here are chosen
	LogStart Slot    // first slot that the voter can still report
	Clock    Clock   // the voter's; the replica fills it in
	More     bool    // another page follows after the last entry
	Entries  []Entry // accepted entries from From on, without gaps
}

// Nack refuses a message with a ballot below the sender's promise.
type Nack struct {
	Ballot   Ballot // the refused ballot
	Promised Ballot
}

// Accept is phase 2 for consecutive slots. It omits the entries' own ballots,
// because it proposes all of them under Ballot.
type Accept struct {
	Ballot  Ballot
	Commit  Slot    // the leader's commit index
	Round   uint64  // confirmation round for reads
	First   Slot    // slot of Entries[0]
	Entries []Entry // consecutive
	// Blocked tells the holder of a lease that the entries may bring elements for blocked clients.
	Blocked bool
}

// Accepted reports that the sender holds all slots up to Through durably under
// Ballot, or knows them as chosen.
type Accepted struct {
	Ballot  Ballot
	Through Slot
}

// Heartbeat renews a leadership when there is nothing else to send.
type Heartbeat struct {
	Ballot Ballot
	Commit Slot
	Round  uint64
}

// HeartbeatAck confirms that its sender had promised no ballot above Ballot
// when it received Round. It needs no sync.
type HeartbeatAck struct {
	Ballot Ballot
	Round  uint64
	Held   Slot // last slot received under Ballot without a gap, durable or not
	Gap    bool // an Accept began after Held+1, so the leader must resend from there
	Busy   bool // the sender has a backlog to apply, and wants no more entries
}

// Takeover asks the receiver to start an election at once.
type Takeover struct {
	Ballot Ballot // the sender's
}

// SnapshotChunk is a piece of the sender's newest snapshot file. It is for a
// replica that needs slots from before the start of the sender's log.
type SnapshotChunk struct {
	Ballot Ballot
	Slot   Slot     // last slot that the snapshot covers
	Digest [32]byte // of the whole file
	Size   uint64   // of the whole file in bytes
	Offset uint64   // of Data in the file
	Data   []byte   // empty in an offer, which announces the snapshot and the sender's offset
}

// SnapshotAck reports the progress of a snapshot's receiver.
type SnapshotAck struct {
	Ballot    Ballot
	Slot      Slot
	Digest    [32]byte
	Offset    uint64 // next expected byte
	Installed bool   // the receiver's state includes Slot durably
	Window    uint64 // bytes after Offset that the sender may have in flight; 0: one chunk, as below feature level 0.5
	Gap       bool   // with a window: chunks were lost, so the sender must resend from Offset
}

// FormHello announces the nonce of the sender's disk and asks for the identity
// of the group. A sender repeats it until the answer has made it a member. A
// recovering member also sends it while it knows no leader.
type FormHello struct {
	Size       uint8 // with which the group forms or formed, in the sender's configuration
	Service    Service
	Recovering bool // the sender lost its disk
	Form       bool // an operator has told the sender to form the group
	// Echo is the nonce that the sender last received from the receiver, or
	// zero. Only hellos with an echo can form a group. An old hello from a lost
	// disk cannot know the nonce of a disk that was formatted later.
	// A restored member, whose envelope names the cluster, echoes a hash of all nonces instead.
	Echo uint64
}

// FormGenesis answers a FormHello with the identity of the group. The envelope
// has the cluster ID, and Vector the incarnations that the sender knows. A receiver
// with a nonce in Vector is a voter; any other has lost its disk.
type FormGenesis struct {
	Size    uint8
	Service Service
	Led     bool // the sender leads the group or follows a leader
	Vector  Vector
}

// FormStored confirms that the sender has durably stored the genesis and votes
// from now on.
type FormStored struct{}

// Progress replaces Accepted and HeartbeatAck in the answers of a recovering
// replica. It is not a vote; the leader uses it only to decide what to send
// next.
type Progress struct {
	Ballot Ballot
	Held   Slot // last chosen entry held without a gap
	Gap    bool // an Accept began after Held+1, so the leader must resend from there
	Busy   bool // the sender has a backlog to apply, and wants no more entries
}

// RejoinNotice tells a replica without a valid vote what the leader knows about
// its disk.
type RejoinNotice struct {
	Ballot Ballot
	Epoch  uint64      // newest epoch of the receiver that the leader knows
	Chosen Incarnation // newest chosen incarnation of the receiver
}

// RejoinRequest asks the leader to readmit the sender, whose incarnation is in the
// envelope. Prev is the epoch from the leader's notice. The leader drops a late
// request, because its Prev no longer matches.
type RejoinRequest struct {
	Ballot Ballot
	Prev   uint64
}

// Holding describes the content of a replica's disk at one time. The same disk
// never holds less later.
type Holding struct {
	Boot     uint64 // number of process starts
	BootID   uint64 // random number of that start
	Last     Slot   // last durable slot in the log
	Promised Ballot // durable promise
}

// Started tells the other members what the sender's disk holds. A voter repeats
// it after each start until all members have answered, because one may remember
// that the disk held more.
type Started struct{ Holding }

// Remembered answers a Started. It contains the most advanced Holding that the
// sender has durably recorded for this nonce.
type Remembered struct {
	Nonce uint64
	Holding
}

// Report tells the other members about the sender: its release, its clock and
// its machine. Every member sends one about once a second.
type Report struct {
	Level       uint32 // highest feature level that the sender supports
	Clock       Clock
	FreeDisk    uint64 // bytes that the data directory can still take
	MemoryLimit uint64 // --max-memory in bytes
	// Digest is the digest of the sender's state at DigestSlot. Slot 0 means
	// that there is none.
	DigestSlot Slot
	Digest     uint64
	// Reload, if not 0, asks the leader for a snapshot of this slot or a later
	// one, because a majority contradicts the sender's state.
	Reload Slot
}

// Profile follows each Report from feature level 0.3 on.
type Profile struct {
	CannotArchive bool   // the sender cannot write the archive of the group
	MaxMemory     uint64 // its --max-memory in bytes; the limit in its Report may be lower
	Flags         []byte // its own values of the options that members share
}

// maxProfileBytes bounds Profile.Flags.
const maxProfileBytes = 32 << 10

// ReceiptRequest asks for the outcome of a batch that the sender had proposed.
type ReceiptRequest struct {
	Slot   Slot
	Origin Ballot // of the proposal
}

// Receipt answers a ReceiptRequest for a slot that the sender has applied.
type Receipt struct {
	Slot   Slot
	Origin Ballot
	// Replies has length u32 and bytes for each command. It is empty if another
	// value was chosen.
	Replies []byte
}

// MemberNotice tells the newest membership that its sender knows. The receiver takes the
// addresses from it, and never counts votes by it.
type MemberNotice struct{ Membership }

// Joined precedes each MemberNotice of a member that knows when its group has grown, from feature level 0.3 on.
type Joined struct {
	Wall int64 // the earliest known time at which a member got its place, in ns since the Unix epoch
}

type messageKind uint8

// Message kinds on the wire. Zero is invalid.
const (
	kindPreVote        messageKind = 1
	kindPreVoteReply   messageKind = 2
	kindPrepare        messageKind = 3
	kindPromise        messageKind = 4
	kindNack           messageKind = 5
	kindAccept         messageKind = 6
	kindAccepted       messageKind = 7
	kindHeartbeat      messageKind = 8
	kindHeartbeatAck   messageKind = 9
	kindTakeover       messageKind = 10
	kindSnapshotChunk  messageKind = 11
	kindSnapshotAck    messageKind = 12
	kindFormHello      messageKind = 13
	kindFormGenesis    messageKind = 14
	kindFormStored     messageKind = 15
	kindProgress       messageKind = 16
	kindRejoinNotice   messageKind = 17
	kindRejoinRequest  messageKind = 18
	kindStarted        messageKind = 19
	kindRemembered     messageKind = 20
	kindReport         messageKind = 21
	kindReceiptRequest messageKind = 22
	kindReceipt        messageKind = 23
	kindMemberNotice   messageKind = 30 // message_origin.go has 24 to 29
	kindProfile        messageKind = 31
	kindJoined         messageKind = 32 // message_lease.go has 33 and 34, message_value.go 35 and 36, message_standing.go 37, 38 and 41, and message_transfer.go 39 and 40
)

func (PreVote) kind() messageKind        { return kindPreVote }
func (PreVoteReply) kind() messageKind   { return kindPreVoteReply }
func (Prepare) kind() messageKind        { return kindPrepare }
func (Promise) kind() messageKind        { return kindPromise }
func (Nack) kind() messageKind           { return kindNack }
func (Accepted) kind() messageKind       { return kindAccepted }
func (Heartbeat) kind() messageKind      { return kindHeartbeat }
func (HeartbeatAck) kind() messageKind   { return kindHeartbeatAck }
func (Takeover) kind() messageKind       { return kindTakeover }
func (SnapshotChunk) kind() messageKind  { return kindSnapshotChunk }
func (FormHello) kind() messageKind      { return kindFormHello }
func (FormGenesis) kind() messageKind    { return kindFormGenesis }
func (FormStored) kind() messageKind     { return kindFormStored }
func (Progress) kind() messageKind       { return kindProgress }
func (RejoinNotice) kind() messageKind   { return kindRejoinNotice }
func (RejoinRequest) kind() messageKind  { return kindRejoinRequest }
func (Started) kind() messageKind        { return kindStarted }
func (Remembered) kind() messageKind     { return kindRemembered }
func (Report) kind() messageKind         { return kindReport }
func (Joined) kind() messageKind         { return kindJoined }
func (Profile) kind() messageKind        { return kindProfile }
func (ReceiptRequest) kind() messageKind { return kindReceiptRequest }
func (Receipt) kind() messageKind        { return kindReceipt }
func (MemberNotice) kind() messageKind   { return kindMemberNotice }

func (m Accept) kind() messageKind {
	if m.Blocked {
		return kindAcceptBlocked
	}
	return kindAccept
}

// Bulk reports whether m may be large. Large messages must not delay the small
// ones that renew a leadership. Requests and Notices share their lane to stay in order.
func Bulk(m Message) bool {
	switch m.(type) {
	case Promise, Accept, SnapshotChunk, Receipt, Requests, Notices, Samples, ValueRequest, ValueReply:
		return true
	}
	return false
}
