package spill

import (
	"maps"
	"slices"

	"diskv/internal/state/cold"
	"diskv/kv/internal/keyspace"
)

// files is the table of a store's value files. The zero value is empty.
type files struct {
	table   keyspace.Files   // views share it
	numbers []uint32         // ascending; jobs share it
	payload map[uint32]int64 // the bytes of all values in a file, live or not; jobs share it
	bytes   int64            // the sum of payload
	last    uint32           // the highest number so far

	small      int // files with a payload below smallBelow
	smallBelow int64

	// The last spill has failed to empty these files. Trying again at once would not help, so they cause no pressure.
	stuck        map[uint32]bool
	stuckGarbage int64
	probe        int // the index in numbers of the next file to ask for damage
}

// added is a file for the table.
type added struct {
	number  uint32
	file    cold.File
	payload int64
}

// add takes files with numbers above all earlier ones.
func (f *files) add(all ...added) {
	f.unshare()
	for _, a := range all {
		f.table[a.number] = a.file
		f.payload[a.number] = a.payload
		f.numbers = append(f.numbers, a.number)
		f.bytes += a.payload
		f.last = a.number
	}
	f.countSmall()
}

func (f *files) isSmall(number uint32) bool { return f.payload[number] < f.smallBelow }

func (f *files) countSmall() {
	f.small = 0
	for _, n := range f.numbers {
		if f.isSmall(n) {
			f.small++
		}
	}
}

func (f *files) unshare() {
	f.table = maps.Collect(maps.All(f.table))
	f.payload = maps.Collect(maps.All(f.payload))
	f.numbers = slices.Clone(f.numbers)
}

// release ends the use of files. It returns their size, and whether one of them is damaged.
func (f *files) release(numbers []uint32) (bytes int64, damaged bool) {
	if len(numbers) == 0 {
		return 0, false
	}
	f.unshare()
	for _, n := range numbers {
		file := f.table[n]
		bytes += file.Info().Size
		damaged = damaged || file.Damaged()
		file.Release()
		f.bytes -= f.payload[n]
		delete(f.table, n)
		delete(f.payload, n)
	}
	f.numbers = cold.Table(f.table).Numbers()
	f.countSmall()
	return bytes, damaged
}

// probedFiles bounds the time of probeDamage, which runs in each turn of the replica.
const probedFiles = 16

// probeDamage moves on through the files, and stops at one with new damage. It reports whether it has found one.
func (f *files) probeDamage() bool {
	for range min(probedFiles, len(f.numbers)) {
		f.probe %= len(f.numbers)
		if n := f.numbers[f.probe]; f.table[n].Damaged() && !f.stuck[n] {
			return true
		}
		f.probe++
	}
	return false
}

// damaged returns the number of damaged files.
func (f *files) damaged() (n int) {
	for _, file := range f.table {
		if file.Damaged() {
			n++
		}
	}
	return n
}
