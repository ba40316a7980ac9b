package rdb

import (
	"encoding/binary"
	"hash/crc64"
	"math/bits"
)

// jones has the tables for the polynomial of David Jones, one for each byte of a word. Package
// crc64 would build them again in each call.
var jones = func() (tables [8]crc64.Table) {
	tables[0] = *crc64.MakeTable(0x95ac9329ac4bc9b5)
	for i := 1; i < len(tables); i++ {
		for b, sum := range &tables[i-1] {
			tables[i][b] = tables[0][byte(sum)] ^ sum>>8
		}
	}
	return tables
}()

// Each step of a CRC waits for the previous one. So checksum works on three neighbouring lanes at once. A CRC is
// linear: that of two lanes is that of the first one followed by zeros, XOR that of the second one.
const laneBytes = 2 << 10

// afterZeros has what a lane of zeros makes of each bit of a sum.
var afterZeros = func() (sums [64]uint64) {
	for bit := range sums {
		sums[bit] = 1 << bit
		for range laneBytes / 8 {
			sums[bit] = shiftWord(sums[bit])
		}
	}
	return sums
}()

// checksum continues a sum, which begins at 0.
func checksum(sum uint64, b []byte) uint64 {
	for ; len(b) >= 3*laneBytes; b = b[3*laneBytes:] {
		lanes := (*[3 * laneBytes]byte)(b)
		var second, third uint64
		for at := 0; at <= laneBytes-8; at += 8 {
			sum = shiftWord(sum ^ binary.LittleEndian.Uint64(lanes[at:]))
			second = shiftWord(second ^ binary.LittleEndian.Uint64(lanes[laneBytes+at:]))
			third = shiftWord(third ^ binary.LittleEndian.Uint64(lanes[2*laneBytes+at:]))
		}
		sum = shiftLane(shiftLane(sum)^second) ^ third
	}
	for ; len(b) >= 8; b = b[8:] {
		sum = shiftWord(sum ^ binary.LittleEndian.Uint64(b))
	}
	for _, next := range b {
		sum = jones[0][byte(sum)^next] ^ sum>>8
	}
	return sum
}

// shiftWord continues a sum with eight zeros.
func shiftWord(sum uint64) uint64 {
	return jones[7][byte(sum)] ^ jones[6][byte(sum>>8)] ^ jones[5][byte(sum>>16)] ^ jones[4][byte(sum>>24)] ^
		jones[3][byte(sum>>32)] ^ jones[2][byte(sum>>40)] ^ jones[1][byte(sum>>48)] ^ jones[0][sum>>56]
}

// shiftLane continues a sum with a lane of zeros.
func shiftLane(sum uint64) (shifted uint64) {
	for ; sum != 0; sum &= sum - 1 {
		shifted ^= afterZeros[bits.TrailingZeros64(sum)]
	}
	return shifted
}
