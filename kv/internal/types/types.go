// Package types is the list of the types of values. Each one is a package below it, and package value says
// what it must provide. No type imports another one, or can reach the store.
package types

import (
	"fmt"

	"diskv/internal/data/datatype"
	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/types/bloom"
	"diskv/kv/internal/types/hash"
	"diskv/kv/internal/types/json"
	"diskv/kv/internal/types/list"
	"diskv/kv/internal/types/set"
	"diskv/kv/internal/types/str"
	"diskv/kv/internal/types/stream"
	"diskv/kv/internal/types/zset"
	"diskv/kv/internal/value"
)

// byNumber has the types by their numbers.
var byNumber = [datatype.Limit]value.Type{
	datatype.String: str.Type{},
	datatype.Hash:   hash.Type{},
	datatype.List:   list.Type{},
	datatype.Set:    set.Type{},
	datatype.ZSet:   zset.Type{},
	datatype.Stream: stream.Type{},
	datatype.JSON:   json.Type{},
	datatype.Bloom:  bloom.Type{},
}

// Of returns the type with a number. Decoders refuse a number without a row, so an unknown one is our own fault.
func Of(number keyspace.Type) value.Type {
	if number >= datatype.Limit || byNumber[number] == nil {
		panic(fmt.Sprintf("types: the list lacks type %d", number))
	}
	return byNumber[number]
}

// Commands returns the commands of all types.
func Commands() (all []*command.Spec) {
	for _, t := range &byNumber {
		if t != nil {
			all = append(all, t.Commands()...)
		}
	}
	return all
}
