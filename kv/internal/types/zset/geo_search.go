package zset

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/geo"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// geoSyntax is the way in which a command names its area.
type geoSyntax uint8

const (
	aroundPoint   geoSyntax = iota // key longitude latitude radius unit
	aroundMember                   // key member radius unit
	areaInOptions                  // [destination] key
)

// geoQuery is a search. Its parsing methods return false if the call has failed.
type geoQuery struct {
	c      *command.Call
	syntax geoSyntax
	places draft.SortedSet

	area                          geo.Area
	unit                          float64 // in metres
	fromMember, fromPoint, circle bool

	direction int   // 1 for ASC, -1 for DESC
	count     int64 // 0 means all
	anyFirst  bool  // stop at count places

	withDistance, withHash, withPosition bool
	destination                          int // a position among the arguments, or 0
	storeDistance                        bool
}

// geoSearch returns GEOSEARCH, GEORADIUS or one of their relatives. As in Redis, the
// key's type and members decide between errors, so there is no check without the state.
func geoSearch(syntax geoSyntax) func(*command.Call) {
	return func(c *command.Call) {
		q := geoQuery{c: c, syntax: syntax, places: draft.OpenSortedSet(c, c.Args[c.Spec.LastKey]), destination: c.Spec.LastKey - 1}
		if !q.parse() {
			return
		}
		if found := q.order(q.find()); q.destination != 0 {
			q.store(found)
		} else {
			q.reply(found)
		}
	}
}

func (q *geoQuery) parse() bool {
	c, i, ok := q.c, q.c.Spec.LastKey+1, true
	switch q.syntax {
	case aroundPoint:
		i, ok = 6, q.parsePoint(2) && q.parseCircle(4)
	case aroundMember:
		i, ok = 5, !q.places.Existed || q.parseMember(2) && q.parseCircle(3)
	}
	p := value.OptionsFrom(c, i)
	for p.Check(ok); p.More(); {
		q.parseOption(&p)
	}
	switch modern := q.syntax == areaInOptions; {
	case !p.OK():
	case q.destination != 0 && q.extras() > 0:
		subject := "STORE option in GEORADIUS"
		if modern {
			subject = "GEOSEARCHSTORE"
		}
		c.Fail("ERR " + subject + " is not compatible with WITHDIST, WITHHASH and WITHCOORD options")
	case modern && !q.fromMember && !q.fromPoint && q.area.Corners == nil:
		c.Fail("ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for " + string(c.Args[0]))
	case modern && !q.circle && !q.area.Box && q.area.Corners == nil:
		shapes := "BYRADIUS and BYBOX"
		if c.Has(release.GeoPolygons) {
			shapes = "BYRADIUS, BYBOX and BYPOLYGON"
		}
		c.Fail("ERR exactly one of " + shapes + " can be specified for " + string(c.Args[0]))
	case q.anyFirst && q.count == 0:
		c.Fail("ERR the ANY argument requires COUNT argument")
	default:
		return true
	}
	return false
}

// parseOption parses the next option.
func (q *geoQuery) parseOption(p *value.Options) {
	c, modern := q.c, q.syntax == areaInOptions
	switch {
	case p.Flag("WITHDIST"):
		q.withDistance = true
	case p.Flag("WITHHASH"):
		q.withHash = true
	case p.Flag("WITHCOORD"):
		q.withPosition = true
	case p.Flag("ANY"):
		q.anyFirst = true
	case p.Flag("ASC"):
		q.direction = 1
	case p.Flag("DESC"):
		q.direction = -1
	case p.Takes("COUNT", 1):
		q.count = p.IntegerFrom(1, "ERR COUNT must be > 0")
	case !modern && c.Spec.IsWrite() && p.Takes("STORE", 1):
		q.destination, q.storeDistance = p.Skip(1), false
	case !modern && c.Spec.IsWrite() && p.Takes("STOREDIST", 1):
		q.destination, q.storeDistance = p.Skip(1), true
	case modern && c.Spec.IsWrite() && p.Flag("STOREDIST"):
		q.storeDistance = true
	case !modern:
		p.Fail(command.ErrSyntax)
	case q.area.Corners != nil && (!p.Is("BYPOLYGON") || !c.Uses(release.RepeatedPolygons)): // a polygon excludes all other descriptions of an area
		p.Fail(command.ErrSyntax)
	case !q.fromPoint && !q.fromMember && !q.circle && !q.area.Box && c.Has(release.GeoPolygons) && p.Takes("BYPOLYGON", 2):
		p.Check(q.parsePolygon(p.Skip(1)))
		p.Skip(2 * len(q.area.Corners))
	case !q.fromPoint && p.Takes("FROMMEMBER", 1):
		p.Check(q.parseMember(p.Skip(1)))
	case !q.fromMember && p.Takes("FROMLONLAT", 2):
		p.Check(q.parsePoint(p.Skip(2)))
	case !q.area.Box && p.Takes("BYRADIUS", 2):
		p.Check(q.parseCircle(p.Skip(2)))
	case !q.circle && p.Takes("BYBOX", 3):
		p.Check(q.parseBox(p.Skip(3)))
	default:
		p.Fail(command.ErrSyntax)
	}
}

func (q *geoQuery) parsePoint(i int) bool {
	q.area.Centre, q.fromPoint = point(q.c, i)
	return q.fromPoint
}

func (q *geoQuery) parseMember(i int) bool {
	centre, found := position(&q.places, q.c.Args[i])
	q.area.Centre, q.fromMember = centre, found || !q.places.Existed
	switch {
	case q.fromMember:
	case q.c.Has(release.ValkeyErrors):
		q.c.Fail(fmt.Sprintf("ERR member %s does not exist", command.Cut(q.c.Args[i], value.ShownName)))
	default:
		q.c.Fail("ERR could not decode requested zset member")
	}
	return q.fromMember
}

// parseCircle parses "radius unit".
func (q *geoQuery) parseCircle(i int) bool {
	q.circle = true
	radius, ok := value.ParseDoubleAt(q.c, i, "ERR need numeric radius")
	if radius < 0 {
		q.c.Fail("ERR radius cannot be negative")
		return false
	}
	return ok && q.parseUnit(i+1, radius, radius)
}

// parseBox parses "width height unit".
func (q *geoQuery) parseBox(i int) bool {
	q.area.Box = true
	width, ok := value.ParseDoubleAt(q.c, i, "ERR need numeric width")
	if !ok {
		return false
	}
	height, ok := value.ParseDoubleAt(q.c, i+1, "ERR need numeric height")
	if ok && min(width, height) < 0 {
		q.c.Fail("ERR height or width cannot be negative")
		return false
	}
	return ok && q.parseUnit(i+2, width/2, height/2)
}

// parsePolygon parses "count longitude latitude ...".
func (q *geoQuery) parsePolygon(i int) bool {
	const cornerBytes, cornerWork = 16, 2 * work.Distance
	c := q.c
	n, ok := resp.ParseInt(c.Args[i])
	switch {
	case !ok || n < math.MinInt32 || n > math.MaxInt32:
		c.Fail("ERR invalid number of vertices")
		return false
	case n < 3 || int(n) > (len(c.Args)-i-1)/2:
		c.Fail("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices")
		return false
	case !c.Spend(int(n)*cornerWork) || !c.Budget.Hold(int(n)*cornerBytes):
		return false
	}
	corners := make([]geo.Point, n)
	for k := range corners {
		corners[k], ok = point(c, i+1+2*k)
		if !ok {
			return false
		}
	}
	q.area, q.unit = geo.Polygon(corners, func() { c.Budget.Pass(cornerWork) }), 1
	return true
}

// parseUnit parses the unit of the area's size.
func (q *geoQuery) parseUnit(i int, east, north float64) (ok bool) {
	q.unit, ok = lengthUnit(q.c, i)
	q.area.East, q.area.North = float64(east*q.unit), float64(north*q.unit)
	return ok
}

// extras counts the fields after each member of the reply.
func (q *geoQuery) extras() (n int) {
	for _, with := range [...]bool{q.withDistance, q.withHash, q.withPosition} {
		if with {
			n++
		}
	}
	return n
}

// geoMatch is a member in the area.
type geoMatch struct {
	draft.Scored
	distance float64 // in metres
	number   int     // decides between equal distances
}

// geoMatchBytes is the memory for a geoMatch.
const geoMatchBytes = scoredBytes + 16

func (q *geoQuery) find() (found []geoMatch) {
	const edgeWork = 3
	z, cost := &q.places, work.Entry+work.Distance+edgeWork*len(q.area.Corners)
	if !z.Existed || !q.c.Spend(work.Distance) {
		return nil
	}
	if q.area.Box {
		cost += work.Distance
	}
	for _, span := range q.area.Spans() {
		for m := range z.Ranks(z.Below(draft.ScoreOrder(span.From)), z.Below(draft.ScoreOrder(span.To)), false) {
			p := geo.At(m.Score)
			if !q.c.Spend(work.Position) || !q.area.Near(p) || !q.c.Spend(cost) {
				continue
			}
			if distance, inside := q.contains(p); inside {
				found = draft.Append(q.c, found, geoMatch{m, distance, len(found)}, geoMatchBytes)
			}
			if q.anyFirst && int64(len(found)) == q.count {
				return found
			}
		}
	}
	return found
}

// contains is [geo.Area.Contains], but the distance may be 0 if the query neither shows it nor sorts by it.
func (q *geoQuery) contains(p geo.Point) (distance float64, inside bool) {
	sorts := q.direction != 0 || q.count > 0 && !q.anyFirst
	if !sorts && !q.withDistance && !q.storeDistance && q.area.WellInside(p) {
		return 0, true
	}
	return q.area.Contains(p)
}

// order sorts the matches and applies COUNT, which alone asks for the nearest ones.
func (q *geoQuery) order(found []geoMatch) []geoMatch {
	if q.direction == 0 && q.count > 0 && !q.anyFirst {
		q.direction = 1
	}
	n := len(found)
	if q.count > 0 {
		n = int(min(int64(n), q.count))
	}
	if q.direction != 0 && len(found) > value.FewToSort && draft.MayBatch(q.c) {
		return q.orderMany(found, n)
	}
	if q.direction != 0 && q.c.Spend(work.Sort(len(found), 0)) {
		slices.SortFunc(found, func(a, b geoMatch) int {
			return cmp.Or(q.direction*cmp.Compare(a.distance, b.distance), a.number-b.number)
		})
	}
	return found[:n]
}

// orderMany returns the first n matches in the order of the query.
func (q *geoQuery) orderMany(found []geoMatch, n int) []geoMatch {
	batch := draft.NewBatch(q.c)
	var key, number [8]byte
	for i := 0; i < len(found) && q.c.Going(); i++ {
		binary.BigEndian.PutUint64(key[:], draft.ScoreOrder(float64(q.direction)*found[i].distance))
		binary.BigEndian.PutUint64(number[:], uint64(i))
		batch.Add(key[:], number[:])
	}
	if !batch.Sort(0, n) || !q.c.Budget.Hold(n*geoMatchBytes) {
		return nil
	}
	sorted := make([]geoMatch, 0, n)
	for rank := 0; rank < n && q.c.Spend(work.Gather); rank++ {
		sorted = append(sorted, found[binary.BigEndian.Uint64(batch.At(rank).Value)])
	}
	return sorted
}

func (q *geoQuery) store(found []geoMatch) {
	if !q.c.Budget.Hold(scoredBytes * len(found)) {
		return
	}
	members := make([]draft.Scored, len(found))
	for i, m := range found {
		q.c.Budget.Pass(work.Next)
		members[i] = m.Scored
		if q.storeDistance {
			members[i].Score = m.distance / q.unit
		}
	}
	event := "georadiusstore"
	if q.syntax == areaInOptions {
		event = "geosearchstore"
	}
	storeScores(q.c, q.c.Args[q.destination], members, event)
}

func (q *geoQuery) reply(found []geoMatch) {
	c, extras := q.c, q.extras()
	c.Array(len(found))
	for _, m := range found {
		if !c.Going() {
			return
		}
		if extras > 0 {
			c.Array(1 + extras)
		}
		c.Bytes(m.Member)
		if q.withDistance {
			distance(c, m.distance/q.unit)
		}
		if q.withHash && c.Spend(work.Score) {
			c.Out = resp.AppendInt(c.Out, int64(m.Score))
		}
		if q.withPosition {
			coordinates(c, geo.At(m.Score))
		}
	}
}
