package rdb

import (
	"fmt"
	"slices"

	"diskv/internal/stream"
)

// Dialect names the oldest server that must be able to read a file or a payload.
type Dialect int64

// The dialects. A setting of the log has their numbers.
const (
	// AnyDialect leaves the choice to the writer.
	AnyDialect Dialect = iota
	Redis70
	Redis72 // also Valkey 7 and 8; adds the active time of consumers
	Redis74 // also Redis 8; adds hash fields that expire
	Valkey9 // the same in another encoding
)

// DialectNames has the name of each dialect, for settings and flags.
var DialectNames = []string{AnyDialect: "auto", Redis70: "redis-7.0", Redis72: "redis-7.2", Redis74: "redis-7.4", Valkey9: "valkey-9"}

// String returns the dialect's entry in [DialectNames].
func (d Dialect) String() string { return DialectNames[d] }

// HasFieldDates reports whether hash fields can expire in the dialect.
func (d Dialect) HasFieldDates() bool { return d >= Redis74 }

// MaxFieldDate is the latest expiry of a hash field that Redis accepts: a date in the year 4199.
const MaxFieldDate = 1<<46 - 1

// DatedHashKind returns the encoding of a hash with fields that expire. It is Valkey's unless the
// dialect is Redis 7.4.
func (d Dialect) DatedHashKind() Kind {
	if d == Redis74 {
		return hashDated
	}
	return hashDatedValkey
}

// StreamKind returns the encoding of a stream. It is that of Redis 7.0, unless the dialect is a later
// one and the active time of a consumer differs from the time at which it was seen.
func (d Dialect) StreamKind(s *stream.Content) Kind {
	differs := func(c stream.Consumer) bool { return c.Active != 0 && c.Active != c.Seen }
	if d != Redis70 && slices.ContainsFunc(s.Groups, func(g stream.GroupContent) bool { return slices.ContainsFunc(g.Consumers, differs) }) {
		return streamRedis72
	}
	return KindStream
}

// magic returns the first bytes of a file.
func (d Dialect) magic() string {
	if d == Valkey9 {
		return fmt.Sprintf("VALKEY%03d", VersionValkey9)
	}
	return fmt.Sprintf("REDIS%04d", [...]int{Redis70: VersionRedis70, Redis72: VersionRedis72, Redis74: VersionRedis74}[d])
}

// firstVersion returns the oldest version of the format with an encoding that this package writes.
func firstVersion(kind Kind) uint16 {
	switch kind {
	case streamRedis72:
		return VersionRedis72
	case hashDated:
		return VersionRedis74
	case hashDatedValkey:
		return VersionValkey9
	}
	return VersionRedis70
}
