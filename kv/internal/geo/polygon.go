package geo

import (
	"math"

	"diskv/internal/redis/lua/portable"
)

// Polygon returns the area within straight lines between corners, on a map of longitudes and
// latitudes. Distances count from the corners' centre of mass. pass is called for each corner.
func Polygon(corners []Point, pass func()) Area {
	a := Area{Corners: corners, lowest: corners[0], highest: corners[0]}
	var x, y, z float64
	for _, p := range corners {
		a.lowest = Point{min(a.lowest.Longitude, p.Longitude), min(a.lowest.Latitude, p.Latitude)}
		a.highest = Point{max(a.highest.Longitude, p.Longitude), max(a.highest.Latitude, p.Latitude)}
		across, along := radians(p.Longitude), radians(p.Latitude)
		x += float64(portable.Cos(along) * portable.Cos(across))
		y += float64(portable.Cos(along) * portable.Sin(across))
		z += portable.Sin(along)
		pass()
	}
	a.Centre = Point{portable.Atan2(y, x) / degree, portable.Atan2(z, math.Sqrt(float64(x*x)+float64(y*y))) / degree}
	for _, p := range [...]Point{a.lowest, a.highest, {a.lowest.Longitude, a.highest.Latitude}, {a.highest.Longitude, a.lowest.Latitude}} {
		a.East = max(a.East, Distance(a.Centre, p))
	}
	return a
}

func (a *Area) withinBounds(p Point) bool {
	return p.Longitude >= a.lowest.Longitude && p.Longitude <= a.highest.Longitude &&
		p.Latitude >= a.lowest.Latitude && p.Latitude <= a.highest.Latitude
}

// encloses reports whether a ray from a point to the east crosses an odd number of edges.
func (a *Area) encloses(p Point) (inside bool) {
	from := a.Corners[len(a.Corners)-1]
	for _, to := range a.Corners {
		if (from.Latitude > p.Latitude) != (to.Latitude > p.Latitude) {
			crossing := to.Longitude + (from.Longitude-to.Longitude)*(p.Latitude-to.Latitude)/(from.Latitude-to.Latitude)
			inside = inside != (p.Longitude < crossing)
		}
		from = to
	}
	return inside
}

// polygonSpans is Spans for a polygon. Its centre may lie far from its middle, and even off the map.
func (a *Area) polygonSpans() []Span {
	onMap := func(degrees float64, on axis) float64 { return max(-float64(on), min(degrees, on.middle(1<<finest-1))) }
	x := extent{longitudes, onMap(a.Centre.Longitude, longitudes), a.lowest.Longitude, a.highest.Longitude}
	y := extent{latitudes, onMap(a.Centre.Latitude, latitudes), a.lowest.Latitude, a.highest.Latitude}
	level := a.level()
	for level > 1 && (x.exceedsNeighbours(level) || y.exceedsNeighbours(level)) {
		level--
	}
	return cellsAround(x, y, level)
}
