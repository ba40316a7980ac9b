// Package sizing divides --max-memory between the data and the rest of a process.
//
// The leader, the members' own checks and the operator's tools must agree on how much data a member can
// hold. Otherwise an advice would name a limit that the group then refuses. All amounts are bytes.
package sizing

import (
	"math"
	"math/bits"

	"diskv/internal/release"
)

const (
	// base is the memory of a process without data and clients: the program, the runtime, and the end of the log.
	base = 96 << 20
	// leastBase is the part of it that even a small member cannot save.
	leastBase = 68 << 20
	// garbageShare is the divisor of --max-memory for the least room of the collector.
	garbageShare = 16
	// MinWorking is the working memory of a command in a batch that names none. Only a small member gives less.
	MinWorking = 64 << 20
	// LeastHeld is the lowest --max-memory that a full member holds. Below it, the program and the log leave too little for the data.
	LeastHeld = 128 << 20
)

// Room returns the most data that a member can hold: four fifths beyond the base, and at least half.
func Room(maxMemory int64, level release.Level) int64 {
	if level < release.RoomForData {
		return maxMemory / 2
	}
	return max(maxMemory/2, (maxMemory-base)/5*4)
}

// LeastRoom returns the room that a member keeps whatever it measures, so that a wrong measurement cannot empty a cache.
func LeastRoom(maxMemory int64) int64 {
	if maxMemory < LeastHeld {
		return maxMemory / 2
	}
	return maxMemory / 4
}

// Needed is the inverse of [Room]. It returns the --max-memory for some data.
func Needed(data int64, level release.Level) int64 {
	if level < release.RoomForData || data <= base/3*4 {
		return 2 * data
	}
	return base + (data+3)/4*5
}

// FreeHeap returns the heap that new data may really take before the members lower their limit below the data, or 0 if they
// never do. byFlags is the room that their --max-memory gives, and room the present one, which heavy data may have lowered.
func FreeHeap(byFlags, room, data int64) int64 {
	const besideData = 46 << 20 // with an eighth of --max-memory: the runtime, the end of the log, and the least reserve
	maxMemory := Needed(byFlags, release.RoomForData)
	if maxMemory < LeastHeld || room <= 0 {
		return 0
	}
	heap := maxMemory - maxMemory/8 - besideData
	return max(int64(float64(heap)*float64(room-data)/float64(room)), 1)
}

// Capacity returns the size at which data of the present kind fills some room, if only its resident part counts. It is below
// the data exactly if the resident part is above the room.
func Capacity(room, data, resident int64) int64 {
	if resident <= 0 || resident >= data {
		return room
	}
	const most = math.MaxInt64 / 2
	high, low := bits.Mul64(uint64(room), uint64(data))
	if high >= uint64(resident) {
		return most
	}
	capacity, _ := bits.Div64(high, low, uint64(resident))
	return int64(min(capacity, most))
}

// Resident is the inverse of [Capacity]. It returns the room that some size of such data takes.
func Resident(size, data, resident int64) int64 {
	if resident <= 0 || resident >= data {
		return size
	}
	return int64(math.Ceil(float64(size) / float64(data) * float64(resident)))
}

// GainsFromDisk reports whether values-on-disk at least doubles the capacity for some data, of which it spares a part.
func GainsFromDisk(data, sparable int64) bool { return sparable > data/2 }

// DiskFor returns the disk space that new data takes, of which some part stays in value files. The rest lies in the log, and
// in the next snapshot.
func DiskFor(data, spared int64) int64 { return spared + 2*(data-spared) }

// Outgrown reports whether a member with some room would run out of memory with the data. Between its room and
// this bound, the group waits for deletions instead.
func Outgrown(data, room int64, level release.Level) bool {
	if level < release.RoomForData {
		return data-room > room/2
	}
	return data-room > min(room/2, max(room/8, 64<<20))
}

// Reserve returns the memory that the data leaves free for commands, replies and old values.
func Reserve(maxMemory, data int64) int64 {
	return max(maxMemory-data-min(base+maxMemory/garbageShare, maxMemory/4), 0)
}

// Spare returns the memory that the data leaves to a logged command. In a small member that is less than the [Reserve], on which
// those of earlier levels depend. Below [LeastHeld] it sets no bound.
func Spare(maxMemory, data int64) int64 {
	if maxMemory < LeastHeld {
		return math.MaxInt64
	}
	return max(maxMemory-data-leastBase, 0)
}

// ForDataAndClients returns the most memory that the process leaves to both. A member measures whether it is less.
func ForDataAndClients(maxMemory int64) int64 { return maxMemory - min(leastBase, maxMemory/4) }

// Piece returns the length of the pieces of a large command, where most is that of a large member. A command that passes through
// the log at once has about a dozen copies at the leader. For 4 MiB, a small member that is full has no memory for them.
func Piece(maxMemory int64, most int) int {
	const share = 512
	if maxMemory < LeastHeld {
		return most
	}
	return int(min(maxMemory/share, int64(most)))
}

// Working returns the memory that one logged command may add while it runs, in a group with some room.
//
// A quarter of --max-memory is enough to replace and return a value of a sixteenth, also in a script. More is
// not safe even in an empty member: a growing reply takes several times its size until the next collection.
func Working(room, data int64, level release.Level) int64 {
	maxMemory := Needed(room, level)
	most := MinWorking + maxMemory/8*2
	if level >= release.SmallWorkingMemory {
		most = min(most, max(Spare(maxMemory, data), maxMemory/4))
	}
	if level < release.RoomForData || data <= maxMemory/2 {
		return most
	}
	return min(most, max(Reserve(maxMemory, data), MinWorking+maxMemory/64))
}
