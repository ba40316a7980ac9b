package groupopt

import (
	"fmt"

	"diskv/internal/record"
	"diskv/internal/redis/resp"
	"diskv/internal/wire"
)

// Stored is the part of a group's state that has its options. The zero value has none, and each
// member then follows its own flags.
type Stored struct {
	has    Set
	values Values
	// flags has the value that the members' flags had when the group last followed them. Only another one
	// counts as a change, so that old flags do not undo an operator's later choice.
	flags Values
}

// Get returns the group's value of an option, if it has one.
func (s *Stored) Get(o Option) (value string, ok bool) { return s.values[o], s.has.Has(o) }

// Has returns the options that the group has.
func (s *Stored) Has() Set { return s.has }

// InForce returns the values for a member. The only voter of a group need not wait for the edit
// that its changed flags will cause.
func (s *Stored) InForce(own *Flags, onlyVoter bool) Values {
	v := own.Values
	for o := range Count {
		mayHideKeys := o == Databases && v.Databases() < s.values.Databases() // see [Poll.LeastDatabases]
		if s.has.Has(o) && (!onlyVoter || mayHideKeys || !own.Named.Has(o) || v[o] == s.flags[o]) {
			v[o] = s.values[o]
		}
	}
	return v
}

// ForgetArchive prepares the state of a restored group, and returns the former location. A rehearsal
// would otherwise write to the archive of production.
func (s *Stored) ForgetArchive() (location string) {
	location = s.values[Archive]
	s.has, s.values[Archive], s.flags[Archive] = s.has&^(1<<Archive), "", ""
	return location
}

// Cause is the reason for an edit. It names the condition under which the edit applies, because
// another edit may get ahead of it in the log. On disk.
type Cause uint8

// The causes.
const (
	FirstFlags   Cause = 1 + iota // applies unless the group has the option
	ChangedFlags                  // applies unless the group has followed these flags already
	Operator                      // always applies
)

// Edit is the command that changes one option.
type Edit struct {
	Cause  Cause
	Option Option
	Value  string
	// Flag is the leader's own value. It matters if an Operator is ahead of the FirstFlags.
	Flag string
}

// editTag is the first byte of an edit. No other command of a state machine begins with it.
const editTag = 0x90

// IsEdit reports whether a command of the log is an [Edit].
func IsEdit(command []byte) bool { return len(command) > 0 && command[0] == editTag }

// Append appends the command:
//
//	0x90 | cause u8 | option u8 | value u32 + bytes | only from an operator: flag u32 + bytes
func (e Edit) Append(dst []byte) []byte {
	dst = appendValue(append(dst, editTag, byte(e.Cause), byte(e.Option)), e.Value)
	if e.Cause == Operator {
		dst = appendValue(dst, e.Flag)
	}
	return dst
}

// DecodeEdit is the inverse of [Edit.Append].
func DecodeEdit(command []byte) (Edit, error) {
	in := wire.NewReader(command)
	tag := in.Uint8()
	e := Edit{Cause: Cause(in.Uint8()), Option: Option(in.Uint8())}
	if in.Err() == nil && (tag != editTag || e.Cause < FirstFlags || e.Cause > Operator) {
		in.Fail(fmt.Errorf("%w: tag %#x with cause %d", wire.ErrBadValue, tag, e.Cause))
	}
	e.Value = readValue(in, e.Option)
	if e.Cause == Operator {
		e.Flag = readValue(in, e.Option)
	}
	return e, in.Close()
}

// Apply executes an encoded edit, and appends its reply.
func (s *Stored) Apply(dst, command []byte) []byte {
	e, err := DecodeEdit(command)
	if err != nil {
		return resp.AppendError(dst, "ERR malformed command in the log: "+err.Error())
	}
	switch o := e.Option; {
	case e.Cause == Operator && s.has.Has(o):
		s.values[o] = e.Value
	case e.Cause == Operator:
		s.has, s.values[o], s.flags[o] = s.has.With(o), e.Value, e.Flag
	case !s.has.Has(o) || e.Cause == ChangedFlags && s.flags[o] != e.Value:
		s.has, s.values[o], s.flags[o] = s.has.With(o), e.Value, e.Value
	}
	return resp.AppendSimple(dst, "OK")
}

// RecordKind is the kind of the record in the images of both state machines.
const RecordKind = 48

// AppendRecord appends the record of an image, or nothing if the group has no option. After its head,
// whose count is zero:
//
//	options u8, a bit for each | for each of these: value u32 + bytes, flag u32 + bytes
func (s *Stored) AppendRecord(dst []byte) []byte {
	if s.has == 0 {
		return dst
	}
	dst = append(record.AppendHead(dst, RecordKind, 0), byte(s.has))
	for o := range Count {
		if s.has.Has(o) {
			dst = appendValue(appendValue(dst, s.values[o]), s.flags[o])
		}
	}
	return dst
}

// ReadRecord reads a record after its head.
func (s *Stored) ReadRecord(in *wire.Reader, count uint32) {
	s.has = readSet(in)
	if in.Err() == nil && (s.has == 0 || count != 0) {
		in.Fail(fmt.Errorf("%w: options %#x with count %d", wire.ErrBadValue, uint8(s.has), count))
	}
	for o := range Count {
		if s.has.Has(o) {
			s.values[o], s.flags[o] = readValue(in, o), readValue(in, o)
		}
	}
}
