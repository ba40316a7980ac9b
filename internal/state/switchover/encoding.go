package switchover

import (
	"encoding/binary"
	"errors"
	"fmt"

	"diskv/internal/redis/backlog"
	"diskv/internal/state/upstream"
	"diskv/internal/wire"
)

// RecordKind is the kind of the state's record in an image.
const RecordKind = 26

// The numbers of both encodings are little-endian, and their common parts are:
//
//	text       u32 + bytes
//	position   id 20 bytes, offset i64
//	login      user text, password text, TLS u8
//	sentinels  master text, addresses text, login
//	guarded    nothing, or u8 1; from feature level 0.4 on

// Append appends the encoding of the state:
//
//	version u64, phase u8, source text, notes text, sentinels, fork position, heir 20 bytes, guarded
func (s *State) Append(dst []byte) []byte {
	dst = append(binary.LittleEndian.AppendUint64(dst, s.Version), byte(s.Phase))
	dst = s.Sentinels.append(appendTexts(dst, s.Source, s.Notes))
	return appendGuarded(append(appendPosition(dst, s.Fork), s.Heir[:]...), s.Guarded)
}

// Bytes returns the length of the encoding, or 0 for the zero state, which images omit.
func (s *State) Bytes() int64 {
	const fixed = 8 + 1 + 6*4 + 1 + 28 + 20
	if s.Version == 0 {
		return 0
	}
	w := &s.Sentinels
	return int64(fixed + len(appendGuarded(nil, s.Guarded)) + len(s.Source) + len(s.Notes) + len(w.Master) + len(w.Addresses) + len(w.Login.User) + len(w.Login.Password))
}

var errValue = errors.New("invalid state of a move")

// ReadState is the inverse of [State.Append].
func ReadState(in *wire.Reader) State {
	s := State{Version: in.Uint64(), Phase: readPhase(in), Source: readText(in), Notes: readText(in), Sentinels: readSentinels(in), Fork: readPosition(in)}
	copy(s.Heir[:], in.Fixed(len(s.Heir)))
	s.Guarded = readGuarded(in)
	if s.Phase == None && s != (State{Version: s.Version}) || s.Phase != None && (s.Source == "" || s.Version == 0) {
		in.Fail(errValue)
	}
	return s
}

// Append appends the encoding of the edit:
//
//	version u64, phase u8, redirect u8, source text, notes text, at position, login, sentinels, guarded
func (e *Edit) Append(dst []byte) []byte {
	dst = append(binary.LittleEndian.AppendUint64(dst, e.Version), byte(e.Phase))
	dst = appendTexts(wire.AppendBool(dst, e.Redirect), e.Source, e.Notes)
	return appendGuarded(e.Sentinels.append(appendLogin(appendPosition(dst, e.At), e.Login)), e.Guarded)
}

// DecodeEdit is the inverse of [Edit.Append].
func DecodeEdit(b []byte) (Edit, error) {
	in := wire.NewReader(b)
	e := Edit{
		Version: in.Uint64(), Phase: readPhase(in), Redirect: in.Bool(), Source: readText(in), Notes: readText(in),
		At: readPosition(in), Login: readLogin(in), Sentinels: readSentinels(in), Guarded: readGuarded(in),
	}
	if e.Redirect && e.Source == "" {
		in.Fail(errValue)
	}
	if err := in.Close(); err != nil {
		return Edit{}, fmt.Errorf("decode the edit of a move: %w", err)
	}
	return e, nil
}

func appendGuarded(dst []byte, guarded bool) []byte {
	if guarded {
		return append(dst, 1)
	}
	return dst
}

func readGuarded(in *wire.Reader) bool {
	if in.Len() == 0 {
		return false
	}
	if !in.Bool() {
		in.Fail(errValue)
	}
	return true
}

func readPhase(in *wire.Reader) Phase {
	p := Phase(in.Uint8())
	if p > Returned {
		in.Fail(errValue)
		return None
	}
	return p
}

func appendTexts(dst []byte, texts ...string) []byte {
	for _, text := range texts {
		dst = wire.AppendBytes(dst, []byte(text))
	}
	return dst
}

func readText(in *wire.Reader) string { return string(in.Bytes(upstream.MaxText)) }

func appendPosition(dst []byte, p backlog.Position) []byte {
	return binary.LittleEndian.AppendUint64(append(dst, p.ID[:]...), uint64(p.Offset))
}

func readPosition(in *wire.Reader) (p backlog.Position) {
	copy(p.ID[:], in.Fixed(len(p.ID)))
	p.Offset = in.Int64()
	if p.Offset < 0 || p.Offset >= 1<<61 { // a feed must have room to grow
		in.Fail(errValue)
	}
	return p
}

func appendLogin(dst []byte, l upstream.Login) []byte {
	return wire.AppendBool(appendTexts(dst, l.User, l.Password), l.TLS)
}

func readLogin(in *wire.Reader) upstream.Login {
	return upstream.Login{User: readText(in), Password: readText(in), TLS: in.Bool()}
}

func (s Sentinels) append(dst []byte) []byte {
	return appendLogin(appendTexts(dst, s.Master, s.Addresses), s.Login)
}

func readSentinels(in *wire.Reader) Sentinels {
	return Sentinels{Master: readText(in), Addresses: readText(in), Login: readLogin(in)}
}
