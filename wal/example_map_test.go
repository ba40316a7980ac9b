package wal_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"path/filepath"

	"diskv/snapshot"
	"diskv/wal"
)

// Map is a map of strings that survives kill -9 and power cuts. Each write goes to a log. Now and then a snapshot of the
// whole map replaces the older part of the log. The writes are numbered: the number is the tag of a record in the log, and
// the slot of a snapshot. Only one process and one goroutine may use a Map at a time.
type Map struct {
	dir    string // has the snapshots, and the log in wal/
	values map[string]string
	last   uint64 // number of the last write
	log    *wal.Log
	news   chan struct{} // the log has made progress, or has failed
}

// OpenMap loads the newest snapshot in an existing directory, and replays the later writes.
func OpenMap(dir string) (*Map, error) {
	m := &Map{dir: dir, values: make(map[string]string), news: make(chan struct{}, 1)}
	if err := m.loadSnapshot(); err != nil {
		return nil, err
	}
	logDir := filepath.Join(dir, "wal")
	options := wal.Options{
		OnDurable: func(uint64) { m.notify() },
		OnFail:    func(error) { m.notify() },
	}
	l, report, err := wal.Open(logDir, options, m.replay)
	if errors.Is(err, wal.ErrNoLog) && m.last == 0 {
		l, err = wal.Create(logDir, rand.Uint64(), nil, options)
	}
	if err != nil {
		return nil, err
	}
	if report.Suspect { // unlike a torn end, this damage may have hit acknowledged writes
		return nil, errors.Join(errors.New("the end of the log is damaged: wal.Repair accepts the loss"), l.Close())
	}
	m.log = l
	return m, nil
}

func (m *Map) loadSnapshot() error {
	info, found, err := snapshot.Newest(nil, m.dir) // nil is the real file system
	if err != nil || !found {
		return err
	}
	r, err := snapshot.Open(nil, info.Path)
	if err != nil {
		return err
	}
	defer r.Close()
	for {
		record, err := r.Next()
		if errors.Is(err, io.EOF) { // the whole file is verified
			m.last = info.Header.Slot
			return nil
		}
		if err != nil {
			return err
		}
		m.apply(record)
	}
}

func (m *Map) replay(r wal.Record) error {
	if r.Type != wal.TypeData || r.Tag <= m.last { // the log drops only whole segments, so it may overlap the snapshot
		return nil
	}
	if r.Tag != m.last+1 {
		return fmt.Errorf("write %d follows write %d: a snapshot is missing", r.Tag, m.last)
	}
	m.apply(r.Payload)
	m.last = r.Tag
	return nil
}

// Get returns the value of a key, or "".
func (m *Map) Get(key string) string { return m.values[key] }

// Put sets a key, and returns when that is durable. After an error the write may or may not be there at the next start.
func (m *Map) Put(key, value string) error {
	record := encodePair(key, value)
	index := m.log.Append([]wal.Record{{Type: wal.TypeData, Tag: m.last + 1, Payload: record}})
	for m.log.Durable() < index {
		if err := m.log.Err(); err != nil {
			return err
		}
		<-m.news
	}
	m.apply(record)
	m.last++
	return nil
}

// notify wakes Put. It never blocks the goroutine of the log.
func (m *Map) notify() {
	select {
	case m.news <- struct{}{}:
	default:
	}
}

// Compact writes a snapshot, and only then removes what it covers. So a crash at any step loses nothing.
func (m *Map) Compact() error {
	m.log.Roll() // later writes go to a new segment, so that the present one can be dropped
	_, err := snapshot.Create(nil, m.dir, snapshot.Header{Slot: m.last}, func(add func([]byte) error) error {
		for key, value := range m.values {
			if err := add(encodePair(key, value)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := m.log.DropThrough(m.last); err != nil {
		return err
	}
	return snapshot.Clean(nil, m.dir, m.last)
}

// Close releases the files. The writes are durable without it.
func (m *Map) Close() error { return m.log.Close() }

// encodePair returns a record for the log or a snapshot: the length of the key, the key and the value.
func encodePair(key, value string) []byte {
	record := binary.BigEndian.AppendUint32(nil, uint32(len(key)))
	return append(record, key+value...)
}

// apply sets the pair in a record. Both packages have verified its checksum.
func (m *Map) apply(record []byte) {
	length, pair := binary.BigEndian.Uint32(record), record[4:]
	m.values[string(pair[:length])] = string(pair[length:])
}

// A log and a snapshot together make a durable map.
func Example_durableMap() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	dir, err := os.MkdirTemp("", "map")
	check(err)
	defer os.RemoveAll(dir)

	m, err := OpenMap(dir)
	check(err)
	check(m.Put("greeting", "hello"))
	check(m.Put("name", "nobody"))
	check(m.Compact())
	check(m.Put("name", "world"))
	check(m.Close())

	m, err = OpenMap(dir)
	check(err)
	defer m.Close()
	fmt.Println(m.Get("greeting"), m.Get("name")) // from the snapshot, and from the log

	// Output: hello world
}
