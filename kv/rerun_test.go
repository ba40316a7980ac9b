package kv_test

import (
	"encoding/binary"
	"fmt"
	"iter"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/cold"
	"diskv/kv"
	"diskv/tests/support/kvtest"
)

// rerunMember has a snapshot, and the log after it.
type rerunMember struct {
	diskMachine
	slot    uint64
	records [][]byte
	steps   []cold.Step
}

func newRerunMember(t *testing.T, lines ...string) *rerunMember {
	t.Helper()
	m := &rerunMember{diskMachine: coldKeys(t, 40)}
	for _, line := range lines {
		m.Do(line)
	}
	m.spill()
	m.slot = m.Slot
	m.records = withStubs(t, m.Store)
	return m
}

func (m *rerunMember) Slots() []uint64                 { return []uint64{m.slot} }
func (*rerunMember) Entries(func(uint64, []byte) bool) {}

func (m *rerunMember) Records(_ uint64, see func([]byte) bool) {
	for i := 0; i < len(m.records) && see(m.records[i]); i++ {
	}
}

func (m *rerunMember) Peek(info cold.FileInfo, b []byte, offset int64) bool {
	f, err := m.disk.Open(info)
	require.NoError(m.T, err)
	defer f.Release()
	_, err = f.ReadAt(b, offset)
	return err == nil
}

func (m *rerunMember) log(line string) {
	p, refusal := kv.Prepare(kvtest.Args(m.T, line))
	require.Nil(m.T, refusal)
	p.Command.MaxValue = m.MaxValue
	encoded := p.Command.Append(nil)
	m.Apply(encoded)
	m.steps = append(m.steps, cold.Step{Slot: m.Slot, Batch: &cold.Batch{Time: m.Now, WorkingMemory: 64 << 20, Commands: [][]byte{encoded}}})
}

// written names the value that the last slot has given to a key.
func (m *rerunMember) written(key, value string) cold.Name {
	return cold.Name{Key: []byte(key), Slot: m.Slot, Length: uint32(len(value)), Sum: cold.Sum([]byte(value))}
}

func (m *rerunMember) rerun(names ...cold.Name) (values []string) {
	config := tightConfig(m.disk)
	config.Snapshots = m
	m.Store.Values().Attach(config)
	steps := func(uint64) iter.Seq[cold.Step] {
		return func(yield func(cold.Step) bool) {
			for i := 0; i < len(m.steps) && yield(m.steps[i]); i++ {
			}
		}
	}
	for _, value := range m.Store.Values().Rerun(func(cold.Snapshots) cold.Log { return steps })(names) {
		values = append(values, string(value))
	}
	return values
}

func TestARerunPassesOverDamagedValues(t *testing.T) {
	m := newRerunMember(t, "FT.CREATE i SCHEMA t TAG", "HSET doc t "+valueNumber(99), "SET counter 7")
	m.log("HSET doc n 1")
	for i := 2; i < 40; i++ {
		m.log(fmt.Sprintf("APPEND k%d x", i))
	}
	m.log(`EVAL "redis.call('append', 'k2', 'y') redis.call('append', 'k0', redis.call('incr', 'counter'))" 0`)
	between := m.written("k0", valueNumber(0)+"8")
	m.log("APPEND k0 z")
	last := m.written("k0", valueNumber(0)+"8z")
	m.log("EXPIRE k1 100")
	renewed := m.written("k1", valueNumber(1))
	m.log("APPEND k2 z")
	lost := m.written("k2", valueNumber(2)+"xyz")
	for i := 2; i < 100; i++ {
		m.disk.Damage(fmt.Appendf(nil, "value%04d", i))
	}
	require.Equal(t, []string{valueNumber(0) + "8", valueNumber(0) + "8z", valueNumber(1), ""}, m.rerun(between, last, renewed, lost))
}

// The keys that do not fit may be missing, and then a value that depends on them stays unknown.
func TestARerunKeepsToItsMemory(t *testing.T) {
	m := newRerunMember(t)
	for i := range 5 {
		m.log(fmt.Sprintf("SETRANGE large%d 4000000 x", i))
	}
	m.log("APPEND k0 x")
	alone := m.written("k0", valueNumber(0)+"x")
	m.log(`EVAL "redis.call('append', 'k1', redis.call('getrange', 'large0', -1, -1))" 0`)
	dependent := m.written("k1", valueNumber(1)+"x")
	require.Equal(t, []string{valueNumber(0) + "x", ""}, m.rerun(alone, dependent))
}

func TestARerunLoadsTheWantedKeysOfALargeSnapshot(t *testing.T) {
	var lines []string
	for i := range 12 {
		lines = append(lines, fmt.Sprintf("SETRANGE large%d 2000000 x", i))
	}
	m := newRerunMember(t, lines...)
	var names []cold.Name
	for i := range 40 {
		m.log(fmt.Sprintf("APPEND k%d x", i))
		names = append(names, m.written(fmt.Sprint("k", i), valueNumber(i)+"x"))
	}
	for _, value := range m.rerun(names...) {
		require.True(t, strings.HasSuffix(value, "x"))
	}
}

func TestARenamedValueIsFoundOnlyBeyondDoubt(t *testing.T) {
	m := coldKeys(t, 3)
	find := func(key, value string) string {
		name := cold.Name{Key: []byte(key), Slot: cold.AnySlot, Length: uint32(len(value)), Sum: cold.Sum([]byte(value))}
		return string(m.Store.Values().Renamed()([]cold.Name{name})[0])
	}
	set := func(key, value string) {
		p, _ := kv.Prepare([][]byte{[]byte("SET"), []byte(key), []byte(value)})
		p.Command.MaxValue = m.MaxValue
		m.Apply(p.Command.Append(nil))
	}
	require.Equal(t, valueNumber(1), find("new", valueNumber(1)))
	m.disk.Damage([]byte("value0002"))
	require.Empty(t, find("new", valueNumber(2)))

	// All values that end with their own checksum have the same one.
	sealed := func(letter string) string {
		text := []byte(strings.Repeat(letter, 200))
		return string(binary.LittleEndian.AppendUint32(text, cold.Sum(text)))
	}
	set("a", sealed("a"))
	set("twin", sealed("a"))
	require.Equal(t, sealed("a"), find("new", sealed("a")))
	set("b", sealed("b"))
	require.Empty(t, find("new", sealed("a")))
	require.Equal(t, sealed("b"), find("b", sealed("b")))

	rival := func(n int) string { return fmt.Sprintf("%0128d", n) }
	for n := range 1<<14 + 1 {
		set(fmt.Sprint("rival", n), rival(n))
	}
	require.Empty(t, find("new", rival(7)))
	require.Equal(t, rival(7), find("rival7", rival(7)))
}
