// Package release defines the version and the feature level of this release. Its error
// marks data that another release wrote.
package release

import (
	"errors"
	"fmt"
)

// Version is the version of this release.
const Version = "0.8.0"

// Level is a feature level. A release that adds a command, a record, a message or changed
// behaviour introduces a new level. The level has the major and minor version of that
// release, so an older release can name the release to start. On disk and on the wire.
type Level uint16

// The levels, each with the behaviour that it switches on. Every log begins at First, and
// an entry raises the level. The behaviour of a released level never changes.
const (
	// First is release 0.1.
	First Level = 0<<8 | 1

	// Second is release 0.2:
	//
	//   - The level entry restarts the digest of the state.
	//   - Images have format 4, which names the level.
	//   - Sessions have owners, and commands name the rights that the state checks.
	//   - maxmemory and standalone-replies are settings of the group.
	//   - The archive has only immutable objects.
	//   - Commands and scripts follow Valkey 9.1 and Redis 8.8 instead of Redis 7.0.
	Second Level = 0<<8 | 2

	// Third is release 0.3. Code names the behaviour that it needs instead of this level: each
	// behaviour is a constant in a file of its topic in this package.
	Third Level = 0<<8 | 3

	// Fourth is release 0.4.
	Fourth Level = 0<<8 | 4

	// Fifth is release 0.5.
	Fifth Level = 0<<8 | 5

	// Sixth is release 0.6.
	Sixth Level = 0<<8 | 6

	// Seventh is release 0.7.
	Seventh Level = 0<<8 | 7

	// Eighth is release 0.8.
	Eighth Level = 0<<8 | 8

	// Current is the highest level that this release supports.
	Current = Eighth
)

func (l Level) String() string { return fmt.Sprintf("%d.%d", l>>8, l&0xff) }

// Lacks reports whether a level, as INFO shows it, is below a behaviour. It is false for any other text.
func Lacks(level string, behaviour Level) bool {
	var major, minor uint8
	_, err := fmt.Sscanf(level, "%d.%d", &major, &minor)
	return err == nil && Level(major)<<8|Level(minor) < behaviour
}

// ErrOther marks valid data in a format that this release does not read. It never means
// damage or a lost disk: the directory must stay unchanged.
var ErrOther = errors.New("another release wrote it")

// Unreadable returns an error that wraps [ErrOther]. The parameter what names the version,
// for example "batch version".
func Unreadable[T ~uint8 | ~uint16](what string, found, known T) error {
	return fmt.Errorf("%s %d, diskv %s reads %d: %w", what, found, Version, known, ErrOther)
}

// LevelError reports that a group has a higher level than a release supports. It wraps
// [ErrOther].
type LevelError struct{ Group, Supported Level }

func (e *LevelError) Error() string {
	return fmt.Sprintf("the group has feature level %v, and this release supports %v", e.Group, e.Supported)
}

// Unwrap returns [ErrOther].
func (e *LevelError) Unwrap() error { return ErrOther }

// TooNew returns the error reply for a feature that needs a higher level than the group has.
// Members and clients of every release recognize it by its last four words.
func TooNew(feature string, needed, group Level) string {
	return fmt.Sprintf("ERR %s needs feature level %v, and the group has %v until diskvctl upgrade finish: see diskvctl upgrade status",
		feature, needed, group)
}

// NotKnownYet takes the place of [TooNew] at a member that has no state yet, and so knows neither the level nor the settings of its group.
const NotKnownYet = "LOADING this member copies the state of its group, and needs it for this command: try again, or use another member"
