package cold

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrChecksum is the cause of a [DamageError] for wrong bytes.
var ErrChecksum = errors.New("wrong checksum")

// MayPass reports whether the system has refused a read, so that the bytes may still be sound.
func MayPass(err error) bool {
	return errors.As(err, new(*fs.PathError)) && !errors.Is(err, fs.ErrNotExist)
}

// Sum returns the checksum of a value.
func Sum(value []byte) uint32 { return crc32.Checksum(value, castagnoli) }

// Ref is the place of a value on one member. Its checksum lies apart from the value, so it also exposes a read at a wrong place.
type Ref struct {
	File           uint32 // a number in the machine's [Table]
	Offset, Length uint32
	Sum            uint32
}

// Name identifies a value on all members.
type Name struct {
	Key         []byte
	Slot        uint64 // of the key's last change
	Length, Sum uint32
}

// AnySlot is the slot of a [Name] that asks for a value by its content; see [Machine.Renamed]. No key has it.
const AnySlot = math.MaxUint64

// Matches reports whether some bytes are the value.
func (n Name) Matches(value []byte) bool { return len(value) == int(n.Length) && Sum(value) == n.Sum }

// Fetch is the read of one value. One goroutine at a time may use it.
type Fetch struct {
	Name
	Ref  Ref
	File File

	Value []byte // after a success
	Err   error  // after a failure: a [*DamageError]
}

// Run reads and checks the value, unless the fetch has it.
func (f *Fetch) Run() {
	if f.Value != nil {
		return
	}
	f.RunInto(make([]byte, f.Length))
}

// RunInto is Run with the memory for the value.
func (f *Fetch) RunInto(value []byte) {
	_, err := f.File.ReadAt(value, int64(f.Ref.Offset))
	if err == nil && !f.Matches(value) {
		err = ErrChecksum
	}
	if err != nil {
		f.Err = &DamageError{Name: f.Name, File: f.File.Info().ID, Offset: int64(f.Ref.Offset), Cause: err}
		f.File.MarkDamaged(f.Err)
		return
	}
	f.Value = value
	f.Err = nil
}

// Repair completes a failed fetch with a copy of its value, and writes that into the file. It refuses a wrong copy with
// [ErrChecksum]. After any other error the fetch has its value, but the file does not.
func (f *Fetch) Repair(value []byte) error {
	if !f.Matches(value) {
		return ErrChecksum
	}
	f.Value = value
	f.Err = nil
	return f.File.Patch(value, int64(f.Ref.Offset))
}

// DamageError reports a value that cannot be read.
type DamageError struct {
	Name   Name
	File   FileID
	Offset int64
	Cause  error
}

// Error names the key and the place.
func (e *DamageError) Error() string {
	return fmt.Sprintf("the value of key %.200q is damaged at offset %d of value file %v (%v)", e.Name.Key, e.Offset, e.File, e.Cause)
}

// Unwrap returns the cause.
func (e *DamageError) Unwrap() error { return e.Cause }
