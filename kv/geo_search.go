package kv

import (
	"cmp"
	"slices"

	"diskv/internal/geo"
	"diskv/internal/resp"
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
	c      *call
	syntax geoSyntax
	places sortedSet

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
func geoSearch(syntax geoSyntax) func(*call) {
	return func(c *call) {
		if c.checking() {
			return
		}
		q := geoQuery{c: c, syntax: syntax, places: c.sortedSet(c.args[c.spec.LastKey]), destination: c.spec.LastKey - 1}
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
	c, i, ok := q.c, q.c.spec.LastKey+1, true
	switch q.syntax {
	case aroundPoint:
		i, ok = 6, q.parsePoint(2) && q.parseCircle(4)
	case aroundMember:
		i, ok = 5, !q.places.existed || q.parseMember(2) && q.parseCircle(3)
	}
	for values := 0; ok && i < len(c.args); i += 1 + values {
		values, ok = q.parseOption(i)
	}
	switch modern := q.syntax == areaInOptions; {
	case !ok:
	case q.destination != 0 && q.extras() > 0:
		subject := "STORE option in GEORADIUS"
		if modern {
			subject = "GEOSEARCHSTORE"
		}
		c.fail("ERR " + subject + " is not compatible with WITHDIST, WITHHASH and WITHCOORD options")
	case modern && !q.fromMember && !q.fromPoint:
		c.fail("ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for " + string(c.args[0]))
	case modern && !q.circle && !q.area.Box:
		c.fail("ERR exactly one of BYRADIUS and BYBOX can be specified for " + string(c.args[0]))
	case q.anyFirst && q.count == 0:
		c.fail("ERR the ANY argument requires COUNT argument")
	default:
		return true
	}
	return false
}

// parseOption parses the option at argument i, and returns the number of its values.
func (q *geoQuery) parseOption(i int) (values int, ok bool) {
	c, modern := q.c, q.syntax == areaInOptions
	switch arg, left := c.args[i], len(c.args)-i-1; {
	case is(arg, "WITHDIST"):
		q.withDistance = true
	case is(arg, "WITHHASH"):
		q.withHash = true
	case is(arg, "WITHCOORD"):
		q.withPosition = true
	case is(arg, "ANY"):
		q.anyFirst = true
	case is(arg, "ASC"):
		q.direction = 1
	case is(arg, "DESC"):
		q.direction = -1
	case is(arg, "COUNT") && left >= 1:
		if _, ok = c.integer(i + 1); ok {
			q.count, ok = c.atLeast(i+1, 1, "ERR COUNT must be > 0")
		}
		return 1, ok
	case !modern && c.spec.IsWrite() && (is(arg, "STORE") || is(arg, "STOREDIST")) && left >= 1:
		q.destination, q.storeDistance = i+1, is(arg, "STOREDIST")
		return 1, true
	case modern && c.spec.IsWrite() && is(arg, "STOREDIST"):
		q.storeDistance = true
	case modern && is(arg, "FROMMEMBER") && left >= 1 && !q.fromPoint:
		return 1, q.parseMember(i + 1)
	case modern && is(arg, "FROMLONLAT") && left >= 2 && !q.fromMember:
		return 2, q.parsePoint(i + 1)
	case modern && is(arg, "BYRADIUS") && left >= 2 && !q.area.Box:
		return 2, q.parseCircle(i + 1)
	case modern && is(arg, "BYBOX") && left >= 3 && !q.circle:
		return 3, q.parseBox(i + 1)
	default:
		c.fail(errSyntax)
		return 0, false
	}
	return 0, true
}

func (q *geoQuery) parsePoint(i int) bool {
	q.area.Centre, q.fromPoint = q.c.point(i)
	return q.fromPoint
}

func (q *geoQuery) parseMember(i int) bool {
	centre, found := q.places.position(q.c.args[i])
	if q.area.Centre, q.fromMember = centre, found || !q.places.existed; !q.fromMember {
		q.c.fail("ERR could not decode requested zset member")
	}
	return q.fromMember
}

// parseCircle parses "radius unit".
func (q *geoQuery) parseCircle(i int) bool {
	q.circle = true
	radius, ok := q.c.double(i, "ERR need numeric radius")
	if radius < 0 {
		q.c.fail("ERR radius cannot be negative")
		return false
	}
	return ok && q.parseUnit(i+1, radius, radius)
}

// parseBox parses "width height unit".
func (q *geoQuery) parseBox(i int) bool {
	q.area.Box = true
	width, ok := q.c.double(i, "ERR need numeric width")
	if !ok {
		return false
	}
	height, ok := q.c.double(i+1, "ERR need numeric height")
	if ok && min(width, height) < 0 {
		q.c.fail("ERR height or width cannot be negative")
		return false
	}
	return ok && q.parseUnit(i+2, width/2, height/2)
}

// parseUnit parses the unit of the area's size.
func (q *geoQuery) parseUnit(i int, east, north float64) (ok bool) {
	q.unit, ok = q.c.lengthUnit(i)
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
	scored
	distance float64 // in metres
	number   int     // decides between equal distances
}

func (q *geoQuery) find() (found []geoMatch) {
	z, work := &q.places, workEntry+workDistance
	if !z.existed || !q.c.spend(workDistance) {
		return nil
	}
	if q.area.Box {
		work += workDistance
	}
	for _, span := range q.area.Spans() {
		for m := range z.ranks(z.below(scoreOrder(span.From)), z.below(scoreOrder(span.To)), false) {
			p := geo.At(m.score)
			if !q.c.spend(workPosition) || !q.area.Near(p) || !q.c.spend(work) {
				continue
			}
			if distance, inside := q.area.Contains(p); inside {
				found = append(found, geoMatch{m, distance, len(found)})
			}
			if q.anyFirst && int64(len(found)) == q.count {
				return found
			}
		}
	}
	return found
}

// order sorts the matches and applies COUNT, which alone asks for the nearest ones.
func (q *geoQuery) order(found []geoMatch) []geoMatch {
	if q.direction == 0 && q.count > 0 && !q.anyFirst {
		q.direction = 1
	}
	if q.direction != 0 && q.c.spend(sortWork(len(found), 0)) {
		slices.SortFunc(found, func(a, b geoMatch) int {
			return cmp.Or(q.direction*cmp.Compare(a.distance, b.distance), a.number-b.number)
		})
	}
	if q.count > 0 {
		return found[:min(int64(len(found)), q.count)]
	}
	return found
}

func (q *geoQuery) store(found []geoMatch) {
	members := make([]scored, len(found))
	for i, m := range found {
		if members[i] = m.scored; q.storeDistance {
			members[i].score = m.distance / q.unit
		}
	}
	event := "georadiusstore"
	if q.syntax == areaInOptions {
		event = "geosearchstore"
	}
	q.c.storeScores(q.c.args[q.destination], members, event)
}

func (q *geoQuery) reply(found []geoMatch) {
	c, extras := q.c, q.extras()
	c.array(len(found))
	for _, m := range found {
		if extras > 0 {
			c.array(1 + extras)
		}
		c.bytes(m.member)
		if q.withDistance {
			c.distance(m.distance / q.unit)
		}
		if q.withHash && c.spend(workScore) {
			c.out = resp.AppendInt(c.out, int64(m.score))
		}
		if q.withPosition {
			c.coordinates(geo.At(m.score))
		}
	}
}
