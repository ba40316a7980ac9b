package jsondoc

import "encoding/binary"

// Place is the way from the root to a value, as names and indexes. The root has the empty place.
//
// A place begins with the places of the values around it, and the elements of an array have the order of
// their bytes. So edits in descending order of their places never move a value that is still to come.
type Place []byte

const (
	stepIndex = 'i' // four bytes, big-endian
	stepName  = 'n' // a length, the bytes
)

// Index appends the step to an element.
func (p Place) Index(i int) Place {
	return binary.BigEndian.AppendUint32(append(p, stepIndex), uint32(i))
}

// Name appends the step to a member.
func (p Place) Name(name []byte) Place {
	return append(binary.AppendUvarint(append(p, stepName), uint64(len(name))), name...)
}

// step is a name if its index is negative.
type step struct {
	index int
	name  []byte
}

func (p Place) cut() (first step, rest Place) {
	if p[0] == stepIndex {
		return step{index: int(binary.BigEndian.Uint32(p[1:]))}, p[5:]
	}
	length, n := binary.Uvarint(p[1:])
	end := 1 + n + int(length)
	return step{-1, p[1+n : end]}, p[end:]
}

// cutLast takes a place other than the root.
func (p Place) cutLast() (parent Place, last step) {
	for rest := p; len(rest) > 0; {
		parent = p[:len(p)-len(rest)]
		last, rest = rest.cut()
	}
	return parent, last
}

// Depth returns the number of arrays and objects around the value.
func (p Place) Depth() (depth int) {
	for ; len(p) > 0; depth++ {
		_, p = p.cut()
	}
	return depth
}
