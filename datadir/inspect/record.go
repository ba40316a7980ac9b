package inspect

import (
	"time"

	"diskv/internal/state/origin"
	"diskv/kv"
	"diskv/paxos"
	"diskv/wal"
)

// The kinds of records, used in [Record.Kind] and in filters.
const (
	KindHeader   = "header"   // the first frame of a segment; repeats the newest state
	KindMark     = "mark"     // a sync mark: everything before it is durable
	KindState    = "state"    // promise, commit index and incarnations
	KindNoop     = "noop"     // an accepted value that fills a gap
	KindBatch    = "batch"    // an accepted batch of commands
	KindRejoin   = "rejoin"   // accepted: the group readmits a member with another disk
	KindLevel    = "level"    // accepted: the feature level of the group rises
	KindChange   = "change"   // accepted: the members of the group change
	KindPermit   = "permit"   // accepted: a member may give up its data, or no longer
	KindSnapshot = "snapshot" // the header of a snapshot file
	KindKey      = "key"      // a string, or an element of a collection, in a snapshot
	KindSession  = "session"  // a session in a snapshot
	KindScript   = "script"   // a script or library in a snapshot
	KindImage    = "image"    // any other record of a snapshot
	KindUnknown  = "unknown"  // valid checksum, but it does not decode
)

// Kinds lists all kinds in the order of their explanations.
var Kinds = []string{
	KindHeader, KindState, KindMark, KindBatch, KindNoop, KindRejoin, KindLevel, KindChange, KindPermit,
	KindSnapshot, KindKey, KindSession, KindScript, KindImage, KindUnknown,
}

// Record describes one record of a log or a snapshot.
type Record struct {
	Segment uint64 `json:"segment,omitempty"`
	Offset  int64  `json:"offset,omitempty"` // in the segment file
	Index   uint64 `json:"index,omitempty"`
	Kind    string `json:"kind"`
	Bytes   int    `json:"bytes"` // size of the record without its frame
	// Accepted entries have a slot, the ballot of the accept, and the commit index in the
	// record.
	Slot   uint64 `json:"slot,omitempty"`
	Ballot string `json:"ballot,omitempty"`
	Commit uint64 `json:"commit,omitempty"`
	// Batches have the time of their leader and the ballot of the first proposal.
	Time     *time.Time `json:"time,omitempty"`
	Origin   string     `json:"origin,omitempty"`
	Commands []Command  `json:"commands,omitempty"`
	// Others is the number of commands that the filter excluded.
	Others   int         `json:"others,omitempty"`
	State    *State      `json:"state,omitempty"`
	Rejoin   *Rejoin     `json:"rejoin,omitempty"`
	Level    string      `json:"level,omitempty"`
	Change   *Membership `json:"change,omitempty"` // the result
	Permit   *Permit     `json:"permit,omitempty"`
	Snapshot *Snapshot   `json:"snapshot,omitempty"`
	Item     *Item       `json:"item,omitempty"`
	Source   *Text       `json:"source,omitempty"` // of a script or library
	// Definition is set for the record of a search index.
	Definition *Definition `json:"definition,omitempty"`
	// Image is the kind of any other snapshot record, and Count its count.
	Image string `json:"image,omitempty"`
	Count uint32 `json:"count,omitempty"`
	// Problem is the decoding error, if any.
	Problem string `json:"problem,omitempty"`

	content content      // of a log record
	key     []byte       // the key of a snapshot record
	session kv.SessionID // the session of a snapshot record
}

// State describes the hard state of a replica.
type State struct {
	Promised     string   `json:"promised"`
	Commit       uint64   `json:"commit"`
	Recovering   bool     `json:"recovering,omitempty"`
	Incarnations []string `json:"incarnations"` // incarnation of each member's disk: epoch/nonce
	// Membership is set in the snapshots of a group that has changed.
	Membership *Membership `json:"membership,omitempty"`
}

// Rejoin describes the readmission of a member with a new incarnation of its disk.
type Rejoin struct {
	Member      uint8  `json:"member"`
	Incarnation string `json:"incarnation"` // epoch/nonce
}

// Permit describes the beginning or the end of a member's permission to give up its data.
type Permit struct {
	Member uint8 `json:"member"`
	Ends   bool  `json:"ends,omitempty"`
}

// Item describes a key or a session in a snapshot.
type Item struct {
	DB          uint8  `json:"db,omitempty"`
	Key         *Text  `json:"key,omitempty"`
	Type        string `json:"type,omitempty"` // of the value, as TYPE returns it
	Value       *Text  `json:"value,omitempty"`
	Element     []Text `json:"element,omitempty"`          // replaces Value in a collection
	Changed     uint64 `json:"changed,omitempty"`          // slot of the key's last change
	Expiry      int64  `json:"expires_ms,omitempty"`       // milliseconds since the Unix epoch
	FieldExpiry int64  `json:"field_expires_ms,omitempty"` // the same for the field in Element
	Session     string `json:"session,omitempty"`
	Seq         uint64 `json:"seq,omitempty"`
	Shard       uint16 `json:"shard"`
}

// describer converts records to their descriptions.
type describer struct {
	show      int   // visible bytes of a value; -1 means all
	db        uint8 // database of the next keys of an image
	arriving  bool  // they belong to an unfinished shard
	reader    kv.ImageReader
	uploads   uploads
	lostValue error // the first one of the image

	// Of the last run.
	run       origin.Head
	runClient string
}

// record describes a frame of the log.
func (d *describer) record(f *frame) *Record {
	c, err := f.decode()
	rec := &Record{Segment: f.segment, Offset: f.offset, Index: f.Index, Bytes: len(f.Payload), content: c}
	if f.Type == wal.TypeData {
		rec.Slot = f.Tag
	}
	if c.entry != nil {
		rec.Ballot, rec.Commit = c.entry.Ballot.String(), uint64(c.entry.Commit)
	}
	switch {
	case err != nil:
		rec.Kind, rec.Problem = KindUnknown, err.Error()
	case f.Type == wal.TypeMark:
		rec.Kind = KindMark
	case f.Type == wal.TypeHeader:
		rec.Kind, rec.State = KindHeader, stateOf(*c.state)
	case c.state != nil:
		rec.Kind, rec.State = KindState, stateOf(*c.state)
	case c.entry.Kind == paxos.KindRejoin:
		rec.Kind, rec.Rejoin = KindRejoin, &Rejoin{Member: uint8(c.rejoin.Replica), Incarnation: c.rejoin.Incarnation.String()}
	case c.entry.Kind == paxos.KindPermit:
		rec.Kind, rec.Permit = KindPermit, &Permit{Member: uint8(c.permit.Member), Ends: c.permit.Slot != 0}
	case c.entry.Kind == paxos.KindLevel:
		rec.Kind, rec.Level = KindLevel, c.level.String()
	case c.entry.Kind == paxos.KindChange:
		rec.Kind, rec.Change = KindChange, membershipOf(&c.change.Membership)
	case c.entry.Kind == paxos.KindBatch:
		rec.Kind, rec.Time, rec.Origin = KindBatch, new(time.Unix(0, c.batch.WallTime()).UTC()), c.batch.Origin.String()
		for _, encoded := range c.batch.Commands {
			rec.Commands = append(rec.Commands, d.command(encoded))
		}
	default:
		rec.Kind = KindNoop
	}
	return rec
}

func stateOf(h paxos.HardState) *State {
	s := &State{Promised: h.Promised.String(), Commit: uint64(h.Commit), Recovering: h.Recovering, Incarnations: []string{}}
	s.Membership = membershipOf(h.Members)
	n := len(h.Vector)
	for n > 0 && h.Vector[n-1] == (paxos.Incarnation{}) {
		n--
	}
	for _, l := range h.Vector[:n] {
		s.Incarnations = append(s.Incarnations, l.String())
	}
	return s
}
