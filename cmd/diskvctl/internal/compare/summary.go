package compare

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"time"

	"diskv/internal/data/hll"
	"diskv/internal/data/stream"
	"diskv/internal/redis/rdb"
)

// seed is random, so no data can be made to collide.
var seed = maphash.MakeSeed()

// maxDates is the number of dates of fields up to which the tolerance applies to them.
const maxDates = 1024

// Summary describes a key in bounded memory, whatever its encoding and the division of its
// parts. The zero value describes an absent key.
type Summary struct {
	kind    string // as TYPE names it
	foreign bool   // the content is unknown
	length  int
	expiry  int64
	content uint64
	text    *maphash.Hash // of a string in several parts

	dated   int
	dateSum uint64
	dates   []fieldDate // the first maxDates

	head    stream.Head
	counted bool // the head has true counters
	groups  uint64
	// The feed cannot release a deleted entry, and acknowledges it instead. So released ones count
	// only from the first entry on, and only in a stream without gaps.
	first    stream.ID
	released uint64
}

type fieldDate struct {
	field uint64
	date  int64
}

func hash(b []byte) uint64 { return maphash.Bytes(seed, b) }

// mix hashes numbers in their order.
func mix(numbers ...uint64) uint64 {
	b := make([]byte, 0, 64)
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	return hash(b)
}

// Add takes the next part of the key. Fields that have expired by now, in Unix ms, do not count.
func (s *Summary) Add(r *rdb.Record, now int64) {
	v := &r.Value
	if r.First {
		*s = Summary{kind: v.TypeName(), expiry: r.Expiry}
	}
	switch {
	case r.Type == rdb.RecordForeign:
		s.kind, s.foreign = string(r.Foreign), true
	case v.Kind == rdb.KindString:
		s.addString(v.Strings[0], r.First && r.Last)
	case v.Kind == rdb.KindHash:
		s.addFields(v, now)
	case v.Kind == rdb.KindStream:
		s.addStream(v.Stream)
		s.counted = !r.Estimated
	case v.Kind == rdb.KindList, v.Kind == rdb.KindSet, v.Kind == rdb.KindZSet:
		s.addMembers(v)
	case v.Kind == rdb.KindModule:
		s.content = hashOfModule(v)
	default:
		panic(fmt.Sprintf("compare: a value of kind %d has no summary", v.Kind))
	}
	if r.Last && v.Kind == rdb.KindHash && s.length == 0 {
		*s = Summary{}
	}
	if r.Last {
		slices.SortFunc(s.dates, func(a, b fieldDate) int { return cmp.Compare(a.field, b.field) })
	}
}

// addString takes a HyperLogLog by its registers, because reads change its bytes in Redis.
func (s *Summary) addString(b []byte, whole bool) {
	s.length += len(b)
	if !whole {
		if s.text == nil {
			s.text = new(maphash.Hash)
			s.text.SetSeed(seed)
		}
		_, _ = s.text.Write(b)
		s.content = s.text.Sum64()
		return
	}
	s.content = hash(b)
	if sketch, ok := hll.Parse(b); ok {
		if registers := new(hll.Registers); registers.Merge(sketch) {
			s.length, s.content = len(registers), hash(registers[:])+1
		}
	}
}

func (s *Summary) addMembers(v *rdb.Value) {
	for i, member := range v.Strings {
		var place uint64
		if v.Kind == rdb.KindList {
			place = uint64(s.length)
		} else if v.Kind == rdb.KindZSet && v.Scores[i] != 0 { // -0 counts as 0
			place = math.Float64bits(v.Scores[i])
		}
		s.length++
		s.content += mix(hash(member), place)
	}
}

func (s *Summary) addFields(v *rdb.Value, now int64) {
	for i := range len(v.Strings) / 2 {
		field := hash(v.Strings[2*i])
		if v.Dates != nil && v.Dates[i] != 0 {
			if v.Dates[i] <= now {
				continue
			}
			s.dated++
			s.dateSum += mix(field, uint64(v.Dates[i]))
			if s.dated <= maxDates {
				s.dates = append(s.dates, fieldDate{field, v.Dates[i]})
			}
		}
		s.length++
		s.content += mix(field, hash(v.Strings[2*i+1]))
	}
}

// addStream leaves out the times and the read counters of groups, and consumers without pending
// entries. In those even the replicas of Redis and Valkey differ from their primary.
func (s *Summary) addStream(c *stream.Content) {
	for _, e := range c.Entries {
		s.first = cmp.Or(s.first, e.ID)
		s.length++
		s.content += mix(e.ID.Millis, e.ID.Seq, hash(e.Fields))
	}
	s.head = c.Head
	for _, g := range c.Groups {
		name := hash(g.Name)
		s.groups += mix(name, g.Last.Millis, g.Last.Seq)
		for _, p := range g.Pending {
			if sum := mix(name, hash(p.Consumer), p.ID.Millis, p.ID.Seq, uint64(p.Deliveries)); !p.Released() {
				s.groups += sum
			} else if s.length > 0 && !p.ID.Less(s.first) {
				s.released += sum
			}
		}
	}
}

// Difference describes the first difference between the key in A and that in B, or returns "".
// Dates may differ by the tolerance.
func Difference(a, b *Summary, tolerance time.Duration) string {
	near := func(x, y int64) bool { return (x == 0) == (y == 0) && max(x-y, y-x) <= tolerance.Milliseconds() }
	sameDate := func(x, y fieldDate) bool { return x.field == y.field && near(x.date, y.date) }
	switch {
	case a.kind != "" && b.kind == "":
		return "only in A (" + a.kind + ")"
	case a.kind == "" && b.kind != "":
		return "only in B (" + b.kind + ")"
	case a.kind != b.kind:
		return fmt.Sprintf("%s in A, %s in B", a.kind, b.kind)
	case a.foreign:
		return "cannot compare the content of " + a.kind
	case a.length != b.length:
		return fmt.Sprintf("%s of length %d in A, %d in B", a.kind, a.length, b.length)
	case a.content != b.content:
		return a.kind + " with different content"
	case !near(a.expiry, b.expiry):
		return fmt.Sprintf("expires %s in A, %s in B", moment(a.expiry), moment(b.expiry))
	case a.dateSum != b.dateSum && (max(a.dated, b.dated) > maxDates || !slices.EqualFunc(a.dates, b.dates, sameDate)):
		return fmt.Sprintf("fields expire at different times (%d with a date in A, %d in B)", a.dated, b.dated)
	case a.head.Last != b.head.Last:
		return fmt.Sprintf("stream with the last ID %v in A, %v in B", a.head.Last, b.head.Last)
	case a.counted && b.counted && a.head != b.head:
		return "stream with different entries-added or max-deleted-entry-id"
	case a.groups != b.groups, a.released != b.released && cmp.Or(a.head.MaxDeleted, b.head.MaxDeleted) == stream.ID{}:
		return "stream with different groups or pending entries"
	}
	return ""
}

func moment(ms int64) string {
	if ms == 0 {
		return "never"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}
