// Package geo maps places on the earth to the scores that Redis gives them, and finds the
// scores near an area.
//
// All results are equal on every processor. The functions come from package portable, and a
// product stands in a conversion wherever the compiler could fuse it with an addition.
package geo

import (
	"math"

	"diskv/internal/redis/lua/portable"
)

const (
	earthRadius = 6372797.560856 // m
	degree      = math.Pi / 180
	finest      = 26 // bits of a score for each axis
)

// axis is a range of degrees around zero, given by its upper end.
type axis float64

const (
	longitudes axis = 180
	latitudes  axis = 85.05112878 // of a square Mercator map
	poleToPole axis = 90
)

// cell returns the number of the cell with a coordinate, among 2^level cells.
func (a axis) cell(degrees float64, level int) uint32 {
	return uint32((degrees + float64(a)) / float64(2*a) * float64(int(1)<<level))
}

// edge returns the coordinate at which a cell begins.
func (a axis) edge(cell uint32, level int) float64 {
	return float64(float64(cell)/float64(int(1)<<level)*float64(2*a)) - float64(a)
}

// middle returns the coordinate of one of the finest cells.
func (a axis) middle(cell uint32) float64 {
	return min((a.edge(cell, finest)+a.edge(cell+1, finest))/2, float64(a))
}

// lanes has the masks with alternating runs of 1, 2, 4, ... bits.
var lanes = [...]uint64{math.MaxUint64 / 3, math.MaxUint64 / 5, math.MaxUint64 / 17, math.MaxUint64 / 257, math.MaxUint64 / 65537, math.MaxUint32}

// interleave puts x into the odd bits, and y into the even bits.
func interleave(x, y uint32) uint64 {
	spread := func(v uint64) uint64 {
		for i := 4; i >= 0; i-- {
			v = (v | v<<(1<<i)) & lanes[i]
		}
		return v
	}
	return spread(uint64(x))<<1 | spread(uint64(y))
}

func evenBits(v uint64) uint32 {
	v &= lanes[0]
	for i := range 5 {
		v = (v | v>>(1<<i)) & lanes[i+1]
	}
	return uint32(v)
}

// Point is a place, in degrees.
type Point struct{ Longitude, Latitude float64 }

// Valid reports whether the point has a score. All other functions need valid points.
func (p Point) Valid() bool {
	return math.Abs(p.Longitude) <= float64(longitudes) && math.Abs(p.Latitude) <= float64(latitudes)
}

// Score returns the number of the point's cell, which is less than a metre wide.
func (p Point) Score() float64 {
	return float64(interleave(longitudes.cell(p.Longitude, finest), latitudes.cell(p.Latitude, finest)))
}

// At returns the middle of the cell with a score. Any number gives a valid point.
func At(score float64) Point {
	var bits uint64
	switch { // a conversion out of range would depend on the processor
	case score < 0:
		bits = uint64(int64(max(score, math.MinInt64)))
	case score < 1<<64:
		bits = uint64(score)
	}
	return Point{longitudes.middle(evenBits(bits >> 1)), latitudes.middle(evenBits(bits))}
}

// AppendHash appends a standard geohash of 11 letters. As in Redis, the last one is 0.
func (p Point) AppendHash(dst []byte) []byte {
	const letters = "0123456789bcdefghjkmnpqrstuvwxyz"
	bits := interleave(longitudes.cell(p.Longitude, finest), poleToPole.cell(p.Latitude, finest))
	for shift := 2*finest - 5; shift >= 0; shift -= 5 {
		dst = append(dst, letters[bits>>shift&31])
	}
	return append(dst, '0')
}

func radians(degrees float64) float64 { return float64(degrees * degree) }

// angles returns the differences in longitude and latitude, in radians.
func angles(p, q Point) (across, along float64) {
	return math.Abs(radians(q.Longitude) - radians(p.Longitude)), math.Abs(radians(q.Latitude) - radians(p.Latitude))
}

// Distance returns the metres between two points, by the haversine formula.
func Distance(p, q Point) float64 {
	across, along := angles(p, q)
	if across == 0 {
		return earthRadius * along
	}
	x, y := portable.Sin(across/2), portable.Sin(along/2)
	haversine := float64(y*y) + float64(portable.Cos(radians(p.Latitude))*portable.Cos(radians(q.Latitude))*x*x)
	return 2 * earthRadius * portable.Asin(math.Sqrt(min(haversine, 1)))
}

// mostDistance is a cheap upper bound of Distance.
func mostDistance(p, q Point) float64 {
	cos := func(degrees float64) float64 { // at least the cosine
		square := float64(radians(degrees) * radians(degrees))
		return 1 - float64(square/2) + float64(square*square/24)
	}
	across, along := angles(p, q)
	sine := math.Sqrt(float64(along*along)+float64(cos(p.Latitude)*cos(q.Latitude)*across*across)) / 2
	const rounding = 1 + 1e-9
	return 2 * earthRadius * rounding * (sine + float64(sine*sine*sine)) // the sum is at least the inverse sine
}

// leastDistance is a cheap lower bound of Distance.
func leastDistance(p, q Point) float64 {
	sin := func(x float64) float64 { return x - float64(x*x*x/6) } // at most the sine
	cos := func(degrees float64) float64 { return sin(radians(90 - math.Abs(degrees))) }
	across, along := angles(p, q)
	x, y := sin(float64(min(across, 2*math.Pi-across)/2)), sin(float64(along/2))
	const rounding = 1e-3 // m
	return float64(2*earthRadius*math.Sqrt(float64(y*y)+float64(cos(p.Latitude)*cos(q.Latitude)*x*x))) - rounding
}
