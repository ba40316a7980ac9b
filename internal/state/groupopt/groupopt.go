// Package groupopt holds the options that all members of one group must share.
//
// A flag belongs to one process, and operators forget it. A member without --archive would end the
// backups when it is elected, and one with other --databases would answer differently. So the group
// stores these options in its state ([Stored]), and a stored value overrides the flags of a member.
// The leader learns the [Flags] of all voters, and a [Poll] decides when they change the stored value.
//
// The groups of a cluster take the options with [Option.OfShardmasters] from the shardmasters.
package groupopt

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"

	"diskv/internal/quoted"
	"diskv/internal/wire"
)

// Option is one shared option. On disk and on the wire.
type Option uint8

// The options.
const (
	Archive      Option = iota // a location; empty for none
	Retention                  // as [time.Duration.String] spells it
	Databases                  // in decimal
	Forward                    // yes or no
	SentinelName               // one word
	SentinelOpen               // yes or no
	BackupKey                  // public keys of age; empty for none. From level 0.4 on. Its flag sets only the first value.
	Count
)

// flagged is the number of options whose flags the members compare. They come first.
const flagged = BackupKey

// OfShardmasters reports whether the option has an effect on shardmasters.
func (o Option) OfShardmasters() bool { return o == Archive || o == Retention || o == BackupKey }

var names = [Count]string{"archive", "archive-retention", "databases", "forward", "sentinel-name", "sentinel-open", "backup-public-key"}

// String returns the name of the option, which is also that of its flag.
func (o Option) String() string { return names[o] }

// Find returns the option with the name of a flag.
func Find(name string) (Option, bool) {
	for o := range Count {
		if names[o] == name {
			return o, true
		}
	}
	return 0, false
}

// Limits of values. They belong to the log format.
const (
	maxValueBytes = 4096
	maxDatabases  = 64
)

// Check returns an error unless a value has the option's one spelling.
func (o Option) Check(value string) error {
	valid := len(value) <= maxValueBytes
	switch o {
	case Archive, BackupKey:
	case Retention:
		d, err := time.ParseDuration(value)
		valid = err == nil && d >= 0 && d.String() == value
	case Databases:
		n, _ := strconv.Atoi(value)
		valid = n >= 1 && n <= maxDatabases && strconv.Itoa(n) == value
	case Forward, SentinelOpen:
		valid = value == "yes" || value == "no"
	case SentinelName:
		valid = valid && value != "" && !strings.Contains(value, " ")
	default:
		return fmt.Errorf("%w: option %d", wire.ErrBadValue, uint8(o))
	}
	if !valid {
		return quoted.Errorf("%w: %.80q for %v", wire.ErrBadValue, value, o)
	}
	return nil
}

// Show returns a value as one word of a message.
func Show(value string) string {
	if value == "" || strings.ContainsFunc(value, func(r rune) bool { return !unicode.IsPrint(r) || r == ' ' || r == '"' }) {
		return strconv.Quote(value)
	}
	return value
}

// Unquote is the inverse of [Show].
func Unquote(shown string) string {
	if value, err := strconv.Unquote(shown); err == nil && shown[0] == '"' {
		return value
	}
	return shown
}

// Values has a value for each option.
type Values [Count]string

// KeepsLonger reports whether the retention is longer than another one. 0 keeps everything.
func (v *Values) KeepsLonger(retention string) bool {
	other, _ := time.ParseDuration(retention)
	return other != 0 && (v.Retention() == 0 || v.Retention() > other)
}

// Retention returns that option as a duration.
func (v *Values) Retention() time.Duration {
	d, _ := time.ParseDuration(v[Retention])
	return d
}

// Databases returns that option as a number.
func (v *Values) Databases() int {
	n, _ := strconv.Atoi(v[Databases])
	return n
}

// Set is a set of options.
type Set uint8

// Has reports whether the set has an option.
func (s Set) Has(o Option) bool { return s&(1<<o) != 0 }

// With returns the set with a further option.
func (s Set) With(o Option) Set { return s | 1<<o }

func readSet(in *wire.Reader) Set {
	s := Set(in.Uint8())
	if s >= 1<<Count {
		in.Fail(fmt.Errorf("%w: options %#x", wire.ErrBadValue, uint8(s)))
	}
	return s
}

func appendValue(dst []byte, value string) []byte { return wire.AppendBytes(dst, []byte(value)) }

func readValue(in *wire.Reader, o Option) string {
	value := string(in.Bytes(maxValueBytes))
	if err := o.Check(value); err != nil && in.Err() == nil {
		in.Fail(err)
	}
	return value
}

// Flags are the options as one member was started with them.
type Flags struct {
	Values Values
	Named  Set // the others have their defaults
}

// Append appends the encoding:
//
//	named u8, a bit for each option | for each option with a flag: value u32 + bytes
func (f *Flags) Append(dst []byte) []byte {
	dst = append(dst, byte(f.Named))
	for _, value := range f.Values[:flagged] {
		dst = appendValue(dst, value)
	}
	return dst
}

// DecodeFlags is the inverse of [Flags.Append].
func DecodeFlags(b []byte) (f Flags, _ error) {
	in := wire.NewReader(b)
	f.Named = readSet(in)
	for o := range flagged {
		f.Values[o] = readValue(in, o)
	}
	return f, in.Close()
}
