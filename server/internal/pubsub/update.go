package pubsub

import (
	"encoding/binary"

	"diskv/internal/state/audience"
	"diskv/internal/wire"
)

// update is a note between two directories. Its encoding, with little-endian numbers:
//
//	 0   1  version, 2
//	 1  16  ack: stream, number
//	17  16  at: stream, number
//	33   1  last, 0 or 1
//	34      counts, see [audience.AppendCount]
type update struct {
	ack    position // of the last update that the sender has taken
	at     position // zero: the note only acknowledges
	last   bool     // no changed topic is left
	counts []byte
}

// position names an update. Each stream has a random number, and its updates count from 1.
type position struct{ stream, number uint64 }

const updateVersion = 2

func (u *update) encode() []byte {
	dst := append(make([]byte, 0, 34+len(u.counts)), updateVersion)
	for _, n := range [...]uint64{u.ack.stream, u.ack.number, u.at.stream, u.at.number} {
		dst = binary.LittleEndian.AppendUint64(dst, n)
	}
	return append(wire.AppendBool(dst, u.last), u.counts...)
}

func decodeUpdate(b []byte) (update, error) {
	r := wire.NewReader(b)
	version := r.Uint8()
	u := update{ack: position{r.Uint64(), r.Uint64()}, at: position{r.Uint64(), r.Uint64()}, last: r.Bool()}
	u.counts = r.Fixed(r.Len())
	if version != updateVersion || audience.ReadCounts(u.counts, func(audience.Kind, []byte, int64) {}) != nil {
		r.Fail(wire.ErrBadValue)
	}
	return u, r.Close()
}
