package pubsub

import (
	"encoding/binary"

	"diskv/internal/wire"
	"diskv/kv"
)

// note is a message between two censuses. Its encoding, with little-endian numbers:
//
//	 0  1  version, 1
//	 1  1  audience: 1 = channels or patterns, 2 = shard channels
//	 2  1  question, 0 or 1
//	 3  8  stamp
//	11  8  echo
type note struct {
	audience kv.Audience // at the sender
	question bool        // the receiver answers at once
	stamp    uint64      // the sender's epoch plus its uptime in ns
	echo     uint64      // the last stamp that the sender has received; 0: none
}

const noteVersion = 1

func (n note) encode() []byte {
	dst := wire.AppendBool([]byte{noteVersion, byte(n.audience)}, n.question)
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, n.stamp), n.echo)
}

func decodeNote(b []byte) (note, error) {
	r := wire.NewReader(b)
	version := r.Uint8()
	n := note{audience: kv.Audience(r.Uint8()), question: r.Bool(), stamp: r.Uint64(), echo: r.Uint64()}
	if version != noteVersion || n.audience > kv.FullAudience {
		r.Fail(wire.ErrBadValue)
	}
	return n, r.Close()
}
