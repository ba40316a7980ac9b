package work

import (
	"math/bits"

	"diskv/internal/release"
)

// Prices has the prices that differ between feature levels. The constants of this file hold at
// every level, unless a field replaces them for commands. The prices of a released level never change.
type Prices struct {
	Command, Arg     int
	Again            int
	Seek, Edit, Step int

	Pages            int // to copy the pages at both ends of a write, and their paths
	Vacate           int // to take all keys out of a database
	Draw             int // to find the shard of a random key
	Scanned          int // bytes of a bitmap that one unit counts, searches or combines
	Registers, Zeros int // to pass all registers of a HyperLogLog; the same if they are empty

	replyHalves int // half units for each byte of a reply
	cachedBytes int // the first bytes of a copy, which cost a quarter of a unit
}

// thirdPrices aim at between half and twice the nominal time of a budget, and at less than five times the time of Valkey.
// BenchmarkBudgetPrices, BenchmarkBulk and TestPricesOfLoops in tests/compat show these ratios.
var thirdPrices = Prices{
	Command: 192, Arg: 24, Again: 160, Seek: 256, Edit: 640, Step: 14,
	Pages: 1792, Scanned: 12, Registers: 5 << 10, Zeros: 1 << 10,
	Vacate: 16 << 10, Draw: 768,
	replyHalves: 1, cachedBytes: 1 << 20,
}

// At returns the prices of a feature level.
func At(l release.Level) *Prices {
	switch {
	case l >= release.CheapLoops:
		return &thirdPrices
	case l >= release.MeasuredPrices:
		return &secondPrices
	}
	return &firstPrices
}

// Reply returns the work to add n bytes to a reply.
func (p *Prices) Reply(n int) int { return n * p.replyHalves / 2 }

// Bytes returns the work to copy n bytes to new memory.
func (p *Prices) Bytes(n int) int { return n - min(n, p.cachedBytes)*3/4 }

// Field is the work to parse and run one operation of BITFIELD.
const Field = 384

// Work of commands on keys and strings.
const (
	Command   = 512     // to decode a command, and to remove expired keys before it
	Arg       = 64      // to decode an argument and to hash a key
	Key       = 2 << 10 // to find a key, or to put or remove one
	Again     = 512     // to put or remove the key of the last look-up
	Reply     = 2       // to add a byte to the reply, which the connection copies once more
	Visit     = 256     // to step to the next key of a shard
	MatchStep = 1       // a step of a pattern
	Cell      = 4       // a cell of the table of LCS
	Shard     = 64      // to search a shard
	Skip      = 16      // to pass an empty shard
	Hash      = 3       // to hash a byte
	Digit     = 16      // a digit, or a bit of the exponent, of a number with a fraction
	BigFloat  = 512     // the allocations for such a number
	NoFloat   = 1 << 15 // to find that such a number is out of range
	Sibling   = 4       // to pass a key without a look at it
)

// Work on collections. It must not depend on the shape of a tree, which differs between
// members.
const (
	Seek  = 1 << 10 // to reach an entry by its key or index
	Edit  = 2 << 10 // to copy a leaf and the path to it
	Step  = 32      // to pass an entry
	Entry = 128     // to gather an entry in a slice, or to add it to a leaf
	Order = 768     // to sort an entry among others
)

// Sort returns the work to sort n elements with size bytes in all.
func Sort(n, size int) int { return bits.Len(uint(n)) * (24*n + size/16) }

// Copy returns the work to pass n entries with size bytes through a builder.
func Copy(n, size int) int { return Edit + n*Step + size }

// Row is the work to convert a row of a stream.
const Row = 384

// Work on positions.
const (
	Position = 64      // to decode a position, and to estimate a distance
	Distance = 1 << 10 // to compute a distance
	Decimals = 384     // to format a coordinate or a distance
)

// Work on HyperLogLogs.
const (
	Run      = 8       // to decode or to encode a byte of a sparse HyperLogLog
	Describe = 1 << 20 // to format all registers
)

// ColdBytes is the size from which most of a value lies outside the processor's cache. From the level of
// [release.CheapLoops] on, work at scattered places of such a value costs more.
const ColdBytes = 8 << 20

// LeafBytes is the size of the leaf that an edit of a collection copies.
const LeafBytes = 1 << 10

// Rule is the work to look at one rule of a user.
const Rule = 32

// Program is the work to copy the paths of the trees for a change of the programs.
const Program = 4 * Key

// Publish is the work of a publication beside its bytes.
const Publish = 256

// Score is the work to parse or format a usual score.
const Score = 96

// ID is the work to parse an ID.
const ID = 256

// Users is the work of the largest edit of the users, beside its arguments.
const Users = 16 << 20

// Work to find a key that is not recent, from feature level 0.2 on.
const (
	FewKeys  = 384 // among fewer than 8,192 keys
	MoreKeys = 192 // for each doubling of their number
)

// Work to search the tree of a shard, from the level of [release.PaidSearches] on.
const (
	compare     = 32 // to compare with a short key that is in the CPU's cache
	colderKey   = 12 // for each doubling of the keys above 8,192
	comparedLen = 8  // bytes of a long key that one unit compares
)

// Search returns the work to find the place of a key with length bytes among the n keys of a shard. The database
// has all keys. The more there are, the more comparisons wait for memory.
func Search(n, all, length int) int {
	comparisons := bits.Len(uint(n)) + 1
	return comparisons * (compare + colderKey*bits.Len(uint(all>>13)) + length/comparedLen)
}

// Work to draw a key from a large shard, from the same level on.
const (
	DrawSearch = 512 // to search its tree once
	DrawByte   = 1   // to compare and to copy a byte of the prefix of such a search
)

// Work in bulk, from feature level 0.2 on.
const (
	Next   = 10 // to pass an entry in a merge or a filter
	Pack   = 12 // to put an entry into a new leaf, besides its bytes
	Gather = 24 // to copy an entry into a batch, and to read it again
	Decide = 24 // to apply a sorted edit
)

// Rank returns the work to sort one of n entries of a batch. Most of it is waiting for memory.
func Rank(n int) int { return max(5*bits.Len(uint(n))-32, 32) }
