package rdb

import (
	"cmp"
	"fmt"
	"slices"

	"diskv/internal/data/stream"
)

// Dialect names the oldest server that must be able to read a file or a payload.
type Dialect int64

// The dialects. A setting of the log has their numbers, so they are in no order of age.
const (
	// AnyDialect leaves the choice to the writer.
	AnyDialect Dialect = iota
	Redis70
	Redis72 // also Valkey 7
	Redis74 // also Redis 8.0 to 8.4
	Valkey9
	// The setting takes the next ones from feature level 0.3 on.
	Redis62
	Valkey8
	Redis86
	// And these from feature level 0.4 on. They differ from Redis86 and Valkey9 only in their listpacks.
	Redis88
	Valkey91
)

// DialectNames has the name of each dialect, for settings and flags.
var DialectNames = []string{AnyDialect: "auto", Redis70: "redis-7.0", Redis72: "redis-7.2", Redis74: "redis-7.4", Valkey9: "valkey-9",
	Redis62: "redis-6.2", Valkey8: "valkey-8", Redis86: "redis-8.6", Redis88: "redis-8.8", Valkey91: "valkey-9.1"}

// String returns the dialect's entry in [DialectNames].
func (d Dialect) String() string { return DialectNames[d] }

// DialectOf returns the dialect of a server by the fields redis_version and valkey_version of its INFO. A Redis
// has no second one. The error says why the server cannot follow a group at all.
func DialectOf(redisVersion, valkeyVersion string) (Dialect, error) {
	text, v := cmp.Or(valkeyVersion, redisVersion), make([]int, 3)
	if n, _ := fmt.Sscanf(text, "%d.%d.%d", &v[0], &v[1], &v[2]); n < 2 {
		return AnyDialect, fmt.Errorf("%.32q is no version of Redis or Valkey", text)
	}
	from := func(first ...int) bool { return slices.Compare(v, first) >= 0 }
	switch {
	case valkeyVersion != "" && from(9, 1):
		return Valkey91, nil
	case valkeyVersion != "" && from(9):
		return Valkey9, nil
	case valkeyVersion != "" && from(8):
		return Valkey8, nil
	case from(8, 8):
		return Redis88, nil
	case from(8, 6, 2): // the first with XIDMPRECORD
		return Redis86, nil
	case from(7, 4):
		return Redis74, nil
	case from(7, 2):
		return Redis72, nil
	case from(7):
		return Redis70, nil
	case from(6, 2):
		return Redis62, nil
	}
	return AnyDialect, fmt.Errorf("a Redis %d.%d cannot follow diskv, because it lacks commands such as SET with PXAT: upgrade it to 6.2 or later", v[0], v[1])
}

// WithLongBackSizes returns the closest dialect that feature level 0.3 has.
func (d Dialect) WithLongBackSizes() Dialect {
	switch d {
	case Redis88:
		return Redis86
	case Valkey91:
		return Valkey9
	}
	return d
}

// MaxFieldDate is the latest expiry of a hash field that Redis accepts: a date in the year 4199.
const MaxFieldDate = 1<<46 - 1

// DatedHashKind returns the encoding of a hash with fields that expire. It is Valkey's unless the
// dialect is a Redis that has them.
func (d Dialect) DatedHashKind() Kind {
	if d == Redis74 || d == Redis86 || d == Redis88 {
		return hashDated
	}
	return hashDatedValkey
}

// StreamKind returns the encoding of a stream. It is that of Redis 7.0, unless the dialect is an earlier one, or
// the stream needs a later one and the dialect has it.
func (d Dialect) StreamKind(s *stream.Content) Kind {
	differs := func(c stream.Consumer) bool { return c.Active != 0 && c.Active != c.Seen }
	switch {
	case !d.Has(StreamCounters):
		return streamRedis5
	case d.Has(Producers) && s.Window != stream.Window{}:
		return streamRedis86
	case d.Has(ActiveTimes) && slices.ContainsFunc(s.Groups, func(g stream.GroupContent) bool { return slices.ContainsFunc(g.Consumers, differs) }):
		return streamRedis72
	}
	return KindStream
}

// dialectVersions has the version of a file in each dialect.
var dialectVersions = [...]uint16{
	Redis62: VersionRedis5, Redis70: VersionRedis70, Redis72: VersionRedis72, Redis74: VersionRedis74, Redis86: VersionRedis86, Redis88: VersionRedis88,
	Valkey8: VersionRedis72, Valkey9: VersionValkey9, Valkey91: VersionValkey9,
}

// magic returns the first bytes of a file.
func (d Dialect) magic() string {
	if dialectVersions[d] >= VersionValkey9 {
		return fmt.Sprintf("VALKEY%03d", dialectVersions[d])
	}
	return fmt.Sprintf("REDIS%04d", dialectVersions[d])
}

// firstVersion returns the version of a payload with an encoding that this package writes.
func firstVersion(kind Kind) uint16 {
	switch kind {
	case streamRedis5:
		return VersionRedis5
	case streamRedis72:
		return VersionRedis72
	case hashDated:
		return VersionRedis74
	case streamRedis86:
		return VersionRedis86
	case hashDatedValkey:
		return VersionValkey9
	}
	return VersionRedis70
}
