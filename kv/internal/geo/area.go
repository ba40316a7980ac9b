package geo

import (
	"math"
	"slices"

	"diskv/internal/redis/lua/portable"
)

// Area is a circle, a box or a [Polygon].
type Area struct {
	Centre Point
	Box    bool
	// East and North are the metres from the centre to the border. In a circle both are
	// the radius.
	East, North float64

	Corners         []Point // of a polygon
	lowest, highest Point   // bound the corners
}

// Near reports whether a point may be in the area. It costs far less than Contains.
func (a *Area) Near(p Point) bool {
	if a.Corners != nil {
		return a.withinBounds(p)
	}
	if !a.Box {
		return leastDistance(a.Centre, p) <= a.East
	}
	return a.withinHeight(p) && leastDistance(p, Point{a.Centre.Longitude, p.Latitude}) <= a.East
}

// WellInside reports whether a point is in a circle, and not close to its border. It costs far less than Contains.
func (a *Area) WellInside(p Point) bool {
	return a.Corners == nil && !a.Box && mostDistance(a.Centre, p) <= a.East
}

func (a *Area) withinHeight(p Point) bool {
	return Distance(p, Point{p.Longitude, a.Centre.Latitude}) <= a.North
}

// Contains reports whether a point is in the area, and then its distance from the centre.
// A box has its width at the latitude of the point.
func (a *Area) Contains(p Point) (distance float64, inside bool) {
	if a.Corners != nil {
		return Distance(a.Centre, p), a.encloses(p)
	}
	if a.Box && (!a.withinHeight(p) || Distance(p, Point{a.Centre.Longitude, p.Latitude}) > a.East) {
		return 0, false
	}
	distance = Distance(a.Centre, p)
	return distance, a.Box || distance <= a.East
}

// Span has the scores from From up to, but not including, To.
type Span struct{ From, To float64 }

// Spans returns up to nine cells around the centre that cover the area. Their size and
// order are those of Redis, because an unsorted reply reveals both.
func (a *Area) Spans() []Span {
	if a.Corners != nil {
		return a.polygonSpans()
	}
	rise := a.North / earthRadius / degree
	run := a.East / earthRadius / portable.Cos(radians(math.Abs(a.Centre.Latitude)+rise)) / degree
	x := extent{longitudes, a.Centre.Longitude, a.Centre.Longitude - run, a.Centre.Longitude + run}
	y := extent{latitudes, a.Centre.Latitude, a.Centre.Latitude - rise, a.Centre.Latitude + rise}
	level := a.level()
	if level > 1 && (x.exceedsNeighbours(level) || y.exceedsNeighbours(level)) {
		level--
	}
	return cellsAround(x, y, level)
}

// cellsAround returns the cell of the centre, and the neighbours that the extents reach.
func cellsAround(x, y extent, level int) []Span {
	spans, shift := make([]Span, 0, 9), 2*(finest-level)
	for _, step := range [...]struct{ x, y int }{{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}} {
		if level > 1 && (x.endsBefore(step.x, level) || y.endsBefore(step.y, level)) {
			continue
		}
		cell := interleave(x.neighbour(step.x, level), y.neighbour(step.y, level))
		if span := (Span{float64(cell << shift), float64((cell + 1) << shift)}); !slices.Contains(spans, span) {
			spans = append(spans, span)
		}
	}
	return spans
}

// level estimates the bits for each axis with which a cell is as large as the area.
func (a *Area) level() int {
	const halfEquator = 20037726.37 // m
	reach := a.East
	if a.Box {
		reach = math.Sqrt(float64(a.East*a.East) + float64(a.North*a.North))
	}
	level := -1
	for ; reach < halfEquator && level < finest+2; reach *= 2 {
		level++
	}
	for _, narrower := range [...]float64{66, 80} {
		if math.Abs(a.Centre.Latitude) > narrower {
			level--
		}
	}
	return min(max(level, 1), finest)
}

// extent is the part of an axis that an area covers, in degrees.
type extent struct {
	axis
	centre, low, high float64
}

// neighbour returns the cell that is -1, 0 or 1 steps from the centre. The axis is a ring.
func (e extent) neighbour(step, level int) uint32 {
	cell := e.cell(e.centre, level)
	if step == 0 {
		return cell // the upper end of the axis has an extra cell
	}
	return (cell + uint32(step)) & (1<<level - 1)
}

func (e extent) exceedsNeighbours(level int) bool {
	return e.low < e.edge(e.neighbour(-1, level), level) || e.high > e.edge(e.neighbour(1, level)+1, level)
}

// endsBefore reports whether the extent stays out of a neighbour.
func (e extent) endsBefore(step, level int) bool {
	cell := e.cell(e.centre, level)
	return step < 0 && e.low > e.edge(cell, level) || step > 0 && e.high < e.edge(cell+1, level)
}
