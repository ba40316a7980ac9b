package program

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"

	"diskv/internal/redis/script"
	"diskv/internal/redis/verdict"
	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
)

// Before [release.RedisFunctionDumps] a dump of libraries has this form, all
// numbers little-endian:
//
//	0  version  1 byte, 1
//	1  count    4 bytes
//	5  sources  count times: 4 bytes of length, bytes
//	   CRC-32C  4 bytes, of all bytes before
const dumpVersion = 1

// FirstDump returns the dump of the sources of some libraries.
func FirstDump(sources []string) []byte {
	dump := binary.LittleEndian.AppendUint32([]byte{dumpVersion}, uint32(len(sources)))
	for _, source := range sources {
		dump = wire.AppendBytes(dump, []byte(source))
	}
	return binary.LittleEndian.AppendUint32(dump, crc32.Checksum(dump, castagnoli))
}

// ReadFirstDump is the inverse of [FirstDump], for sources up to a size.
func ReadFirstDump(dump []byte, maxSource int) (sources [][]byte, ok bool) {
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

// At feature level 0.2 penalties know scripts only by their names, and have one end for all.

// maxBlamed is the number of scripts with which every script is penalized.
const maxBlamed = 3

// coversName reports whether a script is penalized at a log time in ms.
func (p *Penalties) coversName(name string, now int64) bool {
	return now < p.until && (len(p.scripts) == maxBlamed || slices.Contains(p.scripts, shortName(name)))
}

// addName penalizes a script until a log time.
func (p *Penalties) addName(name string, now, until int64) {
	if now >= p.until {
		p.scripts = nil
	}
	p.scripts, p.until = append(slices.Clip(p.scripts), shortName(name)), until
}

// roomByWeight is [RoomFor] below [release.LightScripts], where only the scripts of EVAL have a share of the limit.
func roomByWeight(level release.Level, kind Kind, limit int64, full bool) Room {
	room := Room{weight: maxWeight(level, kind), memory: math.MaxInt64}
	switch {
	case kind == Evaluated && full:
		room.weight = -1
	case kind == Evaluated && limit != 0:
		room.weight = min(room.weight, limit/scriptShare)
	}
	return room
}

// formerRules is [Rules] below [release.BalancedScriptPrices].
func formerRules(level release.Level) script.Rules {
	switch {
	case level >= release.TruerScriptPrices:
		return script.Fourth()
	case level >= release.CheapLoops:
		return script.Third()
	case level >= release.ValkeyScripting:
		return script.Second()
	}
	return script.First()
}

// ErrPenalty is [ErrOwnPenalty] below [release.OwnPenalties].
const ErrPenalty = verdict.SharedPenalty
