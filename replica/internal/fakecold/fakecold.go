// Package fakecold has a [cold.Machine] for the tests of the replica. It has no cache, so a released value is cold at once.
package fakecold

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"diskv/internal/state/cold"
	"diskv/internal/state/origin"
)

// Machine has stubs for some keys. The commands get and add declare their second word.
type Machine struct {
	cold.Machine // nil; for the methods that no replica calls

	Off    bool // the machine has neither the setting nor a file
	Level  cold.Pressure
	Next   cold.Result // of the next spill, which ends the pressure unless it has an Err
	Room   cold.Room
	Spills int // begun so far
	Pinned map[cold.Ref]string
	Doomed string // the key that the upkeep announces to load and to delete
	Late   string // the key that Complete loads; empty: the machine is complete
	// Snapshot has the values that a search finds, by key.
	Snapshot map[string]string

	stubs     map[string]cold.Fetch
	files     uint32
	await     cold.Await
	failure   error
	postponed bool
}

// File holds one value.
type File struct {
	cold.File // nil

	Bytes      []byte
	ReadOnly   bool
	Unreadable bool // each read fails with an error that may pass
	ReadsAhead int
	damaged    bool
}

// New returns a machine without stubs.
func New() *Machine { return &Machine{stubs: map[string]cold.Fetch{}, Pinned: map[cold.Ref]string{}} }

// Put gives a key a stub.
func (m *Machine) Put(key, value string) *File {
	m.files++
	file := &File{Bytes: []byte(value)}
	ref := cold.Ref{File: m.files, Length: uint32(len(value)), Sum: cold.Sum(file.Bytes)}
	m.stubs[key] = cold.Fetch{Name: cold.Name{Key: []byte(key), Length: ref.Length, Sum: ref.Sum}, Ref: ref, File: file}
	return file
}

// Change drops the stub of a key.
func (m *Machine) Change(key string) { delete(m.stubs, key) }

// Fetch returns a new fetch for a key with a stub.
func (m *Machine) Fetch(key string) *cold.Fetch { return new(m.stubs[key]) }

func (m *Machine) misses(key string) bool {
	stub, ok := m.stubs[key]
	return ok && m.Pinned[stub.Ref] == ""
}

// Open loads the value of a key as a command does. It returns the errors of [cold.Await].
func (m *Machine) Open(key string, logged bool) error {
	m.postponed = false
	if !m.misses(key) {
		return nil
	}
	err := m.load(key, logged)
	m.postponed = errors.Is(err, cold.ErrLater)
	if logged && err != nil {
		m.failure = err
	}
	return err
}

func (m *Machine) load(key string, logged bool) error {
	f := m.Fetch(key)
	if m.await == nil {
		f.Run()
		return f.Err
	}
	err := m.await([]*cold.Fetch{f}, logged)
	if err == nil && m.misses(key) {
		panic("the value of " + key + " was not supplied")
	}
	return err
}

// Postponed implements [cold.Machine].
func (m *Machine) Postponed() bool { return m.postponed }

// Active is the opposite of Off.
func (m *Machine) Active() bool { return !m.Off }

// Spared is always 0.
func (*Machine) Spared() int64 { return 0 }

// SnapshotBytes is always 0.
func (*Machine) SnapshotBytes() int64 { return 0 }

// Stats counts the damaged files.
func (m *Machine) Stats() (s cold.Stats) {
	for _, stub := range m.stubs {
		if stub.File.(*File).damaged {
			s.DamagedFiles++
		}
	}
	return s
}

// LimitDisk keeps the room.
func (m *Machine) LimitDisk(r cold.Room) { m.Room = r }

// OnMiss implements [cold.Machine].
func (m *Machine) OnMiss(await cold.Await) { m.await = await }

// HasUpkeep implements [cold.Machine].
func (m *Machine) HasUpkeep() bool { return m.Doomed != "" }

// UpkeepNeeds implements [cold.Machine].
func (m *Machine) UpkeepNeeds(int64, int, int) []*cold.Fetch {
	if !m.misses(m.Doomed) {
		return nil
	}
	return []*cold.Fetch{m.Fetch(m.Doomed)}
}

// UpkeepDeletes implements [cold.Machine].
func (m *Machine) UpkeepDeletes(key []byte) bool { return string(key) == m.Doomed }

// Needs implements [cold.Machine].
func (m *Machine) Needs(dst []*cold.Fetch, command []byte, _ int) []*cold.Fetch {
	_, body, _ := origin.Cut(command)
	if w := strings.Fields(string(body)); len(w) > 1 && (w[0] == "get" || w[0] == "add") && m.misses(w[1]) {
		return append(dst, m.Fetch(w[1]))
	}
	return dst
}

// HoldBack implements [cold.Machine].
func (m *Machine) HoldBack([]byte) []byte { return nil }

// Supply implements [cold.Machine].
func (m *Machine) Supply(f *cold.Fetch) {
	m.Pinned[f.Ref] = string(f.Value)
	f.Value = nil
}

// Release implements [cold.Machine].
func (m *Machine) Release(f *cold.Fetch) { delete(m.Pinned, f.Ref) }

// Find implements [cold.Machine].
func (m *Machine) Find(n cold.Name) *cold.Fetch {
	f := m.Fetch(string(n.Key))
	if f.File == nil || f.Sum != n.Sum {
		return nil
	}
	if value, ok := m.Pinned[f.Ref]; ok {
		f.Value = []byte(value)
	}
	return f
}

// Database returns the only database.
func (m *Machine) Database(cold.Name) int { return 0 }

// Saved searches the Snapshot.
func (m *Machine) Saved() cold.Search {
	return func(names []cold.Name) [][]byte {
		values := make([][]byte, len(names))
		for i, n := range names {
			if value, ok := m.Snapshot[string(n.Key)]; ok && n.Matches([]byte(value)) {
				values[i] = []byte(value)
			}
		}
		return values
	}
}

// Renamed searches all keys.
func (m *Machine) Renamed() cold.Search {
	return func(names []cold.Name) [][]byte {
		values := make([][]byte, len(names))
		for key := range m.stubs {
			f := m.Fetch(key)
			f.Run()
			for i, n := range names {
				if n.Matches(f.Value) {
					values[i] = f.Value
				}
			}
		}
		return values
	}
}

// Rerun computes nothing.
func (*Machine) Rerun(func(cold.Snapshots) cold.Log) cold.Search { return nil }

// Incomplete implements [cold.Machine].
func (m *Machine) Incomplete() bool { return m.Late != "" }

// Complete implements [cold.Machine].
func (m *Machine) Complete() {
	_ = m.Open(m.Late, true) // Failure has the error
	m.Late = ""
}

// Audit reads one value in each call, in the order of the keys.
func (m *Machine) Audit() cold.Audit {
	keys := slices.Sorted(maps.Keys(m.stubs))
	return func(int) (damaged []*cold.Fetch, done bool) {
		f := m.Fetch(keys[0])
		keys = keys[1:]
		f.Run()
		if f.Err != nil {
			damaged = append(damaged, f)
		}
		return damaged, len(keys) == 0
	}
}

// Failure implements [cold.Machine].
func (m *Machine) Failure() error { return m.failure }

// Pressure returns Level.
func (m *Machine) Pressure() cold.Pressure { return m.Level }

// Spill begins a spill of two steps.
func (m *Machine) Spill() cold.Spill {
	s := &spill{machine: m, result: m.Next}
	m.Spills++
	m.Next = cold.Result{Err: m.Next.Err}
	return s
}

type spill struct {
	machine *Machine
	result  cold.Result
	steps   int
}

func (s *spill) Work()               { s.steps++ }
func (s *spill) Result() cold.Result { return s.result }

func (s *spill) Adopt() bool {
	if s.steps == 2 && s.result.Err == nil {
		s.machine.Level = cold.Calm
	}
	return s.steps == 2
}

// Rot changes a bit.
func (f *File) Rot() { f.Bytes[0] ^= 1 }

// ReadAt implements [cold.File].
func (f *File) ReadAt(b []byte, _ int64) (int, error) {
	if f.Unreadable {
		return 0, &fs.PathError{Op: "read", Err: errors.New("input/output error")}
	}
	return copy(b, f.Bytes), nil
}

// Info implements [cold.File].
func (f *File) Info() cold.FileInfo { return cold.FileInfo{Size: int64(len(f.Bytes))} }

// ReadAhead counts its calls.
func (f *File) ReadAhead(_, _ int64) { f.ReadsAhead++ }

// MarkDamaged implements [cold.File].
func (f *File) MarkDamaged(error) { f.damaged = true }

// Patch fails if the file is ReadOnly.
func (f *File) Patch(value []byte, _ int64) error {
	if f.ReadOnly {
		return errors.New("read-only file system")
	}
	copy(f.Bytes, value)
	return nil
}
