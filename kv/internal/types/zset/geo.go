package zset

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"diskv/kv/internal/command"
	"diskv/kv/internal/draft"
	"diskv/kv/internal/geo"
	"diskv/kv/internal/value"
	"diskv/kv/internal/work"
)

// The parts of the syntax that several commands share.
const (
	unitSyntax   = "(M|KM|FT|MI)"
	aroundSyntax = "%radius " + unitSyntax + " [WITHCOORD] [WITHDIST] [WITHHASH] [COUNT:#count [ANY]] [ASC|DESC]"
	areaSyntax   = "(FROMMEMBER:member|FROMLONLAT:(%longitude %latitude)) ((BYRADIUS:%radius " + unitSyntax + ")|(BYBOX:%width %height " +
		unitSyntax + ")|(BYPOLYGON:#num-vertices (%longitude %latitude)...)) [ASC|DESC] [COUNT:#count [ANY]]"
)

var geoCommands = command.Group("geo", []command.Entry{
	{Name: "geoadd", Arity: -5, Flags: command.Write | command.DenyOOM, Keys: command.OneKey("RW update"), Run: geoAdd, Keeps: command.InAnyForm,
		Syntax: "@key [NX|XX] [CH] (%longitude %latitude member)...",
		Since:  "3.2.0", Complexity: "O(log(N)) for each member.", Summary: "Set the positions of members"},
	{Name: "geodist", Arity: -4, Flags: command.ReadOnly, Keys: command.OneKey("RO access"), Run: geoDist,
		Syntax: "@key member1 member2 [M|KM|FT|MI]", Since: "3.2.0", Complexity: "O(log(N))", Summary: "Measure the way between two members"},
	{Name: "geohash", Arity: -2, Flags: command.ReadOnly | command.ArityOnly, Keys: command.OneKey("RO access"), Run: eachPosition(geohash),
		Syntax: "@key [member...]", Since: "3.2.0", Complexity: "O(log(N)) for each member.", Summary: "Return positions as geohash texts"},
	{Name: "geopos", Arity: -2, Flags: command.ReadOnly | command.ArityOnly, Keys: command.OneKey("RO access"),
		Run: eachPosition(coordinates), Reply: command.OneValue, Shape: command.NullArrays,
		Syntax: "@key [member...]", Since: "3.2.0", Complexity: "O(log(N)) for each member.", Summary: "Return positions as coordinates"},
	{Name: "georadius", Arity: -6, Flags: command.Write | command.DenyOOM | command.MovableKeys | command.ArityOnly, Keys: command.OneKey("RO access, OW update"),
		Run: geoSearch(aroundPoint), Reply: command.ManyValues, Layout: command.StoreOptions,
		Syntax: "@key %longitude %latitude " + aroundSyntax + " [STORE:@storekey|STOREDIST:@storedistkey]",
		Since:  "3.2.0", Complexity: "O(log(N)+M*log(M)) for M places near the area.", Summary: "Find the members around a point"},
	{Name: "georadius_ro", Arity: -6, Flags: command.ReadOnly | command.ArityOnly, Keys: command.OneKey("RO access"), Run: geoSearch(aroundPoint), Reply: command.ManyValues,
		Syntax: "@key %longitude %latitude " + aroundSyntax,
		Since:  "3.2.10", Complexity: "O(log(N)+M*log(M)) for M places near the area.", Summary: "GEORADIUS without STORE"},
	{Name: "georadiusbymember", Arity: -5, Flags: command.Write | command.DenyOOM | command.MovableKeys | command.ArityOnly, Keys: command.OneKey("RO access, OW update"),
		Run: geoSearch(aroundMember), Reply: command.ManyValues, Layout: command.StoreOptions,
		Syntax: "@key member " + aroundSyntax + " [STORE:@storekey|STOREDIST:@storedistkey]",
		Since:  "3.2.0", Complexity: "O(log(N)+M*log(M)) for M places near the area.", Summary: "Find the members around a member"},
	{Name: "georadiusbymember_ro", Arity: -5, Flags: command.ReadOnly | command.ArityOnly, Keys: command.OneKey("RO access"),
		Run: geoSearch(aroundMember), Reply: command.ManyValues,
		Syntax: "@key member " + aroundSyntax,
		Since:  "3.2.10", Complexity: "O(log(N)+M*log(M)) for M places near the area.", Summary: "GEORADIUSBYMEMBER without STORE"},
	{Name: "geosearch", Arity: -7, Flags: command.ReadOnly | command.ArityOnly, Keys: command.OneKey("RO access"), Run: geoSearch(areaInOptions), Reply: command.ManyValues,
		Syntax: "@key " + areaSyntax + " [WITHCOORD] [WITHDIST] [WITHHASH]",
		Since:  "6.2.0", Complexity: "O(log(N)+M*log(M)) for M places near the area.", Summary: "Find the members in a circle, box or polygon"},
	{Name: "geosearchstore", Arity: -8, Flags: command.Write | command.DenyOOM | command.ArityOnly, Keys: command.Keys{First: 1, Last: 2, Step: 1, Use: "OW update, RO access"},
		Run:    geoSearch(areaInOptions),
		Syntax: "@destination @source " + areaSyntax + " [STOREDIST]",
		Since:  "6.2.0", Complexity: "O(log(N)+M*log(M)) for M places near the area.", Summary: "Store the result of GEOSEARCH"},
})

// point parses argument i and the next one, a longitude and a latitude.
func point(c *command.Call, i int) (p geo.Point, ok bool) {
	p.Longitude, ok = value.ParseDoubleAt(c, i, command.ErrNotFloat)
	if ok {
		p.Latitude, ok = value.ParseDoubleAt(c, i+1, command.ErrNotFloat)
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
		c.Out = strconv.AppendFloat(append(c.Out, ','), degrees, 'f', value.FloatDigits, 64)
		c.Out = append(bytes.TrimSuffix(bytes.TrimRight(c.Out, "0"), []byte(".")), '\r', '\n')
	}
}
