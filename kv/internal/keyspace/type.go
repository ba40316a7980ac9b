package keyspace

import "diskv/internal/data/datatype"

// Type is the type of a value. Images and chunks contain its number.
type Type uint8

// The types. 0 is invalid.
const (
	TypeString Type = datatype.String
	TypeHash   Type = datatype.Hash
	TypeList   Type = datatype.List
	TypeSet    Type = datatype.Set
	TypeZSet   Type = datatype.ZSet
	TypeStream Type = datatype.Stream
	TypeJSON   Type = datatype.JSON
	TypeBloom  Type = datatype.Bloom
)

// String returns the name of the type, or an empty string for an unknown type.
func (t Type) String() string {
	if t < datatype.Limit {
		return datatype.Rows[t].Name
	}
	return ""
}

// Memory of a key besides its bytes. An item has a head of 12 bytes, takes up to 19 in its
// tree, and is rounded up by the allocator. An expiry takes 8 bytes and an index entry.
const (
	ItemMemory     = 40
	DeadlineMemory = 40
)

// Memory returns the share of the key in the memory account.
func (it Item) Memory() int64 {
	n := ItemMemory + it.Length()
	if it.Expiry() != 0 {
		n += DeadlineMemory
	}
	if it.HasDates() {
		n += DeadlineMemory
	}
	return int64(n)
}
