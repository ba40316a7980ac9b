package family

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"diskv/internal/geo"
	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/work"
)

var geoCommands = []*command.Spec{
	command.New("geoadd", -5, Write|DenyOOM, 1, 1, 1, "RW update", short, "geo", "3.2.0", "O(log(N)) for each member.", "Set the positions of members", nil, geoAdd),
	command.New("geodist", -4, ReadOnly, 1, 1, 1, "RO access", short, "geo", "3.2.0", "O(log(N))", "Measure the way between two members", nil, geoDist),
	command.New("geohash", -2, ReadOnly, 1, 1, 1, "RO access", short, "geo", "3.2.0", "O(log(N)) for each member.", "Return positions as geohash texts", nil, eachPosition(geohash)),
	command.New("geopos", -2, ReadOnly, 1, 1, 1, "RO access", oneValue, "geo", "3.2.0", "O(log(N)) for each member.", "Return positions as coordinates", nil, eachPosition(coordinates), nullArrays),
	command.New("georadius", -6, Write|DenyOOM|MovableKeys, 1, 1, 1, "RO access, OW update", manyValues, "geo", "3.2.0", "O(log(N)+M*log(M)) for M places near the area.", "Find the members around a point", nil, geoSearch(aroundPoint), storeOptions),
	command.New("georadius_ro", -6, ReadOnly, 1, 1, 1, "RO access", manyValues, "geo", "3.2.10", "O(log(N)+M*log(M)) for M places near the area.", "GEORADIUS without STORE", nil, geoSearch(aroundPoint)),
	command.New("georadiusbymember", -5, Write|DenyOOM|MovableKeys, 1, 1, 1, "RO access, OW update", manyValues, "geo", "3.2.0", "O(log(N)+M*log(M)) for M places near the area.", "Find the members around a member", nil, geoSearch(aroundMember), storeOptions),
	command.New("georadiusbymember_ro", -5, ReadOnly, 1, 1, 1, "RO access", manyValues, "geo", "3.2.10", "O(log(N)+M*log(M)) for M places near the area.", "GEORADIUSBYMEMBER without STORE", nil, geoSearch(aroundMember)),
	command.New("geosearch", -7, ReadOnly, 1, 1, 1, "RO access", manyValues, "geo", "6.2.0", "O(log(N)+M*log(M)) for M places near the area.", "Find the members in a circle, box or polygon", nil, geoSearch(areaInOptions)),
	command.New("geosearchstore", -8, Write|DenyOOM, 1, 2, 1, "OW update, RO access", short, "geo", "6.2.0", "O(log(N)+M*log(M)) for M places near the area.", "Store the result of GEOSEARCH", nil, geoSearch(areaInOptions)),
}

// point parses argument i and the next one, a longitude and a latitude.
func point(c *command.Call, i int) (p geo.Point, ok bool) {
	if p.Longitude, ok = parseDoubleAt(c, i, command.ErrNotFloat); ok {
		p.Latitude, ok = parseDoubleAt(c, i+1, command.ErrNotFloat)
	}
	if ok && !p.Valid() {
		pair := strings.ToLower(fmt.Sprintf("%f,%f", p.Longitude, p.Latitude))
		c.Fail("ERR invalid longitude,latitude pair " + strings.ReplaceAll(pair, "+", ""))
		return p, false
	}
	return p, ok
}

// lengthUnit parses argument i, and returns the metres in that unit.
func lengthUnit(c *command.Call, i int) (metres float64, ok bool) {
	switch arg := c.Args[i]; {
	case command.Is(arg, "M"):
		return 1, true
	case command.Is(arg, "KM"):
		return 1000, true
	case command.Is(arg, "FT"):
		return 0.3048, true
	case command.Is(arg, "MI"):
		return 1609.34, true
	}
	c.Fail("ERR unsupported unit provided. please use M, KM, FT, MI")
	return 0, false
}

// geoAdd implements GEOADD key [NX|XX] [CH] longitude latitude member ...
func geoAdd(c *command.Call) {
	o, i := addOptions{}, 2
	for ; i < len(c.Args) && (command.Is(c.Args[i], "NX") || command.Is(c.Args[i], "XX") || command.Is(c.Args[i], "CH")); i++ {
		o.take(c.Args[i])
	}
	left := len(c.Args) - i
	if left == 0 || left%3 != 0 || o.nx && o.xx {
		c.Fail(command.ErrSyntax)
		return
	}
	if c.Checking() || !c.Budget.Hold(scoredBytes*left/3) {
		return
	}
	members := make([]draft.Scored, 0, left/3)
	for ; i < len(c.Args); i += 3 {
		p, ok := point(c, i)
		if !ok {
			return
		}
		members = append(members, draft.Scored{Member: c.Args[i+2], Score: p.Score()})
	}
	setScores(c, o, members)
}

func position(z *draft.SortedSet, member []byte) (geo.Point, bool) {
	score, found := z.Get(member)
	return geo.At(score), z.C.Spend(work.Position) && found
}

// geoDist implements GEODIST key member member [unit].
func geoDist(c *command.Call) {
	unit, ok := 1.0, len(c.Args) <= 5
	if !ok {
		c.Fail(command.ErrSyntax)
	} else if len(c.Args) == 5 {
		unit, ok = lengthUnit(c, 4)
	}
	if !ok || c.Checking() {
		return
	}
	z := draft.OpenSortedSet(c, c.Args[1])
	p, first := position(&z, c.Args[2])
	if q, second := position(&z, c.Args[3]); first && second && c.Spend(work.Distance) {
		distance(c, geo.Distance(p, q)/unit)
	} else {
		c.Null()
	}
}

// eachPosition returns GEOHASH or GEOPOS key [member ...].
func eachPosition(reply func(*command.Call, geo.Point)) func(*command.Call) {
	return func(c *command.Call) {
		if c.Checking() {
			return
		}
		z := draft.OpenSortedSet(c, c.Args[1])
		c.Array(len(c.Args) - 2)
		for i := 2; i < len(c.Args) && c.Going(); i++ {
			if p, found := position(&z, c.Args[i]); found {
				reply(c, p)
			} else {
				c.Null()
			}
		}
	}
}

func geohash(c *command.Call, p geo.Point) { c.Bytes(p.AppendHash(make([]byte, 0, 16))) }

func distance(c *command.Call, d float64) {
	if c.Spend(work.Decimals) {
		c.Bytes(strconv.AppendFloat(make([]byte, 0, 16), d, 'f', 4, 64))
	}
}

// coordinates appends a pair of doubles with up to 17 digits after the point.
func coordinates(c *command.Call, p geo.Point) {
	const longest = 64
	if !c.Spend(2*work.Decimals) || !c.Room(longest) {
		return
	}
	c.Array(2)
	for _, degrees := range [...]float64{p.Longitude, p.Latitude} {
		c.Out = strconv.AppendFloat(append(c.Out, ','), degrees, 'f', floatDigits, 64)
		c.Out = append(bytes.TrimSuffix(bytes.TrimRight(c.Out, "0"), []byte(".")), '\r', '\n')
	}
}
