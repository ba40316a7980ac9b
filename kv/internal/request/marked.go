package request

import (
	"bytes"
	"encoding/binary"
	"slices"

	"diskv/internal/state/clienttag"
	"diskv/internal/state/origin"
)

// Marked adds the client and the marks for the terms of a run to one of its encoded commands. It returns the command itself if
// that lacks nothing.
func Marked(encoded []byte, terms *origin.Terms, first bool) []byte {
	client, rest := clienttag.Cut(encoded)
	rest, lowDisk := cutMark(rest, lowDiskMark)
	if client == nil {
		client = terms.Client
	}
	marks := slices.Clone(client)
	if terms.Ordered && !first {
		marks = append(marks, followsMark)
	}
	if lowDisk {
		marks = append(marks, lowDiskMark)
	}
	if terms.Counted && first {
		marks = binary.LittleEndian.AppendUint32(append(marks, opensCountMark), terms.Bound)
	} else if terms.Counted {
		marks = append(marks, countedMark)
	}
	if bytes.Equal(marks, encoded[:len(encoded)-len(rest)]) {
		return encoded
	}
	return slices.Concat(marks, rest)
}
