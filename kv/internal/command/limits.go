package command

import "encoding/binary"

const (
	// MaxArgs is the largest number of arguments of a command, its name
	// included, at feature level 0.1. Later levels leave the bound to the member's memory.
	MaxArgs = 1 << 17
)

// HardMaxValue is the largest size of a value in RESP, in bytes. No command can
// have a higher limit.
const HardMaxValue = 512 << 20

// The largest entry of a collection, in bytes.
const (
	MaxEntry = HardMaxValue - 1 - binary.MaxVarintLen64 // fits into a part
)
