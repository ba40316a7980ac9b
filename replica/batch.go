package replica

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/origin"
	"diskv/internal/wire"
	"diskv/paxos"
	"diskv/replica/internal/logclock"
	"diskv/replica/internal/reuse"
)

// The first byte of every batch, on disk and on the wire. A batch has the lowest version that can hold it.
const (
	firstBatchVersion  = 1
	batchVersion       = 2 // adds the working memory, and needs feature level 0.2
	framedBatchVersion = 3 // only read: may hold an [origin.Pipeline]; see [release.FramedPipelines]
	leapBatchVersion   = 4 // adds a leap of log time, and holds no pipeline; see [release.DateLeaps]
)

// batchHeaderBytes is the largest length of a batch without its commands and its leap.
const batchHeaderBytes = 1 + 9 + 8 + 8 + 8 + 8 + 4

// Batch is the value of an entry of kind paxos.KindBatch: commands, the
// leader's time, and the ballot of the first proposal. A later leader may
// propose the value again under its own ballot. Origin shows whether the chosen
// value of a slot is the one that this replica had proposed there.
type Batch struct {
	Origin paxos.Ballot
	Time   int64 // log time, ns
	// WallOffset is wall time minus log time, in ns.
	WallOffset int64
	// Leap is the part of Time that has passed only by the wall clocks, as while the machines slept. It is 0 in most batches.
	Leap time.Duration
	// MemoryLimit limits the state for these commands, in bytes; 0 means no
	// limit.
	MemoryLimit int64
	// WorkingMemory bounds the memory that each command may add while it runs, in bytes. It is 0 if
	// the batch has no such bound.
	WorkingMemory int64
	// Commands are for the state machine. A batch without commands only
	// advances time.
	Commands [][]byte

	framed bool // Commands has frames of pipelines, which are not unpacked yet
}

// WallTime returns the date of the batch, in ns since the Unix epoch.
func (b *Batch) WallTime() int64 { return b.Time + b.WallOffset }

// appendBatch appends the encoding of b:
//
//	version u8 | origin ballot | time i64 | wall offset i64 | memory limit i64 |
//	from version 2 on: working memory i64 | in version 4: leap i64 | count u32 | commands: length u32, bytes
func appendBatch(dst []byte, b Batch) []byte {
	version := byte(batchVersion)
	switch {
	case b.Leap != 0:
		version = leapBatchVersion
	case b.WorkingMemory == 0:
		version = firstBatchVersion
	}
	dst = append(dst, version)
	dst = paxos.AppendBallot(dst, b.Origin)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(b.Time))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(b.WallOffset))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(b.MemoryLimit))
	if version >= batchVersion {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(b.WorkingMemory))
	}
	if version == leapBatchVersion {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(b.Leap))
	}
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(b.Commands)))
	for _, c := range b.Commands {
		dst = wire.AppendBytes(dst, c)
	}
	return dst
}

// readBatchHead reads the fields that follow the version in all versions.
func readBatchHead(r *wire.Reader) Batch {
	return Batch{Origin: paxos.ReadBallot(r), Time: r.Int64(), WallOffset: r.Int64(), MemoryLimit: r.Int64()}
}

// ReadBatch decodes the value of an entry of kind paxos.KindBatch. The commands
// may alias the value. The error describes the damage, or says that a newer release
// wrote the value.
func ReadBatch(value []byte) (Batch, error) {
	r := batchReader{frames: [][]byte{}}
	return r.read(value)
}

// batchReader decodes one batch after another into the same memory. It unpacks the frames of pipelines, so
// whoever reads the log sees single commands.
type batchReader struct {
	frames   [][]byte
	commands [][]byte
	unpacked []byte // the commands from the frames of pipelines
}

// maxUnpacked bounds the memory for commands that a batchReader keeps between two batches.
const maxUnpacked = 1 << 20

// read is ReadBatch. The commands are valid until the next call of a method.
func (r *batchReader) read(value []byte) (Batch, error) {
	b, err := readFrames(value, r.frames)
	r.frames = b.Commands
	if b.framed {
		r.unpack()
		b.Commands, b.framed = r.commands, false
	}
	return b, err
}

func (r *batchReader) unpack() {
	r.commands = r.commands[:0]
	free := r.unpacked
	for _, frame := range r.frames {
		p, piped := origin.ReadPipeline(frame)
		if !piped {
			r.commands = append(r.commands, frame)
			continue
		}
		size := p.UnpackedBytes()
		if size > len(free) { // the earlier commands stay in the old array
			r.unpacked = make([]byte, max(size, min(2*len(r.unpacked), maxUnpacked)))
			free = r.unpacked
		}
		r.commands = p.Unpack(r.commands, free)
		free = free[size:]
	}
}

// release drops the references to the last value.
func (r *batchReader) release() {
	r.frames = reuse.Emptied(r.frames)
	r.commands = reuse.Emptied(r.commands)
	if len(r.unpacked) > maxUnpacked {
		r.unpacked = nil
	}
}

// readFrames is the inverse of appendBatch, with a backing array for the commands.
func readFrames(value []byte, commands [][]byte) (Batch, error) {
	r := wire.NewReader(value)
	b, n, err := openBatch(r)
	if err != nil {
		return Batch{}, err
	}
	b.Commands = slices.Grow(commands[:0], n)[:n]
	for i := range b.Commands {
		b.Commands[i] = r.Bytes(paxos.MaxValueBytes)
	}
	if err := r.Close(); err != nil {
		return Batch{}, fmt.Errorf("batch: %w", err)
	}
	return b, nil
}

// checkBatch returns an error if ReadBatch would.
func checkBatch(value []byte) error {
	r := wire.NewReader(value)
	_, n, err := openBatch(r)
	for range n {
		r.Bytes(paxos.MaxValueBytes)
	}
	return cmp.Or(err, r.Close())
}

// openBatch reads the fields before the commands, and the number of these. Damage stays in r.
func openBatch(r *wire.Reader) (Batch, int, error) {
	version := r.Uint8()
	if r.Err() == nil && (version < firstBatchVersion || version > leapBatchVersion) {
		return Batch{}, 0, release.Unreadable("batch of version", version, leapBatchVersion)
	}
	b := readBatchHead(r)
	b.framed = version == framedBatchVersion
	if version >= batchVersion {
		b.WorkingMemory = r.Int64()
		if b.WorkingMemory < 0 || b.WorkingMemory == 0 && version == batchVersion {
			r.Fail(fmt.Errorf("%w: working memory of %d bytes", wire.ErrBadValue, b.WorkingMemory))
		}
	}
	if version == leapBatchVersion {
		b.Leap = time.Duration(r.Int64())
		if b.Leap <= 0 {
			r.Fail(fmt.Errorf("%w: leap of %v", wire.ErrBadValue, b.Leap))
		}
	}
	return b, r.Count(4), nil
}

// stamp returns the times of the batch.
func (b *Batch) stamp() logclock.Stamp {
	return logclock.Stamp{Term: b.Origin, Time: b.Time, Offset: b.WallOffset}
}

// lastStamp returns the times of the last batch among some entries, if there is one.
func lastStamp(entries ...paxos.Entry) (logclock.Stamp, bool) {
	for i := len(entries) - 1; i >= 0; i-- {
		if entries[i].Kind != paxos.KindBatch {
			continue
		}
		r := wire.NewReader(entries[i].Value)
		_ = r.Uint8()
		if b := readBatchHead(r); r.Err() == nil {
			return b.stamp(), true
		}
	}
	return logclock.Stamp{}, false
}
