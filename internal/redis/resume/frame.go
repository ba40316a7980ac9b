package resume

import (
	"bytes"
	"encoding/binary"
	"time"

	"diskv/internal/redis/resp"
	"diskv/internal/wire"
)

// Position tells a subscriber how far its member has come in each source. The member's own comes first. It is empty while the
// member names no messages, as below feature level 0.7.
type Position []Progress

// Progress is the part of a position for one source.
type Progress struct {
	Latest ID  // no later message of the source up to this one will follow
	Missed Seq // the last message that the member could not deliver
}

// Frame is a mark, an age or a position on the link of a subscriber. Also in RESP2 it is a push with one string, which no message is:
//
//	mark      'm'  Label
//	age       'a'  8 source, 8 nanoseconds
//	position  'p'  for each source: ID of Latest, 8 number and 4 index of Missed
type Frame struct {
	IsMark   bool
	IsAge    bool
	Label    Label
	Source   Source // of the message with that age
	Age      time.Duration
	Position Position
}

const (
	frameHead                       = ">1\r\n$"
	markKind, ageKind, positionKind = 'm', 'a', 'p'
)

// AppendMark appends the frame that follows a message.
func AppendMark(dst []byte, l Label) []byte {
	var content [1 + MaxLabelBytes]byte
	return appendFrame(dst, l.Append(append(content[:0], markKind)))
}

// AppendAge appends the frame that precedes a replayed message, with the time since the member has got it.
func AppendAge(dst []byte, of Source, age time.Duration) []byte {
	content := binary.LittleEndian.AppendUint64([]byte{ageKind}, uint64(of))
	return appendFrame(dst, binary.LittleEndian.AppendUint64(content, uint64(age)))
}

// AppendFrame appends the frame of the position.
func (p Position) AppendFrame(dst []byte) []byte {
	content := []byte{positionKind}
	for _, s := range p {
		content = s.Missed.appendSeq(s.Latest.Append(content))
	}
	return appendFrame(dst, content)
}

func appendFrame(dst, content []byte) []byte {
	return resp.AppendBulk(resp.AppendPush(dst, 1), content)
}

// IsFrame reports whether a whole reply or push is a frame.
func IsFrame(reply []byte) bool { return bytes.HasPrefix(reply, []byte(frameHead)) }

// ParseFrame decodes a whole push for which [IsFrame] holds.
func ParseFrame(push []byte) (f Frame, err error) {
	_, content, _ := bytes.Cut(push[len(frameHead):], []byte("\r\n"))
	r := wire.NewReader(bytes.TrimSuffix(content, []byte("\r\n")))
	switch r.Uint8() {
	case markKind:
		f.IsMark = true
		f.Label = readLabel(r)
	case ageKind:
		f.IsAge = true
		f.Source = Source(r.Uint64())
		f.Age = time.Duration(r.Uint64())
	case positionKind:
		for r.Len() >= IDBytes+seqBytes && len(f.Position) < maxSources {
			f.Position = append(f.Position, Progress{readID(r), readSeq(r)})
		}
	default:
		r.Fail(wire.ErrBadValue)
	}
	return f, r.Close()
}
