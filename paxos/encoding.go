package paxos

import (
	"encoding/binary"
	"fmt"
	"slices"

	"diskv/internal/release"
	"diskv/internal/wire"
)

// EnvelopeVersion is the first byte of every encoded envelope on the wire.
const EnvelopeVersion = 1

// MaxValueBytes limits the value of one entry, on disk and on the wire.
const MaxValueBytes = 1 << 30

var le = binary.LittleEndian

// AppendEnvelope appends the encoding of e:
//
//	version u8 | kind u8 | from u8 | to u8 | cluster u64 | group u64 |
//	incarnation: epoch u64, nonce u64 | vector | message
//
// The vector is a count byte and that many incarnations. It is empty in messages
// without a vote.
func AppendEnvelope(dst []byte, e Envelope) []byte {
	dst = append(dst, EnvelopeVersion, byte(e.Message.kind()), byte(e.From), byte(e.To))
	dst = le.AppendUint64(dst, uint64(e.Cluster))
	dst = le.AppendUint64(dst, uint64(e.Group))
	dst = appendIncarnation(dst, e.Incarnation)
	dst = appendVector(dst, e.Vector)
	return appendMessage(dst, e.Message)
}

// envelopeSize returns an upper estimate for the length of the encoding of e.
func envelopeSize(e Envelope) int {
	size := 256
	var entries []Entry
	switch m := e.Message.(type) {
	case Promise:
		entries = m.Entries
	case Accept:
		entries = m.Entries
	case SnapshotChunk:
		size += len(m.Data)
	case Receipt:
		size += len(m.Replies)
	case ValueReply:
		size += len(m.Key) + len(m.Value)
	case Requests:
		for i := range m.List {
			size += maxRequestHead + len(m.List[i].Command)
		}
	case FormGenesis:
		size += MaxReplicas * 16
	}
	for _, en := range entries {
		size += ballotBytes + 1 + 4 + len(en.Value)
	}
	return size
}

// largeValue is the size from which EncodeEnvelope does not copy a value.
const largeValue = 2 << 10

// encodeChunk is EncodeEnvelope for a chunk, whose data is its last field.
func encodeChunk(e Envelope, m SnapshotChunk) (first []byte, rest [][]byte) {
	data := m.Data
	m.Data = nil
	e.Message = m
	first = AppendEnvelope(make([]byte, 0, envelopeSize(e)), e)
	le.PutUint32(first[len(first)-4:], uint32(len(data)))
	return first, [][]byte{data}
}

// EncodeEnvelope returns the encoding of e in parts. Large values are separate
// parts without a copy, so they must not change.
func EncodeEnvelope(e Envelope) (first []byte, rest [][]byte) {
	if chunk, ok := e.Message.(SnapshotChunk); ok && len(chunk.Data) >= largeValue {
		return encodeChunk(e, chunk)
	}
	m, ok := e.Message.(Accept)
	if !ok || !slices.ContainsFunc(m.Entries, func(e Entry) bool { return len(e.Value) >= largeValue }) {
		return AppendEnvelope(make([]byte, 0, envelopeSize(e)), e), nil
	}
	entries := m.Entries
	m.Entries = nil
	e.Message = m
	part := AppendEnvelope(make([]byte, 0, envelopeSize(e)), e) // the last field is the number of entries
	le.PutUint32(part[len(part)-4:], uint32(len(entries)))
	end := func() {
		if first == nil {
			first = part
		} else {
			rest = append(rest, part)
		}
	}
	for i, entry := range entries {
		if len(entry.Value) < largeValue {
			part = appendProposed(part, entry)
			continue
		}
		part = append(part, byte(entry.Kind))
		part = le.AppendUint32(part, uint32(len(entry.Value)))
		end()
		rest = append(rest, entry.Value)
		part = nil
		if i == len(entries)-1 {
			return first, rest
		}
	}
	end()
	return first, rest
}

// appendProposed appends an entry of an Accept. It omits the ballot, which the
// message has.
func appendProposed(dst []byte, e Entry) []byte {
	return wire.AppendBytes(append(dst, byte(e.Kind)), e.Value)
}

// DecodeEnvelope is the inverse of AppendEnvelope. Values of entries alias b,
// which must not change afterwards.
func DecodeEnvelope(b []byte) (Envelope, error) {
	r := wire.NewReader(b)
	if v := r.Uint8(); r.Err() == nil && v != EnvelopeVersion {
		return Envelope{}, release.Unreadable("peer message of version", v, EnvelopeVersion)
	}
	kind := messageKind(r.Uint8())
	e := Envelope{From: readReplica(r), To: readReplica(r)}
	e.Cluster = ClusterID(r.Uint64())
	e.Group = GroupID(r.Uint64())
	e.Incarnation = readIncarnation(r)
	e.Vector = readVector(r)
	e.Message = readMessage(r, kind)
	if err := r.Close(); err != nil {
		return Envelope{}, fmt.Errorf("peer message of kind %d: %w", kind, err)
	}
	return e, nil
}

// appendMessage appends the fields of m. A ballot is round u64 and replica u8, and bytes follow
// their length u32. A message with a star is a vote. The kinds 24 to 30 need feature level 0.2,
// those up to 34 need 0.3, up to 36 need 0.4, and the later ones 0.5.
// A member drops a message of an unknown kind or version.
//
//	 1 PreVote         ballot, commit u64
//	 2 PreVoteReply    ballot, granted u8, promised ballot
//	 3 Prepare         ballot, from u64
//	 4 Promise *       ballot, from u64, commit u64, log start u64, clock, more u8,
//	                   count u32, for each slot: ballot, kind u8, value bytes
//	 5 Nack            ballot, promised ballot
//	 6 Accept          ballot, commit u64, round u64, first u64, count u32, for each slot: kind u8, value bytes
//	 7 Accepted *      ballot, through u64
//	 8 Heartbeat       ballot, commit u64, round u64
//	 9 HeartbeatAck *  ballot, round u64, held u64, gap u8, busy u8
//	10 Takeover        ballot
//	11 SnapshotChunk   ballot, slot u64, digest 32, size u64, offset u64, data bytes (none: an offer)
//	12 SnapshotAck     ballot, slot u64, digest 32, offset u64, installed u8
//	13 FormHello       size u8, service u8, recovering u8, form u8, echo u64
//	14 FormGenesis     size u8, service u8, led u8, vector
//	15 FormStored
//	16 Progress        ballot, held u64, gap u8, busy u8
//	17 RejoinNotice    ballot, epoch u64, chosen incarnation
//	18 RejoinRequest   ballot, prev u64
//	19 Started         holding: boot u64, boot id u64, last slot u64, promised ballot
//	20 Remembered      nonce u64, holding
//	21 Report          level u32, clock, free disk u64, memory limit u64, slot u64 of the digest,
//	                   digest u64, slot u64 of a needed snapshot
//	22 ReceiptRequest  slot u64, origin ballot
//	23 Receipt         slot u64, origin ballot, replies bytes, each of them bytes again
//	24 Requests        see Requests.append
//	25 Notices         see Notices.append
//	26 ReadRequest *   ballot, id u64, settle u8
//	27 ReadIndex       the request, slot u64, log time i64
//	28 Samples         bytes; for each read: database u8, counter of accesses u8, key bytes
//	29 Working         ballot
//	30 MemberNotice    see appendMembership
//	31 Profile         cannot archive u8, flags bytes
//	32 Joined          wall time i64 (ns)
//	33 Lease           see Lease.append; a confirmation is a vote
//	34 Accept          as 6, while clients are blocked
//	35 ValueRequest    see ValueRequest.append
//	36 ValueReply      see ValueReply.append
//	37 Standing        see Standing.append
//	38 Permission      see Permission.append
//	39 SnapshotReferral see SnapshotReferral.append
//	40 SnapshotAck     as 12, window u64, gap u8
//	41 Standing        as 37, verified u8, verified log u8, for values u8
func appendMessage(dst []byte, m Message) []byte {
	switch m := m.(type) {
	case PreVote:
		dst = AppendBallot(dst, m.Ballot)
		dst = le.AppendUint64(dst, uint64(m.Commit))
	case PreVoteReply:
		dst = AppendBallot(dst, m.Ballot)
		dst = wire.AppendBool(dst, m.Granted)
		dst = AppendBallot(dst, m.Promised)
	case Prepare:
		dst = AppendBallot(dst, m.Ballot)
		dst = le.AppendUint64(dst, uint64(m.From))
	case Promise:
		dst = AppendBallot(dst, m.Ballot)
		dst = le.AppendUint64(dst, uint64(m.From))
		dst = le.AppendUint64(dst, uint64(m.Commit))
		dst = le.AppendUint64(dst, uint64(m.LogStart))
		dst = appendClock(dst, m.Clock)
		dst = wire.AppendBool(dst, m.More)
		dst = le.AppendUint32(dst, uint32(len(m.Entries)))
		for _, e := range m.Entries {
			dst = AppendBallot(dst, e.Ballot)
			dst = append(dst, byte(e.Kind))
			dst = wire.AppendBytes(dst, e.Value)
		}
	case Nack:
		dst = AppendBallot(dst, m.Ballot)
		dst = AppendBallot(dst, m.Promised)
	case Accept:
		dst = AppendBallot(dst, m.Ballot)
		dst = le.AppendUint64(dst, uint64(m.Commit))
		dst = le.AppendUint64(dst, m.Round)
		dst = le.AppendUint64(dst, uint64(m.First))
		dst = le.AppendUint32(dst, uint32(len(m.Entries)))
		for _, e := range m.Entries {
			dst = appendProposed(dst, e)
		}
	case Accepted:
		dst = AppendBallot(dst, m.Ballot)
		dst = le.AppendUint64(dst, uint64(m.Through))
	case Heartbeat:
		dst = AppendBallot(dst, m.Ballot)
		dst = le.AppendUint64(dst, uint64(m.Commit))
		dst = le.AppendUint64(dst, m.Round)
	case HeartbeatAck:
		dst = AppendBallot(dst, m.Ballot)
		dst = le.AppendUint64(dst, m.Round)
		dst = le.AppendUint64(dst, uint64(m.Held))
		dst = wire.AppendBool(dst, m.Gap)
		dst = wire.AppendBool(dst, m.Busy)
	case Takeover:
		dst = AppendBallot(dst, m.Ballot)
	case SnapshotChunk:
		dst = AppendBallot(dst, m.Ballot)
		dst = le.AppendUint64(dst, uint64(m.Slot))
		dst = append(dst, m.Digest[:]...)
		dst = le.AppendUint64(dst, m.Size)
		dst = le.AppendUint64(dst, m.Offset)
		dst = wire.AppendBytes(dst, m.Data)
	case SnapshotAck:
		dst = m.append(dst)
	case SnapshotReferral:
		dst = m.append(dst)
	case FormHello:
		dst = append(dst, m.Size, byte(m.Service))
		dst = wire.AppendBool(wire.AppendBool(dst, m.Recovering), m.Form)
		dst = le.AppendUint64(dst, m.Echo)
	case FormGenesis:
		dst = append(dst, m.Size, byte(m.Service))
		dst = wire.AppendBool(dst, m.Led)
		dst = appendVector(dst, m.Vector)
	case FormStored:
	case Progress:
		dst = AppendBallot(dst, m.Ballot)
		dst = le.AppendUint64(dst, uint64(m.Held))
		dst = wire.AppendBool(dst, m.Gap)
		dst = wire.AppendBool(dst, m.Busy)
	case RejoinNotice:
		dst = AppendBallot(dst, m.Ballot)
		dst = le.AppendUint64(dst, m.Epoch)
		dst = appendIncarnation(dst, m.Chosen)
	case RejoinRequest:
		dst = AppendBallot(dst, m.Ballot)
		dst = le.AppendUint64(dst, m.Prev)
	case Started:
		dst = AppendHolding(dst, m.Holding)
	case ReceiptRequest:
		dst = AppendBallot(le.AppendUint64(dst, uint64(m.Slot)), m.Origin)
	case Receipt:
		dst = AppendBallot(le.AppendUint64(dst, uint64(m.Slot)), m.Origin)
		dst = wire.AppendBytes(dst, m.Replies)
	case Remembered:
		dst = le.AppendUint64(dst, m.Nonce)
		dst = AppendHolding(dst, m.Holding)
	case Report:
		dst = le.AppendUint32(dst, m.Level)
		dst = appendClock(dst, m.Clock)
		dst = le.AppendUint64(dst, m.FreeDisk)
		dst = le.AppendUint64(dst, m.MemoryLimit)
		dst = le.AppendUint64(dst, uint64(m.DigestSlot))
		dst = le.AppendUint64(dst, m.Digest)
		dst = le.AppendUint64(dst, uint64(m.Reload))
	case Lease:
		dst = m.append(dst)
	case ValueRequest:
		dst = m.append(dst)
	case ValueReply:
		dst = m.append(dst)
	case Standing:
		dst = m.append(dst)
	case Permission:
		dst = m.append(dst)
	case Joined:
		dst = le.AppendUint64(dst, uint64(m.Wall))
	case Profile:
		dst = wire.AppendBytes(le.AppendUint64(wire.AppendBool(dst, m.CannotArchive), m.MaxMemory), m.Flags)
	case MemberNotice:
		dst = appendMembership(dst, &m.Membership)
	case Requests:
		dst = m.append(dst)
	case Notices:
		dst = m.append(dst)
	case ReadRequest:
		dst = m.append(dst)
	case ReadIndex:
		dst = le.AppendUint64(le.AppendUint64(m.append(dst), uint64(m.Slot)), uint64(m.Time))
	case Working:
		dst = AppendBallot(dst, m.Ballot)
	case Samples:
		dst = wire.AppendBytes(dst, m.List)
	default:
		panic(fmt.Sprintf("paxos: no encoding for %T", m))
	}
	return dst
}

// readMessage reads the fields of a message of kind k. Errors stay in r.
func readMessage(r *wire.Reader, k messageKind) Message {
	switch k {
	case kindPreVote:
		return PreVote{Ballot: ReadBallot(r), Commit: Slot(r.Uint64())}
	case kindPreVoteReply:
		return PreVoteReply{Ballot: ReadBallot(r), Granted: r.Bool(), Promised: ReadBallot(r)}
	case kindPrepare:
		return Prepare{Ballot: ReadBallot(r), From: Slot(r.Uint64())}
	case kindPromise:
		m := Promise{
			Ballot: ReadBallot(r), From: Slot(r.Uint64()), Commit: Slot(r.Uint64()),
			LogStart: Slot(r.Uint64()), Clock: readClock(r), More: r.Bool(),
		}
		n := r.Count(ballotBytes + 1 + 4)
		for i := range n {
			m.Entries = append(m.Entries, Entry{
				Slot: m.From + Slot(i), Ballot: ReadBallot(r), Kind: readKind(r), Value: r.Bytes(MaxValueBytes),
			})
			checkValue(r, &m.Entries[i])
		}
		return m
	case kindNack:
		return Nack{Ballot: ReadBallot(r), Promised: ReadBallot(r)}
	case kindAccept, kindAcceptBlocked:
		m := Accept{Ballot: ReadBallot(r), Commit: Slot(r.Uint64()), Round: r.Uint64(), First: Slot(r.Uint64()), Blocked: k == kindAcceptBlocked}
		n := r.Count(1 + 4)
		for i := range n {
			m.Entries = append(m.Entries, Entry{
				Slot: m.First + Slot(i), Ballot: m.Ballot, Kind: readKind(r), Value: r.Bytes(MaxValueBytes),
			})
			checkValue(r, &m.Entries[i])
		}
		return m
	case kindAccepted:
		return Accepted{Ballot: ReadBallot(r), Through: Slot(r.Uint64())}
	case kindHeartbeat:
		return Heartbeat{Ballot: ReadBallot(r), Commit: Slot(r.Uint64()), Round: r.Uint64()}
	case kindHeartbeatAck:
		return HeartbeatAck{Ballot: ReadBallot(r), Round: r.Uint64(), Held: Slot(r.Uint64()), Gap: r.Bool(), Busy: r.Bool()}
	case kindTakeover:
		return Takeover{Ballot: ReadBallot(r)}
	case kindSnapshotChunk:
		m := SnapshotChunk{Ballot: ReadBallot(r), Slot: Slot(r.Uint64())}
		copy(m.Digest[:], r.Fixed(len(m.Digest)))
		m.Size, m.Offset, m.Data = r.Uint64(), r.Uint64(), r.Bytes(maxChunkBytes)
		return m
	case kindSnapshotAck, kindSnapshotAckWindow:
		return readSnapshotAck(r, k)
	case kindSnapshotReferral:
		return readSnapshotReferral(r)
	case kindFormHello:
		return FormHello{Size: r.Uint8(), Service: Service(r.Uint8()), Recovering: r.Bool(), Form: r.Bool(), Echo: r.Uint64()}
	case kindFormGenesis:
		return FormGenesis{Size: r.Uint8(), Service: Service(r.Uint8()), Led: r.Bool(), Vector: readVector(r)}
	case kindFormStored:
		return FormStored{}
	case kindProgress:
		return Progress{Ballot: ReadBallot(r), Held: Slot(r.Uint64()), Gap: r.Bool(), Busy: r.Bool()}
	case kindRejoinNotice:
		return RejoinNotice{Ballot: ReadBallot(r), Epoch: r.Uint64(), Chosen: readIncarnation(r)}
	case kindRejoinRequest:
		return RejoinRequest{Ballot: ReadBallot(r), Prev: r.Uint64()}
	case kindStarted:
		return Started{ReadHolding(r)}
	case kindReceiptRequest:
		return ReceiptRequest{Slot: Slot(r.Uint64()), Origin: ReadBallot(r)}
	case kindReceipt:
		return Receipt{Slot: Slot(r.Uint64()), Origin: ReadBallot(r), Replies: r.Bytes(MaxValueBytes)}
	case kindRemembered:
		return Remembered{Nonce: r.Uint64(), Holding: ReadHolding(r)}
	case kindReport:
		return Report{
			Level: r.Uint32(), Clock: readClock(r), FreeDisk: r.Uint64(), MemoryLimit: r.Uint64(),
			DigestSlot: Slot(r.Uint64()), Digest: r.Uint64(), Reload: Slot(r.Uint64()),
		}
	case kindLease:
		return readLease(r)
	case kindValueRequest:
		return readValueRequest(r)
	case kindValueReply:
		return readValueReply(r)
	case kindStanding:
		return readStanding(r)
	case kindStandingVerified:
		return readVerifiedStanding(r)
	case kindPermission:
		return readPermission(r)
	case kindJoined:
		return Joined{Wall: r.Int64()}
	case kindProfile:
		return Profile{CannotArchive: r.Bool(), MaxMemory: r.Uint64(), Flags: r.Bytes(maxProfileBytes)}
	case kindMemberNotice:
		return MemberNotice{readMembership(r)}
	case kindRequests:
		return readRequests(r)
	case kindNotices:
		return readNotices(r)
	case kindReadRequest:
		return readReadRequest(r)
	case kindReadIndex:
		return ReadIndex{readReadRequest(r), Slot(r.Uint64()), r.Int64()}
	case kindWorking:
		return Working{ReadBallot(r)}
	case kindSamples:
		return Samples{r.Bytes(maxChunkBytes)}
	}
	r.Fail(fmt.Errorf("message of kind %d: %w", k, release.ErrOther))
	return nil
}

// maxChunkBytes limits the data of one SnapshotChunk.
const maxChunkBytes = 4 << 20

// ballotBytes is the length of an encoded ballot.
const ballotBytes = 9

// AppendBallot appends round u64 | replica u8.
func AppendBallot(dst []byte, b Ballot) []byte {
	dst = le.AppendUint64(dst, b.Round)
	return append(dst, byte(b.Replica))
}

// ReadBallot is the inverse of AppendBallot.
func ReadBallot(r *wire.Reader) Ballot {
	return Ballot{Round: r.Uint64(), Replica: readReplica(r)}
}

func readReplica(r *wire.Reader) ReplicaID {
	id := r.Uint8()
	if id >= MaxReplicas {
		r.Fail(fmt.Errorf("%w: replica %d, the highest is %d", wire.ErrBadValue, id, MaxReplicas-1))
		return 0
	}
	return ReplicaID(id)
}

func readKind(r *wire.Reader) Kind {
	k := Kind(r.Uint8())
	switch {
	case r.Err() == nil && k > KindPermit:
		r.Fail(fmt.Errorf("entry of kind %d: %w", k, release.ErrOther))
	case !k.valid():
		r.Fail(fmt.Errorf("%w: entry kind %d", wire.ErrBadValue, k))
	}
	return k
}

func appendIncarnation(dst []byte, l Incarnation) []byte {
	dst = le.AppendUint64(dst, l.Epoch)
	return le.AppendUint64(dst, l.Nonce)
}

func readIncarnation(r *wire.Reader) Incarnation {
	return Incarnation{Epoch: r.Uint64(), Nonce: r.Uint64()}
}

// AppendHolding appends boot u64 | boot id u64 | last slot u64 | promised ballot.
func AppendHolding(dst []byte, h Holding) []byte {
	dst = le.AppendUint64(dst, h.Boot)
	dst = le.AppendUint64(dst, h.BootID)
	dst = le.AppendUint64(dst, uint64(h.Last))
	return AppendBallot(dst, h.Promised)
}

// ReadHolding is the inverse of AppendHolding.
func ReadHolding(r *wire.Reader) Holding {
	return Holding{Boot: r.Uint64(), BootID: r.Uint64(), Last: Slot(r.Uint64()), Promised: ReadBallot(r)}
}

// appendVector appends a count byte and the incarnations, without zero incarnations at the
// end.
func appendVector(dst []byte, v Vector) []byte {
	n := len(v)
	for n > 0 && v[n-1] == (Incarnation{}) {
		n--
	}
	dst = append(dst, byte(n))
	for _, l := range v[:n] {
		dst = appendIncarnation(dst, l)
	}
	return dst
}

// readVector is the inverse of appendVector.
func readVector(r *wire.Reader) Vector {
	var v Vector
	n := int(r.Uint8())
	if n > len(v) {
		r.Fail(fmt.Errorf("%w: vector of %d incarnations, at most %d", wire.ErrBadValue, n, len(v)))
		return v
	}
	for i := range n {
		v[i] = readIncarnation(r)
	}
	if n > 0 && v[n-1] == (Incarnation{}) {
		r.Fail(fmt.Errorf("%w: vector of %d incarnations with nothing at its end", wire.ErrBadValue, n))
	}
	return v
}

// AppendEntry appends the encoding of e for the log:
//
//	slot u64 | ballot | kind u8 | value, up to the end
func AppendEntry(dst []byte, e Entry) []byte { return append(AppendEntryHead(dst, e), e.Value...) }

// EntryHeadBytes is the length of the fields before the value.
const EntryHeadBytes = 8 + ballotBytes + 1

// AppendEntryHead appends the fields of e before the value.
func AppendEntryHead(dst []byte, e Entry) []byte {
	dst = le.AppendUint64(dst, uint64(e.Slot))
	dst = AppendBallot(dst, e.Ballot)
	return append(dst, byte(e.Kind))
}

// DecodeEntry is the inverse of AppendEntry. The value aliases b.
func DecodeEntry(b []byte) (Entry, error) {
	r := wire.NewReader(b)
	e := Entry{Slot: Slot(r.Uint64()), Ballot: ReadBallot(r), Kind: readKind(r)}
	e.Value = r.Fixed(r.Len())
	checkValue(r, &e)
	if r.Err() == nil && (e.Slot == 0 || !e.Ballot.Valid()) {
		r.Fail(fmt.Errorf("%w: entry of slot %d under ballot %v", wire.ErrBadValue, e.Slot, e.Ballot))
	}
	if err := r.Close(); err != nil {
		return Entry{}, fmt.Errorf("log entry: %w", err)
	}
	return e, nil
}

// checkValue fails the reader of an entry whose Change or Permit cannot be decoded.
func checkValue(r *wire.Reader, e *Entry) {
	var err error
	switch {
	case r.Err() != nil:
	case e.Kind == KindChange:
		_, err = DecodeChange(e.Value)
	case e.Kind == KindPermit:
		_, err = DecodePermit(e.Value)
	}
	if err != nil {
		r.Fail(err)
	}
}
