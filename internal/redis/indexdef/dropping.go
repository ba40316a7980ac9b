package indexdef

import (
	"bytes"
	"strconv"
)

// FT.DROPINDEX DD deletes the keys of a large index in later slots. So its logged reply only names the slot in which it has begun.
// The client's member holds that reply back, and sends OK in its place once the keys are gone.

const droppingPrefix = "+DISKV.DROPPING "

// AppendDropping appends such a reply.
func AppendDropping(dst []byte, slot uint64) []byte {
	return append(strconv.AppendUint(append(dst, droppingPrefix...), slot, 10), "\r\n"...)
}

// ParseDropping returns the slot of such a reply. ok is false for any other reply.
func ParseDropping(reply []byte) (slot uint64, ok bool) {
	rest, ok := bytes.CutPrefix(reply, []byte(droppingPrefix))
	if !ok {
		return 0, false
	}
	slot, err := strconv.ParseUint(string(bytes.TrimSpace(rest)), 10, 64)
	return slot, err == nil
}

// IsDrop reports whether a command, by its name in lower case, may have such a reply. The client's next command must wait for it.
func IsDrop(name string) bool {
	return name == "ft.dropindex" || name == "ft.drop" || name == "ft._dropindexifx" || name == "ft._dropifx"
}
