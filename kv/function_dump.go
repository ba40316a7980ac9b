package kv

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	"diskv/internal/rdb"
	"diskv/internal/release"
	"diskv/internal/script"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
)

// A dump of libraries has the format of Redis. At feature level 0.1 it has this form, all
// numbers little-endian:
//
//	0  version  1 byte, 1
//	1  count    4 bytes
//	5  sources  count times: 4 bytes of length, bytes
//	   CRC-32C  4 bytes, of all bytes before
const dumpVersion = 1

// functionDump implements FUNCTION DUMP.
func functionDump(c *command.Call) {
	if c.Checking() {
		return
	}
	p := storeOf(c).programs
	if !c.Spend(4 * int(p.bytes[library])) {
		return
	}
	var sources []string
	p.libraries.Ascend(func(l named[*script.Library]) bool {
		sources = append(sources, l.value.Source)
		return true
	})
	if c.Has(release.Second) {
		c.Bytes(rdb.EncodeLibraries(sources))
		return
	}
	dump := append(make([]byte, 0, p.bytes[library]+9), dumpVersion)
	dump = binary.LittleEndian.AppendUint32(dump, uint32(len(sources)))
	for _, source := range sources {
		dump = wire.AppendBytes(dump, []byte(source))
	}
	c.Bytes(binary.LittleEndian.AppendUint32(dump, crc32.Checksum(dump, castagnoli)))
}

// readDump returns the sources in a dump of either format. A check reads only that of level 0.1.
func readDump(c *command.Call, dump []byte, maxSource int) (sources [][]byte, ok bool) {
	if !rdb.MayBeLibraries(dump) || !c.Uses(release.Second) {
		return readFirstDump(dump, maxSource)
	}
	if c.Checking() {
		return nil, true
	}
	sources, err := rdb.DecodeLibraries(dump, c.Budget)
	return sources, err == nil && !slices.ContainsFunc(sources, func(s []byte) bool { return len(s) > maxSource })
}

func readFirstDump(dump []byte, maxSource int) (sources [][]byte, ok bool) {
	in := wire.NewReader(dump)
	version, n := in.Uint8(), in.Count(4)
	if version != dumpVersion || n > command.MaxArgs {
		return nil, false
	}
	for range n {
		sources = append(sources, in.Bytes(maxSource))
	}
	sum := in.Uint32()
	return sources, in.Close() == nil && sum == crc32.Checksum(dump[:len(dump)-4], castagnoli)
}
