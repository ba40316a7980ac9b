package master

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"diskv/internal/record"
	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/wire"
	"diskv/shard"
)

// An image consists of these records: state, one config record for each kept
// config in ascending order, groups, retired, options if there are any, end. All numbers are
// little-endian. Every record begins with
//
//	0  kind      1 byte
//	1  reserved  3 bytes, zero
//	4  count     4 bytes: the format in a state record; 1 in a config record; the
//	             number of entries in a groups or retired record; zero in an end record
//
// and continues according to its kind:
//
//	state   slot u64, log time i64 (ns)
//	config  an encoded config
//	groups  count times, ascending: id u64, joined u64, left u64 (0: a member),
//	        settled u64, incarnation u64, drained u8, forfeited u8, servers u32 times:
//	        length u32 + bytes
//	retired count times, the newest last: group u64, incarnation u64
//	options see [groupopt.Stored.AppendRecord]
//	end     number of configs u64, number of groups u64
//
// The kinds differ from those of a key/value store, so that neither state
// machine accepts an image of the other.
const (
	recordState  = 33 // 0 is invalid
	recordConfig = 34
	recordGroups = 35
	recordEnd    = 36

	recordRetired = 37

	// The formats have the same records. An older release refuses the newer format, but
	// would take an unknown option for damage.
	firstFormat  = 1
	newestFormat = 2

	groupOverhead = 5*8 + 2 + 4 // bytes of an entry without its servers
	retiredBytes  = 2 * 8
	imageOverhead = 4*record.HeadBytes + 2*16
)

// Image is the state at one moment. Another goroutine may read it while the
// machine changes.
type Image struct {
	kept    [][]byte
	groups  []group
	retired []retired
	options groupopt.Stored
	newest  uint64 // number of the last kept config
	slot    uint64
	logTime int64
	format  uint32
}

// Config returns the number of the newest config.
func (i *Image) Config() uint64 { return i.newest }

// Image returns the current state. It copies a few bytes for each config and
// group.
func (m *Machine) Image() *Image {
	format := uint32(firstFormat)
	if m.newImages {
		format = newestFormat
	}
	return &Image{
		kept: slices.Clone(m.kept), groups: slices.Clone(m.groups), retired: m.retired, options: m.options,
		newest: m.newest.Num, slot: m.slot, logTime: m.logTime, format: format,
	}
}

// RaiseLevel gives the following images the format of a feature level. It never lowers the level.
func (m *Machine) RaiseLevel(l release.Level) {
	if l >= release.FourthImages {
		m.newImages = true
	}
}

// Bytes returns the approximate size of an image.
func (m *Machine) Bytes() int64 {
	n := imageOverhead + len(m.retired)*retiredBytes + len(m.groups)*groupOverhead
	for _, c := range m.kept {
		n += record.HeadBytes + len(c)
	}
	for _, g := range m.groups {
		for _, a := range g.servers {
			n += 4 + len(a)
		}
	}
	return int64(n)
}

// Memory returns the logical size of the state in bytes.
func (m *Machine) Memory() int64 { return m.Bytes() }

// LimitMemory does nothing, because MaxKept already limits the configs.
func (m *Machine) LimitMemory(int64) {}

// Records calls add for each record of the image in order, and returns its
// first error. add must not keep the record without a copy.
func (i *Image) Records(add func(record []byte) error) error {
	buf := record.AppendHead(nil, recordState, i.format)
	buf = binary.LittleEndian.AppendUint64(buf, i.slot)
	buf = binary.LittleEndian.AppendUint64(buf, uint64(i.logTime))
	if err := add(buf); err != nil {
		return err
	}
	for _, c := range i.kept {
		buf = append(record.AppendHead(buf[:0], recordConfig, 1), c...)
		if err := add(buf); err != nil {
			return err
		}
	}
	buf = record.AppendHead(buf[:0], recordGroups, uint32(len(i.groups)))
	for n := range i.groups {
		buf = i.groups[n].append(buf)
	}
	if err := add(buf); err != nil {
		return err
	}
	buf = record.AppendHead(buf[:0], recordRetired, uint32(len(i.retired)))
	for _, one := range i.retired {
		buf = binary.LittleEndian.AppendUint64(buf, uint64(one.group))
		buf = binary.LittleEndian.AppendUint64(buf, one.incarnation)
	}
	if err := add(buf); err != nil {
		return err
	}
	buf = i.options.AppendRecord(buf[:0])
	if len(buf) > 0 {
		if err := add(buf); err != nil {
			return err
		}
	}
	buf = record.AppendHead(buf[:0], recordEnd, 0)
	buf = binary.LittleEndian.AppendUint64(buf, uint64(len(i.kept)))
	buf = binary.LittleEndian.AppendUint64(buf, uint64(len(i.groups)))
	return add(buf)
}

func (g *group) append(dst []byte) []byte {
	for _, v := range []uint64{uint64(g.id), g.joined, g.left, g.settled, g.incarnation} {
		dst = binary.LittleEndian.AppendUint64(dst, v)
	}
	dst = wire.AppendBool(wire.AppendBool(dst, g.drained), g.forfeited)
	return shard.AppendServers(dst, g.servers)
}

// Digest returns a hash of the whole state. Replicas that have applied the same
// slots have the same digest.
func (m *Machine) Digest() [sha256.Size]byte {
	return record.Digest(m.Image().Records)
}
