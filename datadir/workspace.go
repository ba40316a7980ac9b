package datadir

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"diskv/datadir/internal/valuefile"
	"diskv/internal/record"
	"diskv/internal/state/cold"
	"diskv/internal/sys/vfs"
	"diskv/kv"
	"diskv/paxos"
	"diskv/replica"
	"diskv/shard/master"
	"diskv/snapshot"
)

// Workspace builds state machines whose values may be on disk. A state with the setting values-on-disk can be many times
// larger than the memory, so a tool that loads or replays one must spill like a member.
type Workspace struct {
	config  cold.Config
	scratch *valuefile.Scratch // nil for a running member
}

// toolMemory returns the memory of a tool for values, beside the keys. It is small, because a member may run on the same machine.
func toolMemory() int64 {
	const most, limitShare = 48 << 20, 16
	return min(most, debug.SetMemoryLimit(-1)/limitShare) // -1 only reads the limit
}

// toolOverflow returns the size above which a tool also spills a state without the setting values-on-disk. The rest of
// its memory is for garbage, downloads and the tool's own results.
func toolOverflow() int64 {
	const fixed = 96 << 20
	limit := debug.SetMemoryLimit(-1)
	return max(limit/3, (limit-fixed)/3*2)
}

// NewWorkspace returns the workspace of a tool. It reads the value files of snapshots from the directories sources, and
// never changes them. It spills into unnamed files in the directory scratch, or in that for temporary files if it is empty.
func NewWorkspace(scratch string, sources ...string) *Workspace {
	disk := &valuefile.Scratch{Dir: scratch, Sources: sources}
	c := cold.Config{Disk: disk, Memory: toolMemory(), Overflow: toolOverflow(), MinData: cold.DefaultMinData, FileBytes: cold.DefaultFileBytes}
	return &Workspace{c, disk}
}

// ReadFrom makes the workspace of a tool find its sources in another file system.
func (w *Workspace) ReadFrom(fsys vfs.FS) { w.scratch.From = fsys }

// NewMachine returns the empty state machine of a group.
func (w *Workspace) NewMachine(service paxos.Service, group uint64) Machine {
	switch own := ownGroup(service, group); {
	case service == paxos.ServiceShardmaster:
		return Configs{master.New()}
	case own != 0:
		return attach(kv.NewSharded(own), w.config)
	default:
		return attach(kv.New(), w.config)
	}
}

// attach gives an empty store its disk.
func attach(s *kv.Store, c cold.Config) Store {
	s.Values().Attach(c)
	return Store{s}
}

// RestoreMachine builds the state machine of a group from the records of a snapshot.
func (w *Workspace) RestoreMachine(service paxos.Service, group uint64, next func() ([]byte, error)) (Machine, error) {
	return w.restoreMachine(service, group, record.Source{Next: next}, kv.RestoreBounds{})
}

func (w *Workspace) restoreMachine(service paxos.Service, group uint64, source record.Source, bounds kv.RestoreBounds) (Machine, error) {
	if service == paxos.ServiceShardmaster {
		m, err := master.Restore(source.Next)
		if err != nil {
			return nil, err
		}
		return Configs{m}, nil
	}
	s, err := kv.RestoreFrom(w.config, source, bounds)
	if err != nil {
		return nil, err
	}
	if own, found := ownGroup(service, group), s.Migration().Group; found != own && (!s.Converted() || uint64(found) != group) {
		s.DropKeys()
		return nil, fmt.Errorf("it belongs to group %d of a cluster, not to group %d (0: a plain group): put back the file that belongs here", found, own)
	}
	return Store{s}, nil
}

func (w *Workspace) restore(next func() ([]byte, error)) (Store, error) {
	s, err := kv.RestoreOn(w.config, next)
	return Store{s}, err
}

// Relieve spills the values of a tool's machine if its memory is short. The tool calls it between two slots, and after the
// last one. It also returns an error if a slot has needed a damaged value, which makes the state useless.
func Relieve(m replica.StateMachine) error {
	s, ok := m.(Store)
	if !ok {
		return nil
	}
	values := s.Values()
	if err := values.Failure(); err != nil {
		return err
	}
	if !values.Active() {
		return nil
	}
	values.LimitMemory(s.Memory() - sparable(values) + toolMemory())
	if values.Pressure() != cold.Full {
		return nil
	}
	return cold.SpillNow(values).Err
}

// sparable returns the part of a state that can leave the memory, with or without the setting.
func sparable(values cold.Machine) int64 {
	if spared := values.Spared(); spared > 0 {
		return spared // it costs less than the statistics
	}
	return values.Stats().Sparable
}

// spilledImage is the state of a tool in the form of a member's own snapshot. A snapshot with whole values would make
// the first start write all the data once more.
type spilledImage struct {
	image   *kv.Image
	scratch *valuefile.Scratch
}

// spillAll returns that form of a tool's machine, or nil if it keeps its values in memory.
func spillAll(m Machine) (*spilledImage, error) {
	s, ok := m.(Store)
	var scratch *valuefile.Scratch
	if ok {
		scratch, ok = s.Values().Attached().Disk.(*valuefile.Scratch)
	}
	if !ok || !s.Values().Active() {
		return nil, nil //nolint:nilnil // most states have no value files
	}
	// One spill empties only some of the damaged files.
	for before := (cold.Stats{}); s.Values().Stats() != before; {
		before = s.Values().Stats()
		switch result := cold.SpillNow(s.Values()); {
		case result.Err != nil:
			return nil, result.Err
		case len(result.Damaged) > 0:
			return nil, result.Damaged[0].Err
		}
	}
	image := s.Store.Image()
	image.KeepStubs()
	image.IncludePostings()
	return &spilledImage{image, scratch}, nil
}

// write makes the snapshot and its value files durable.
func (s *spilledImage) write(to valuefile.Folder, h snapshot.Header) error {
	_, err := snapshot.Create(to.FS, to.Dir, h, func(add func([]byte) error) error {
		var list valuefile.Lister
		err := s.image.Records(func(record []byte) error {
			list.See(record)
			return add(record)
		})
		if err != nil {
			return err
		}
		defer runtime.KeepAlive(s.image) // and with it the unnamed files
		return s.scratch.Export(list.Files, to)
	})
	return err
}
