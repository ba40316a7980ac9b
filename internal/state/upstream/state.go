// Package upstream has the state and the log entries of a group that follows another server, its
// source, after REPLICAOF.
//
// The leader holds the connection. It claims a numbered link through the log, and then logs what
// it receives as the numbered steps of that link. The state takes only the next step of the newest
// link, so the late proposals of a deposed leader have no effect. docs/dev/protocol.md has the argument.
package upstream

import (
	"encoding/binary"
	"errors"
	"strconv"
	"strings"
	"unicode"

	"diskv/internal/wire"
)

// Phase is the condition of the link. The numbers belong to the format of images.
type Phase uint8

// The phases.
const (
	None       Phase = iota // the group follows nobody
	Connecting              // the leader has no working link
	Copying                 // a full copy is arriving
	Streaming
	Stopped // the group has refused something, and waits for the operator
)

var phaseWords = [...]string{"none", "connecting", "copying", "streaming", "stopped"}

func (p Phase) String() string { return phaseWords[p] }

// MaxText bounds each text of a [State] or a [Step], in bytes.
const MaxText = 16 << 10

// Login is the way to log in at the source. It outlasts REPLICAOF NO ONE.
type Login struct {
	User, Password string
	TLS            bool
}

// Position is a place in the stream of a source.
type Position struct {
	ID     string // replication id; empty: the data is no copy of any source
	Offset int64  // bytes of the stream that the data includes
}

// Copy describes a full copy that has not replaced the data yet.
type Copy struct {
	Position
	Size   int64 // bytes of the RDB; 0: the source has not told it
	Loaded int64 // bytes of the RDB whose keys are staged
	DB     uint8 // selected by its commands
}

// State is the part of a group's state that concerns its source.
//
// Invariants:
//  1. Address is empty if and only if Phase is None.
//  2. Link never decreases. A new address or its removal increases it.
//  3. The live data is that of the source at Position, unless its ID is empty.
//  4. Copy is zero unless Phase is Copying.
type State struct {
	Address string // host:port
	Login   Login
	// Siblings has the cluster id and the addresses of the other members, with spaces between,
	// if the source is a diskv group.
	Siblings string

	Link  uint64 // number of the newest link
	Steps uint64 // applied steps of that link
	Phase Phase
	// Problem is the reason for Stopped, or the last failure while Connecting.
	Problem string

	Position
	DB   uint8 // selected by the stream
	Copy Copy

	Ahead        int64  // the source's own offset, as last seen; 0: unknown
	HeardAt      int64  // date of the last data from the source, in ms; 0: never
	FullCopies   uint64 // complete ones
	PartialSyncs uint64
	Copies       Copies // zero below level 0.3
}

// Following reports whether the data belongs to a source.
func (s *State) Following() bool { return s.Phase != None }

// WantsLink reports whether the leader should be connected to the source.
func (s *State) WantsLink() bool { return s.Phase != None && s.Phase != Stopped }

// Lag returns the bytes of the source's stream that the group has yet to apply.
func (s *State) Lag() (bytes int64, known bool) {
	return max(s.Ahead-s.Offset, 0), s.Phase == Streaming && s.Ahead != 0
}

// Follow names the source; an empty address means none. Another address keeps the position, because a
// promoted replica continues the stream of its primary. Follow reports false if nothing changes.
func (s *State) Follow(address string) (changed bool) {
	switch {
	case address == s.Address && s.Phase != Stopped:
		return false
	case address == "":
		*s = State{Login: s.Login, Link: s.Link + 1}
		return true
	case address != s.Address:
		s.Siblings = ""
	}
	s.Address = address
	s.Link = s.Link + 1
	s.Steps = 0
	s.Disconnect(Connecting, "")
	return true
}

// Disconnect ends the transfer or the stream.
func (s *State) Disconnect(next Phase, problem string) {
	s.Phase = next
	s.Problem = problem
	s.Copy = Copy{}
	s.Ahead = 0
}

// Accepts reports whether a step is the next one.
func (s *State) Accepts(step *Step) bool {
	switch {
	case !s.WantsLink() || step.Link != s.Link:
		return false
	case step.Kind == Claim:
		return true
	case step.Number != s.Steps+1:
		return false
	}
	switch step.Kind {
	case Continue:
		return s.Phase == Connecting && s.ID != ""
	case Begin:
		return s.Phase == Connecting
	case Load, Switch, Discard:
		return s.Phase == Copying
	case Apply:
		return s.Phase == Streaming
	default:
		return true
	}
}

// Append appends the encoding of the state, all numbers little-endian:
//
//	address, user, password, siblings, problem, id, id of the copy: each u32 + bytes
//	TLS u8, phase u8, database u8, database of the copy u8
//	link, steps, full copies, partial syncs: each u64
//	offset, ahead, heard at, and the copy's offset, size and loaded bytes: each i64
//	the [Copies], unless they are zero
func (s *State) Append(dst []byte) []byte {
	for _, text := range s.texts() {
		dst = wire.AppendBytes(dst, []byte(*text))
	}
	dst = append(wire.AppendBool(dst, s.Login.TLS), byte(s.Phase), s.DB, s.Copy.DB)
	for _, n := range s.counts() {
		dst = binary.LittleEndian.AppendUint64(dst, *n)
	}
	for _, n := range s.amounts() {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(*n))
	}
	return s.Copies.append(dst)
}

// Bytes returns the length of the encoding, or 0 for the zero state, which images omit.
func (s *State) Bytes() int64 {
	const fixed = 7*4 + 4 + 10*8
	if *s == (State{}) {
		return 0
	}
	return int64(fixed + s.Copies.bytes() + len(s.Address) + len(s.Login.User) + len(s.Login.Password) + len(s.Siblings) + len(s.Problem) + len(s.ID) + len(s.Copy.ID))
}

var errState = errors.New("invalid state of a source")

// ReadState is the inverse of [State.Append].
func ReadState(in *wire.Reader) (s State) {
	for _, text := range s.texts() {
		*text = string(in.Bytes(MaxText))
	}
	s.Login.TLS, s.Phase, s.DB, s.Copy.DB = in.Bool(), Phase(in.Uint8()), in.Uint8(), in.Uint8()
	for _, n := range s.counts() {
		*n = in.Uint64()
	}
	for _, n := range s.amounts() {
		*n = in.Int64()
	}
	s.Copies = readCopies(in)
	if s.Phase > Stopped || s.Following() != (s.Address != "") || s.Phase != Copying && s.Copy != (Copy{}) {
		in.Fail(errState)
	}
	return s
}

func (s *State) texts() []*string {
	return []*string{&s.Address, &s.Login.User, &s.Login.Password, &s.Siblings, &s.Problem, &s.ID, &s.Copy.ID}
}

func (s *State) counts() []*uint64 {
	return []*uint64{&s.Link, &s.Steps, &s.FullCopies, &s.PartialSyncs}
}

func (s *State) amounts() []*int64 {
	return []*int64{&s.Offset, &s.Ahead, &s.HeardAt, &s.Copy.Offset, &s.Copy.Size, &s.Copy.Loaded}
}

// The shown bytes of a problem, and of a name or key in it.
const maxProblem, maxWord = 1024, 100

// Line turns text of any origin into one short line without control characters.
func Line(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text[:min(len(text), maxProblem)])
}

// Describe names a command and its first argument, which is usually its key.
func Describe(args [][]byte) string {
	quoted := func(b []byte) string { return strconv.QuoteToASCII(string(b[:min(len(b), maxWord)])) }
	name := strings.ToUpper(strings.Trim(quoted(args[0]), `"`))
	if len(args) == 1 {
		return name
	}
	return name + " " + quoted(args[1])
}
