package replica

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/zeebo/xxh3"
)

// testMachine is a small state machine. Its keys have values and deadlines:
//
//	set KEY VALUE [DEADLINE]    replies with the number of commands so far
//	get KEY                     the value, or nil
//
// A set of the key flush counts as a mass deletion, and one of shrink as its beginning.
// Deadlines are log time in ns. The machine panics if the log skips a slot or
// if log time goes back.
type testMachine struct {
	slot     uint64
	logTime  int64
	commands int
	items    map[string]testItem
	times    []int64       // log time of every batch
	limit    int64         // of the last batch
	working  int64         // memory of each command
	offset   int64         // of wall time
	leapt    time.Duration // the sum of all leaps
	cost     int64         // work of each command and query
	work     int64

	massSlot            uint64
	massAt, shrinkingAt int64
}

type testItem struct {
	value    string
	deadline int64
}

func newTestMachine() *testMachine { return &testMachine{items: map[string]testItem{}} }

func (m *testMachine) Begin(slot uint64, logTime int64) {
	if slot != m.slot+1 || logTime < m.logTime {
		panic(fmt.Sprintf("slot %d at %d follows slot %d at %d", slot, logTime, m.slot, m.logTime))
	}
	m.slot, m.logTime = slot, logTime
	m.times = append(m.times, logTime)
	for k, it := range m.items {
		if it.deadline != 0 && it.deadline <= logTime {
			delete(m.items, k)
		}
	}
}

func (m *testMachine) SetWallOffset(ns int64) { m.offset = ns }

func (m *testMachine) Leap(by time.Duration) { m.leapt += by }

func (m *testMachine) Apply(dst, command []byte) []byte {
	f := wordsOf(command)
	if len(f) < 3 {
		return append(dst, "-ERR"...)
	}
	it := testItem{value: f[2]}
	if len(f) > 3 {
		it.deadline, _ = strconv.ParseInt(f[3], 10, 64)
	}
	m.items[f[1]] = it
	switch f[1] {
	case "flush":
		m.massSlot, m.massAt = m.slot, m.logTime
	case "shrink":
		m.shrinkingAt = m.logTime
	}
	m.commands++
	m.work += m.cost
	return strconv.AppendInt(dst, int64(m.commands), 10)
}

func (m *testMachine) Query(dst []byte, now int64, query []byte) ([]byte, bool) {
	m.work += m.cost
	it, ok := m.items[strings.Fields(string(query))[1]]
	switch {
	case !ok:
		return append(dst, "nil"...), true
	case it.deadline != 0 && it.deadline <= now:
		return dst, false
	}
	return append(dst, it.value...), true
}

func (m *testMachine) Work() int64 { return m.work }

func (m *testMachine) MassDeletion() (uint64, int64) { return m.massSlot, m.massAt }

func (m *testMachine) Shrinking() int64 { return m.shrinkingAt }

func (m *testMachine) Memory() int64 { return m.Bytes() }

func (m *testMachine) LimitMemory(bytes int64) { m.limit = bytes }

func (m *testMachine) LimitWorkingMemory(bytes int64) { m.working = bytes }

func (m *testMachine) Bytes() int64 {
	n := int64(0)
	for k, it := range m.items {
		n += int64(len(k) + len(it.value) + 16)
	}
	return n
}

func (m *testMachine) Image() Image {
	return testImage{slot: m.slot, logTime: m.logTime, commands: m.commands, items: maps.Clone(m.items)}
}

// state returns the state, which must be equal on replicas that have applied
// the same slots.
func (m *testMachine) state() string {
	return fmt.Sprint(m.slot, m.commands, m.logTime, slices.Sorted(maps.Keys(m.items)), m.items)
}

type testImage struct {
	slot     uint64
	logTime  int64
	commands int
	items    map[string]testItem
}

func (i testImage) Records(add func([]byte) error) error {
	if err := add(fmt.Appendf(nil, "%d %d %d", i.slot, i.logTime, i.commands)); err != nil {
		return err
	}
	for _, k := range slices.Sorted(maps.Keys(i.items)) {
		it := i.items[k]
		line := append(make([]byte, 0, len(k)+len(it.value)+22), k...)
		line = append(append(line, ' '), it.value...)
		if err := add(strconv.AppendInt(append(line, ' '), it.deadline, 10)); err != nil {
			return err
		}
	}
	return nil
}

// imageBytes is the content of a snapshot file of the tests.
func imageBytes(i Image) []byte {
	var lines [][]byte
	_ = i.Records(func(r []byte) error {
		lines = append(lines, r)
		return nil
	})
	return bytes.Join(append(lines, nil), []byte("\n"))
}

// digestOf identifies the content of a snapshot file. SHA-256 would take a third of the time of these tests.
func digestOf(data []byte) (digest [32]byte) {
	sum := xxh3.Hash128(data).Bytes()
	copy(digest[:], sum[:])
	copy(digest[len(sum):], sum[:])
	return digest
}

// wordsOf splits a command at its spaces. It is faster than strings.Fields on large values.
func wordsOf(command []byte) []string {
	return slices.DeleteFunc(strings.Split(string(command), " "), func(word string) bool { return word == "" })
}

func loadImage(data []byte) *testMachine {
	m := newTestMachine()
	for n, line := range strings.Split(strings.TrimSpace(string(data)), "\n") {
		if n == 0 {
			_, _ = fmt.Sscan(line, &m.slot, &m.logTime, &m.commands)
			continue
		}
		key, rest, _ := strings.Cut(line, " ")
		value, deadline, _ := strings.Cut(rest, " ")
		it := testItem{value: value}
		it.deadline, _ = strconv.ParseInt(deadline, 10, 64)
		m.items[key] = it
	}
	return m
}
