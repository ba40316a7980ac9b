// Package backlog has the positions in a group's feed, and the backlog of its latest bytes.
//
// The feed is the stream of commands that a replica of Redis gets after its full copy. All
// members compute the same bytes from the log. The backlog is no part of the state: after a
// restart, the replay of the log fills it again from the snapshot on.
package backlog

import (
	"encoding/hex"
	"strconv"
	"strings"
)

// ID names one feed. It is the replication id of Redis.
type ID [20]byte

// String returns 40 hexadecimal digits.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// ParseID is the inverse of [ID.String].
func ParseID(text string) (id ID, ok bool) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(id) {
		return id, false
	}
	return ID(b), true
}

// Position is a place in a feed. The zero value is none.
type Position struct {
	ID     ID
	Offset int64 // the number of bytes before it
}

// String returns ID:OFFSET.
func (p Position) String() string { return p.ID.String() + ":" + strconv.FormatInt(p.Offset, 10) }

// ParsePosition is the inverse of [Position.String].
func ParsePosition(text string) (p Position, ok bool) {
	id, offset, _ := strings.Cut(text, ":")
	n, err := strconv.ParseUint(offset, 10, 62)
	p.Offset = int64(n)
	p.ID, ok = ParseID(id)
	return p, ok && err == nil
}
