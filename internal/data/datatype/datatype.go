// Package datatype has one row for each type of value: the facts that code needs which never looks
// into a value, such as events, permissions and the readers of Redis' files. Everything else about a
// type is in its package below kv/internal/types.
package datatype

import (
	"strings"

	"diskv/internal/release"
)

// The numbers of the types. Images and chunks contain them. 0 is invalid.
const (
	String = 1
	Hash   = 2
	List   = 3
	Set    = 4
	ZSet   = 5
	Stream = 6
	JSON   = 7
	Bloom  = 8
)

// Limit is above all numbers, for which an item has four bits.
const Limit = 16

// Row describes a type.
type Row struct {
	// Name is the reply of TYPE. A type that Redis has as a module has the nine characters under
	// which the module saves its values.
	Name string
	// Events is the letter of its class in notify-keyspace-events; modules have d.
	Events byte
	// Group is that of its commands in COMMAND DOCS, and Category their ACL category.
	Group, Category string
	// Level introduced the type. Below it no command, payload or chunk may bring such a value.
	Level release.Level
}

// Rows has the rows by number. The row of an unused number is zero.
var Rows = [Limit]Row{
	String: {Name: "string", Events: '$', Group: "string", Category: "@string", Level: release.Initial},
	Hash:   {Name: "hash", Events: 'h', Group: "hash", Category: "@hash", Level: release.Initial},
	List:   {Name: "list", Events: 'l', Group: "list", Category: "@list", Level: release.Initial},
	Set:    {Name: "set", Events: 's', Group: "set", Category: "@set", Level: release.Initial},
	ZSet:   {Name: "zset", Events: 'z', Group: "sorted-set", Category: "@sortedset", Level: release.Initial},
	Stream: {Name: "stream", Events: 't', Group: "stream", Category: "@stream", Level: release.Initial},
	JSON:   {Name: "ReJSON-RL", Events: 'd', Group: "json", Category: "@json", Level: release.Documents},
	Bloom:  {Name: "MBbloom--", Events: 'd', Group: "bf", Category: "@bloom", Level: release.Documents},
}

// Named returns the number of the type with a name in any case, or 0 if a level has no such type.
func Named(name string, level release.Level) uint8 {
	for number, row := range &Rows {
		if row.Name != "" && row.Level <= level && strings.EqualFold(name, row.Name) {
			return uint8(number)
		}
	}
	return 0
}
