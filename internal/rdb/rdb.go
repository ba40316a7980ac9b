// Package rdb reads and writes the payloads of DUMP and RESTORE in the format of Redis.
//
//	encoding (1) | value | version (2) | CRC-64 (8)
//
// It writes the plainest encoding of each type, and reads those of Redis 5.0 to 7.4. Decoding
// trusts nothing, and pays for memory and time from a budget.
package rdb

import (
	"errors"
	"hash/crc64"

	"diskv/internal/stream"
)

// Kind is the type of a value. Its number is the encoding that this package writes.
type Kind uint8

// The kinds.
const (
	KindString Kind = 0
	KindList   Kind = 1
	KindSet    Kind = 2
	KindHash   Kind = 4
	KindZSet   Kind = 5
	KindStream Kind = 19
)

// The encodings that this package only reads.
const (
	setIntset     = 11
	zsetZiplist   = 12
	hashZiplist   = 13
	listZiplists  = 14
	streamRedis5  = 15
	hashListpack  = 16
	zsetListpack  = 17
	listListpacks = 18
	setListpack   = 20
	streamRedis72 = 21
)

const (
	writtenVersion = 10 // Redis 7.0
	newestVersion  = 12 // Redis 7.4, which only adds encodings for hash fields that expire
	footerSize     = 2 + 8
)

// The first byte of a number, or of a string with a special form.
const (
	number14   = 0x40 // and six bits of the number
	number32   = 0x80
	number64   = 0x81
	stringInt8 = 0xc0 // the next two have 16 and 32 bits
	stringLZF  = 0xc3
)

// Value is the value of a key.
type Value struct {
	Kind Kind
	// Strings has the one string, the elements, the members, or fields and values in turn.
	// Only a stream has none. Members and fields are distinct.
	Strings [][]byte
	Scores  []float64 // one for each member of a sorted set; never NaN
	// A decoded Stream may still be impossible; [stream.Content.Rows] checks that.
	Stream *stream.Content
}

// The errors of [Decode].
var (
	ErrFooter = errors.New("wrong version or checksum")
	ErrFormat = errors.New("malformed value")
	ErrBudget = errors.New("the value exceeds the budget")
)

// jones has the polynomial of David Jones, with its bits reversed.
var jones = crc64.MakeTable(0x95ac9329ac4bc9b5)

// checksum continues a sum, which begins at 0. It undoes the two inversions of package crc64.
func checksum(sum uint64, b []byte) uint64 { return ^crc64.Update(^sum, jones, b) }

// stepBytes is the number of bytes that take less than a millisecond to check, to copy or to
// decompress.
const stepBytes = 128 << 10

// ChecksumWork returns the work to seal or to check a payload of n bytes.
func ChecksumWork(n int) int { return n + 3*min(n, 2048) } // crc64 is slower on short inputs
