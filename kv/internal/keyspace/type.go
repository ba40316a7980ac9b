package keyspace

import "bytes"

// Type is the type of a value. Images and chunks contain its number.
type Type uint8

// The types. 0 is invalid.
const (
	TypeString Type = 1
	TypeHash   Type = 2
	TypeList   Type = 3
	TypeSet    Type = 4
	TypeZSet   Type = 5
	TypeStream Type = 6
)

// typeNames are the replies of TYPE.
var typeNames = [...]string{TypeString: "string", TypeHash: "hash", TypeList: "list", TypeSet: "set", TypeZSet: "zset", TypeStream: "stream"}

// String returns the name of the type, or an empty string for an unknown type.
func (t Type) String() string {
	if int(t) < len(typeNames) {
		return typeNames[t]
	}
	return ""
}

// TypeNamed returns the type with a name in any case, or 0.
func TypeNamed(name []byte) Type {
	for t, known := range typeNames {
		if known != "" && bytes.EqualFold(name, []byte(known)) {
			return Type(t)
		}
	}
	return 0
}
