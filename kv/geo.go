package kv

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"diskv/internal/geo"
)

var geoCommands = []*Spec{
	{"geoadd", -5, Write | DenyOOM, 1, 1, 1, "RW update", short, "geo", "3.2.0", "O(log(N)) for each member.", "Set the positions of members", nil, geoAdd},
	{"geodist", -4, ReadOnly, 1, 1, 1, "RO access", short, "geo", "3.2.0", "O(log(N))", "Measure the way between two members", nil, geoDist},
	{"geohash", -2, ReadOnly, 1, 1, 1, "RO access", short, "geo", "3.2.0", "O(log(N)) for each member.", "Return positions as geohash texts", nil, eachPosition((*call).geohash)},
	{"geopos", -2, ReadOnly | nullArrays, 1, 1, 1, "RO access", oneValue, "geo", "3.2.0", "O(log(N)) for each member.", "Return positions as coordinates", nil, eachPosition((*call).coordinates)},
	{"georadius", -6, Write | DenyOOM | MovableKeys | storeOptions, 1, 1, 1, "RO access, OW update", manyValues, "geo", "3.2.0", "O(log(N)+M*log(M)) for M places near the area.", "Find the members around a point", nil, geoSearch(aroundPoint)},
	{"georadius_ro", -6, ReadOnly, 1, 1, 1, "RO access", manyValues, "geo", "3.2.10", "O(log(N)+M*log(M)) for M places near the area.", "GEORADIUS without STORE", nil, geoSearch(aroundPoint)},
	{"georadiusbymember", -5, Write | DenyOOM | MovableKeys | storeOptions, 1, 1, 1, "RO access, OW update", manyValues, "geo", "3.2.0", "O(log(N)+M*log(M)) for M places near the area.", "Find the members around a member", nil, geoSearch(aroundMember)},
	{"georadiusbymember_ro", -5, ReadOnly, 1, 1, 1, "RO access", manyValues, "geo", "3.2.10", "O(log(N)+M*log(M)) for M places near the area.", "GEORADIUSBYMEMBER without STORE", nil, geoSearch(aroundMember)},
	{"geosearch", -7, ReadOnly, 1, 1, 1, "RO access", manyValues, "geo", "6.2.0", "O(log(N)+M*log(M)) for M places near the area.", "Find the members in a circle or box", nil, geoSearch(areaInOptions)},
	{"geosearchstore", -8, Write | DenyOOM, 1, 2, 1, "OW update, RO access", short, "geo", "6.2.0", "O(log(N)+M*log(M)) for M places near the area.", "Store the result of GEOSEARCH", nil, geoSearch(areaInOptions)},
}

const (
	workPosition = 64      // to decode a position, and to estimate a distance
	workDistance = 1 << 10 // to compute a distance
	workDecimals = 384     // to format a coordinate or a distance
)

// point parses argument i and the next one, a longitude and a latitude.
func (c *call) point(i int) (p geo.Point, ok bool) {
	if p.Longitude, ok = c.double(i, errNotFloat); ok {
		p.Latitude, ok = c.double(i+1, errNotFloat)
	}
	if ok && !p.Valid() {
		pair := strings.ToLower(fmt.Sprintf("%f,%f", p.Longitude, p.Latitude))
		c.fail("ERR invalid longitude,latitude pair " + strings.ReplaceAll(pair, "+", ""))
		return p, false
	}
	return p, ok
}

// lengthUnit parses argument i, and returns the metres in that unit.
func (c *call) lengthUnit(i int) (metres float64, ok bool) {
	switch arg := c.args[i]; {
	case is(arg, "M"):
		return 1, true
	case is(arg, "KM"):
		return 1000, true
	case is(arg, "FT"):
		return 0.3048, true
	case is(arg, "MI"):
		return 1609.34, true
	}
	c.fail("ERR unsupported unit provided. please use M, KM, FT, MI")
	return 0, false
}

// geoAdd implements GEOADD key [NX|XX] [CH] longitude latitude member ...
func geoAdd(c *call) {
	o, i := addOptions{}, 2
	for ; i < len(c.args) && (is(c.args[i], "NX") || is(c.args[i], "XX") || is(c.args[i], "CH")); i++ {
		o.take(c.args[i])
	}
	left := len(c.args) - i
	if left == 0 || left%3 != 0 || o.nx && o.xx {
		c.fail(errSyntax)
		return
	}
	if c.checking() {
		return
	}
	members := make([]scored, 0, left/3)
	for ; i < len(c.args); i += 3 {
		p, ok := c.point(i)
		if !ok {
			return
		}
		members = append(members, scored{c.args[i+2], p.Score()})
	}
	c.setScores(o, members)
}

func (z *sortedSet) position(member []byte) (geo.Point, bool) {
	score, found := z.get(member)
	return geo.At(score), z.c.spend(workPosition) && found
}

// geoDist implements GEODIST key member member [unit].
func geoDist(c *call) {
	unit, ok := 1.0, len(c.args) <= 5
	if !ok {
		c.fail(errSyntax)
	} else if len(c.args) == 5 {
		unit, ok = c.lengthUnit(4)
	}
	if !ok || c.checking() {
		return
	}
	z := c.sortedSet(c.args[1])
	p, first := z.position(c.args[2])
	if q, second := z.position(c.args[3]); first && second && c.spend(workDistance) {
		c.distance(geo.Distance(p, q) / unit)
	} else {
		c.null()
	}
}

// eachPosition returns GEOHASH or GEOPOS key [member ...].
func eachPosition(reply func(*call, geo.Point)) func(*call) {
	return func(c *call) {
		if c.checking() {
			return
		}
		z := c.sortedSet(c.args[1])
		c.array(len(c.args) - 2)
		for i := 2; i < len(c.args) && c.going(); i++ {
			if p, found := z.position(c.args[i]); found {
				reply(c, p)
			} else {
				c.null()
			}
		}
	}
}

func (c *call) geohash(p geo.Point) { c.bytes(p.AppendHash(make([]byte, 0, 16))) }

func (c *call) distance(d float64) {
	if c.spend(workDecimals) {
		c.bytes(strconv.AppendFloat(make([]byte, 0, 16), d, 'f', 4, 64))
	}
}

// coordinates appends a pair of doubles with up to 17 digits after the point.
func (c *call) coordinates(p geo.Point) {
	const longest = 64
	if !c.spend(2*workDecimals) || !c.room(longest) {
		return
	}
	c.array(2)
	for _, degrees := range [...]float64{p.Longitude, p.Latitude} {
		c.out = strconv.AppendFloat(append(c.out, ','), degrees, 'f', floatDigits, 64)
		c.out = append(bytes.TrimSuffix(bytes.TrimRight(c.out, "0"), []byte(".")), '\r', '\n')
	}
}
