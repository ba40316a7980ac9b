package goldenlog

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"

	"diskv/internal/redis/backlog"
	"diskv/internal/release"
	"diskv/kv"
	"diskv/shard"
)

// Machine drives a store as a replica does, and observes the results.
type Machine struct {
	Store     *kv.Store
	published []byte

	feed   *backlog.Backlog // that the cursor reads
	cursor backlog.Cursor
	fed    []byte
}

// NewMachine returns the empty machine of a group that starts at a level.
func NewMachine(group shard.GroupID, level release.Level) *Machine {
	s := kv.New()
	if group != 0 {
		s = kv.NewSharded(group)
	}
	s.RaiseLevel(level)
	return machineOf(s)
}

func machineOf(s *kv.Store) *Machine {
	m := &Machine{Store: s}
	s.Listen(func(p kv.Publication) {
		m.published = fmt.Appendf(m.published, "%d %s %s\n", p.Scope, p.Channel, p.Payload)
	})
	return m
}

// Begin starts a slot. Its publications and its part of the feed count for the next command.
func (m *Machine) Begin(s *Slot) {
	if s.Anew {
		m.Store.BeginAnew()
	}
	m.Store.SetWallOffset(s.WallOffset)
	m.Store.LimitMemory(s.MemoryLimit)
	m.Store.LimitWorkingMemory(s.Working)
	m.Store.Begin(s.Number, s.LogTime)
	m.readFeed()
}

// readFeed takes the bytes that a replica would get next.
func (m *Machine) readFeed() {
	feed := m.Store.Feed()
	if feed == nil {
		return
	}
	end := feed.End()
	if feed != m.feed {
		m.feed = feed
		m.cursor, _ = feed.Seek(backlog.Position{ID: end.ID, Offset: feed.Start()}) // a backlog has its start
	}
	for m.cursor.Offset() < end.Offset {
		m.fed = append(m.fed, m.cursor.Next(end.Offset)...)
	}
}

// Apply executes an entry, and returns its result and its whole reply.
func (m *Machine) Apply(entry []byte) (Result, []byte) {
	before := m.Store.Work()
	reply := m.Store.Apply(nil, entry)
	m.readFeed()
	r := Result{Reply: abridged(reply), Published: abridged(m.published), Fed: abridged(m.fed), Work: m.Store.Work() - before}
	m.published, m.fed = m.published[:0], m.fed[:0]
	return r, reply
}

func abridged(text []byte) string {
	const most = 160
	if len(text) <= most {
		return string(text)
	}
	sum := sha256.Sum256(text)
	return fmt.Sprintf("%s... (%d bytes, %x)", text[:most], len(text), sum[:8])
}

// State describes the store.
func (m *Machine) State() State {
	s := m.Store
	state := State{Effects: s.Effects(), Memory: s.Memory(), Bytes: s.Bytes(), Keys: s.Keys(), Expires: s.Expires(), Sessions: s.Sessions()}
	if feed := s.Feed(); feed != nil {
		state.Feed = fmt.Sprintf("%v %d", feed.End().ID, feed.End().Offset)
	}
	return state
}

// Image returns the fingerprints of the store.
func (m *Machine) Image() *Image {
	h := sha256.New()
	for _, record := range m.records() {
		fmt.Fprintf(h, "%d\n%s", len(record), record)
	}
	return &Image{Records: fmt.Sprintf("%x", h.Sum(nil)), Digest: fmt.Sprintf("%x", m.Store.Digest())}
}

func (m *Machine) records() (all [][]byte) {
	_ = m.Store.Image().Records(func(record []byte) error { // only this function could fail
		all = append(all, bytes.Clone(record))
		return nil
	})
	return all
}

// Restored returns a machine that starts from an image of m.
func (m *Machine) Restored() (*Machine, error) {
	records := m.records()
	s, err := kv.Restore(func() (record []byte, _ error) {
		if len(records) == 0 {
			return nil, io.EOF
		}
		record, records = records[0], records[1:]
		return record, nil
	})
	if err != nil {
		return nil, err
	}
	restored := machineOf(s)
	restored.published, restored.fed = bytes.Clone(m.published), bytes.Clone(m.fed)
	return restored, nil
}
