// Package rdb reads and writes the format of Redis for data: whole files, and the payloads of
// DUMP and RESTORE.
//
//	encoding (1) | value | version (2) | CRC-64 (8)
//
// It writes the plainest encoding of each type, and reads those of Redis 2.0 to 8.12 and of
// Valkey 9. Decoding trusts nothing. A payload pays for memory and time from a budget, and a
// file is read as a stream.
package rdb

import (
	"errors"
	"fmt"

	"diskv/internal/data/datatype"
	"diskv/internal/data/stream"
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
	KindModule Kind = 7
	KindStream Kind = 19
)

// The other encodings of values.
const (
	zsetText      = 3 // scores in decimal
	moduleOpaque  = 6 // only its module can find its end
	hashZipmap    = 9
	listZiplist   = 10
	setIntset     = 11
	zsetZiplist   = 12
	hashZiplist   = 13
	listZiplists  = 14
	streamRedis5  = 15
	hashListpack  = 16
	zsetListpack  = 17
	listListpacks = 18
	setListpack   = 20
	streamRedis72 = 21 // adds the active time of consumers

	hashDatedValkey = 22 // count, then field, value, date (8 bytes, -1 for none)

	hashDatedRC         = 22 // release candidates of Redis 7.4
	hashListpackDatedRC = 23
	hashDated           = 24 // smallest date (8 bytes), count, then date - smallest + 1 or 0, field, value
	hashListpackDated   = 25
	streamRedis86       = 26 // adds idempotent producers
	streamRedis88       = 27 // adds pending entries without a consumer
	arrayValue          = 28

	hashNamesListpack    = 29 // these four have a template: see templates.go
	hashTemplateListpack = 30
	hashNamesStrings     = 31
	hashTemplateStrings  = 32

	roaringBitmap    = 33 // these four are of Redis 8.12
	setListpackDated = 34
	setDated         = 35
	rateLimiter      = 36

	pathHashValkey = 23
)

// The versions of the format.
const (
	VersionRedis5  = 9 // also Redis 6
	VersionRedis70 = 10
	VersionRedis72 = 11 // also Valkey 7 and 8
	VersionRedis74 = 12
	VersionRedis86 = 13
	VersionRedis88 = 14
	VersionValkey9 = 80 // from here on, encodings and opcodes have Valkey's meaning
)

// The opcodes of a file, which stand in the place of an encoding.
const (
	opFlashIdle  = 107 // in Redis Enterprise
	opSlotNumber = 121 // the same
	opNoEvict    = 241 // in Redis; it has no operand
	opTemplate   = 242 // in Redis
	opCommand    = 242 // in Valkey
	opKeyMeta    = 243 // in Redis
	opSlotImport = 243 // in Valkey
	opSlotInfo   = 244
	opFunction   = 245
	opFunctionRC = 246 // release candidates of Redis 7.0
	opModuleAux  = 247
	opIdle       = 248
	opFrequency  = 249
	opAux        = 250
	opResize     = 251
	opExpiry     = 252 // 8 bytes, Unix milliseconds
	opExpiryOld  = 253 // 4 bytes, Unix seconds
	opSelect     = 254
	opEnd        = 255
)

const (
	writtenVersion = VersionRedis70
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
	// A stream and the value of a module have none. Members and fields are distinct.
	Strings [][]byte
	Scores  []float64 // one for each member of a sorted set; never NaN
	// Dates has the expiry of each field of a hash in Unix milliseconds, or 0 for none. It is
	// nil if no field has one.
	Dates []int64
	// A decoded Stream may still be impossible; [stream.Content.Rows] checks that.
	Stream *stream.Content
	Module *Module
}

// TypeName returns the reply of TYPE for the value.
func (v *Value) TypeName() string {
	if v.Kind == KindModule {
		return v.Module.Name
	}
	number, known := typeNumbers[v.Kind]
	if !known {
		panic(fmt.Sprintf("rdb: a value of kind %d has no type", v.Kind))
	}
	return datatype.Rows[number].Name
}

var typeNumbers = map[Kind]uint8{
	KindString: datatype.String, KindList: datatype.List, KindSet: datatype.Set,
	KindHash: datatype.Hash, KindZSet: datatype.ZSet, KindStream: datatype.Stream,
}

// The errors of [Decode].
var (
	ErrFooter = errors.New("wrong version or checksum")
	ErrFormat = errors.New("malformed value")
	ErrBudget = errors.New("the value exceeds the budget")
)

// ForeignError describes a well-formed value whose type diskv lacks.
type ForeignError string

func (e ForeignError) Error() string { return "diskv has no " + string(e) }

// stepBytes is the number of bytes that take less than a millisecond to check, to copy or to
// decompress.
const stepBytes = 128 << 10

// ChecksumWork returns the work to seal or to check a payload of n bytes.
func ChecksumWork(n int) int { return n + 3*min(n, 2048) }
