package archive

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"diskv/internal/sys/envelope"
	"diskv/paxos"
	"diskv/replica"
)

// ID identifies the history of one group.
type ID struct {
	Service paxos.Service
	Group   paxos.GroupID
	Cluster paxos.ClusterID
}

// IDOf returns the history to which a member belongs.
func IDOf(member replica.Identity) ID { return ID{member.Service, member.Group, member.Cluster} }

// String returns the name of the history's directory.
func (id ID) String() string {
	return fmt.Sprintf("%v-%d-%016x", id.Service, id.Group, uint64(id.Cluster))
}

// Identity returns the parts of an identity that all members of a group share.
func (id ID) Identity(members int) replica.Identity {
	return replica.Identity{Service: id.Service, Group: id.Group, Cluster: id.Cluster, Size: members}
}

// parseID is the inverse of String. The final comparison covers all errors.
func parseID(name string) (id ID, ok bool) {
	service, numbers, _ := strings.Cut(name, "-")
	for id.Service < paxos.ServiceShardmaster && id.Service.String() != service {
		id.Service++
	}
	_, _ = fmt.Sscanf(numbers, "%d-%x", &id.Group, &id.Cluster)
	return id, id.String() == name
}

// Point is a slot with its date, rounded up to a millisecond. So a restore to the date includes the slot.
type Point struct {
	Slot paxos.Slot `json:"slot"`
	Time time.Time  `json:"time"`
}

func pointOf(p replica.Position) Point {
	return Point{p.Slot, time.Unix(0, p.Date).Add(time.Millisecond - 1).Truncate(time.Millisecond).UTC()}
}

const (
	nameTime  = "20060102T150405.000Z"
	shownTime = "2006-01-02T15:04:05.000Z"
)

// dated reports whether the point has a date. The slots before the first batch of a group have none.
func (p Point) dated() bool { return p.Time.UnixNano() != 0 }

func (p Point) String() string {
	if !p.dated() {
		return fmt.Sprintf("the empty group (slot %d)", p.Slot)
	}
	return fmt.Sprintf("%s (slot %d)", p.Time.Format(shownTime), p.Slot)
}

func (p Point) name() string { return fmt.Sprintf("%020d-%s", p.Slot, p.Time.Format(nameTime)) }

func parsePoint(slot, date string) Point {
	n, _ := strconv.ParseUint(slot, 10, 63)
	t, _ := time.Parse(nameTime, date)
	return Point{paxos.Slot(n), t}
}

// Object describes a snapshot or a segment.
type Object struct {
	First Point // of a segment; zero for a snapshot
	Last  Point
	Size  int64

	// digest is that of the state at Last. It is part of the name even if the object is encrypted. So somebody who
	// can list the archive, and guesses all writes of an object exactly, can confirm that guess.
	digest uint64
	keyID  uint64 // of the public keys; 0 for a plain object
	run    *run   // only in an outline
}

func (o Object) isSegment() bool { return o.First.Slot != 0 }

// name returns the name of the object within its history.
func (o Object) name() string { return o.plainName() + keySuffix(o.keyID) }

func keySuffix(id uint64) string {
	if id == 0 {
		return ""
	}
	return fmt.Sprintf(".%016x%s", id, envelope.Extension)
}

// plainName returns the part of the name that follows from the content.
func (o Object) plainName() string {
	if o.isSegment() {
		return fmt.Sprintf("log/%s-%s-%016x.seg", o.First.name(), o.Last.name(), o.digest)
	}
	return fmt.Sprintf("snapshot/%s-%016x.snap", o.Last.name(), o.digest)
}

// parseObject is the inverse of name. The final comparison covers all errors.
func parseObject(name string) (o Object, ok bool) {
	_, base, _ := strings.Cut(name, "/")
	fields := strings.Split(base, "-")
	if len(fields) == 5 {
		o.First, fields = parsePoint(fields[0], fields[1]), fields[2:]
	}
	if len(fields) != 3 {
		return o, false
	}
	endings := strings.Split(fields[2], ".") // DIGEST.snap or DIGEST.snap.KEYS.enc
	if len(endings) > 2 {
		o.keyID, _ = strconv.ParseUint(endings[2], 16, 64)
	}
	o.Last = parsePoint(fields[0], fields[1])
	o.digest, _ = strconv.ParseUint(endings[0], 16, 64)
	return o, max(o.First.Slot, 1) <= o.Last.Slot && o.name() == name
}
