package sim

import (
	"encoding/binary"
	"io/fs"
	"math"
	"slices"

	"diskv/internal/state/cold"
	"diskv/internal/wire"
	"diskv/paxos"
)

// valueDisk is the [cold.Disk] of a member. The group keeps the contents of all files, so a snapshot that a member
// receives brings its files along. tests/crashstates covers their bytes on real disks.
type valueDisk struct {
	node   *node
	files  []*valueFile // that this member has opened
	reader reader

	lateIndexes    bool       // for the machine that a start is loading
	discardedBelow paxos.Slot // the snapshots below this slot have given up their files
}

// reader is the party that uses the files at present.
type reader int

const (
	// observer sees no faults. It also stands for the readers of views: long reads, the feed's copies, and chunks.
	observer reader = iota
	replay          // sees rot and outages
	worker          // also sees single errors
)

// valueFile is one member's copy of a file.
type valueFile struct {
	disk    *valueDisk
	info    cold.FileInfo
	rotten  []int64 // offsets of wrong bytes
	absent  []bool  // by offset: the file has lost that byte; nil: none
	damaged bool    // the process knows of damage
	uses    int
}

// harm changes a byte, cuts the end off, or removes the file.
func (f *valueFile) harm(d dice) {
	at, w := d.Int64N(f.info.Size), f.disk.node.w
	switch d.IntN(8) {
	case 0:
		w.mark("values: file is missing")
		f.cut(0)
	case 1:
		w.mark("values: file is short")
		f.cut(at)
	default:
		f.rotten = append(f.rotten, at)
	}
}

func (f *valueFile) cut(size int64) {
	if f.absent == nil {
		f.absent = make([]bool, f.info.Size)
	}
	for i := range f.absent[size:] {
		f.absent[size+int64(i)] = true
	}
}

// harmed stays true for a file that was cut, because no repair writes its trailer.
func (f *valueFile) harmed() bool { return len(f.rotten) > 0 || f.absent != nil }

func (f *valueFile) lacksBytes() bool { return len(f.rotten) > 0 || slices.Contains(f.absent, true) }

// readAs runs a function as another party.
func (d *valueDisk) readAs(r reader, do func()) {
	before := d.reader
	d.reader = r
	do()
	d.reader = before
}

func (d *valueDisk) fails() bool {
	return d.reader == worker && d.node.suffers(d.node.w.values.failing)
}

// Open implements cold.Disk.
func (d *valueDisk) Open(info cold.FileInfo) (cold.File, error) {
	if d.node.w.values.contents[info.ID] == nil {
		return nil, fs.ErrNotExist
	}
	i := slices.IndexFunc(d.files, func(f *valueFile) bool { return f.info == info })
	if i < 0 {
		i = len(d.files)
		d.files = append(d.files, &valueFile{disk: d, info: info})
	}
	f := d.files[i]
	f.uses++
	f.damaged = f.damaged || f.absent != nil
	return f, nil
}

// Slots implements cold.Snapshots.
func (d *valueDisk) Slots() (slots []uint64) {
	for slot := range d.node.disk.snapshots {
		slots = append(slots, uint64(slot))
	}
	slices.Sort(slots)
	return slots
}

// Records implements cold.Snapshots.
func (d *valueDisk) Records(slot uint64, see func(record []byte) (more bool)) {
	if d.node.inOutage() && d.node.outage.all {
		return
	}
	snapshot := d.node.disk.snapshots[paxos.Slot(slot)]
	for r := recordsOf(snapshot); r.Len() > 0 && see(r.Bytes(len(snapshot))); {
	}
}

// Entries implements cold.Snapshots.
func (d *valueDisk) Entries(see func(slot uint64, payload []byte) (more bool)) {
	if d.node.disk.log == nil || d.node.inOutage() && d.node.outage.all {
		return
	}
	for _, r := range d.node.disk.records(1, math.MaxUint64) {
		if !see(uint64(r.Slot), r.Payload) {
			return
		}
	}
}

// Peek implements cold.Snapshots.
func (d *valueDisk) Peek(info cold.FileInfo, b []byte, offset int64) bool {
	i := slices.IndexFunc(d.files, func(f *valueFile) bool { return f.info == info })
	if i < 0 {
		return false
	}
	_, err := d.files[i].ReadAt(b, offset)
	return err == nil
}

// Create implements cold.Disk.
func (d *valueDisk) Create() (cold.Writer, error) { return &valueWriter{disk: d}, nil }

// restart forgets what the last process knew.
func (d *valueDisk) restart() {
	for _, f := range d.files {
		f.uses = 0
		f.damaged = false
	}
}

// receive replaces the files of a received snapshot by sound ones.
func (d *valueDisk) receive(snapshot []byte) {
	for _, named := range namedIn(snapshot) {
		d.node.w.mark("values: transfer with files")
		for _, f := range d.files {
			if f.info == named.FileInfo {
				f.rotten = nil
				f.absent = nil
			}
		}
	}
}

// checkForTransfer returns the error of a snapshot whose files cannot be sent, and marks them.
func (d *valueDisk) checkForTransfer(snapshot []byte) (err error) {
	for _, f := range d.files {
		if f.harmed() && slices.ContainsFunc(namedIn(snapshot), func(l cold.Listed) bool { return l.FileInfo == f.info }) {
			d.node.w.mark("values: transfer meets damage")
			f.damaged = true
			err = errDisk
		}
	}
	return err
}

// scrub finds all rot.
func (d *valueDisk) scrub() {
	for _, f := range d.files {
		f.damaged = f.damaged || f.harmed()
	}
}

// recordsOf returns a reader at the first record of a snapshot; see encodeSnapshot.
func recordsOf(snapshot []byte) *wire.Reader {
	r := wire.NewReader(snapshot)
	r.Fixed(8 * 8)
	r.Bytes(len(snapshot)) // the hard state
	return r
}

// namedIn returns the files that a snapshot of a store names, which may be nil.
func namedIn(snapshot []byte) []cold.Listed {
	r := recordsOf(snapshot)
	r.Bytes(len(snapshot)) // the first record
	return must(cold.NamedBy(r.Bytes(len(snapshot))))
}

// valueWriter implements cold.Writer.
type valueWriter struct {
	disk    *valueDisk
	content []byte
}

func (w *valueWriter) Append(value []byte) (int64, error) {
	if isBlock(value) {
		w.disk.node.w.mark("values: block spilled")
	}
	w.content = append(w.content, value...)
	return int64(len(w.content) - len(value)), nil
}

func (w *valueWriter) Finish() (cold.File, error) {
	g := w.disk.node.w
	if w.disk.fails() {
		g.mark("values: spill fails")
		return nil, errDisk
	}
	if err := w.disk.node.disk.admit(len(w.content)); err != nil && w.disk.reader == worker {
		g.mark("values: spill on a full disk")
		return nil, err
	}
	if w.disk.reader == replay {
		g.mark("values: replay spills")
	}
	if g.moves != nil && g.moving() {
		g.mark("values: spill during a shard move")
	}
	info := cold.FileInfo{Size: int64(len(w.content))}
	binary.BigEndian.PutUint32(info.ID[:], uint32(len(g.values.contents)))
	g.values.contents[info.ID] = w.content
	return w.disk.Open(info)
}

func (*valueWriter) Abort() {}

func (f *valueFile) ReadAt(b []byte, offset int64) (int, error) {
	d, w := f.disk, f.disk.node.w
	if w.values.victim == d.node && d.fails() {
		w.mark("values: read fails")
		return 0, errRead
	}
	if d.reader != observer && d.node.inOutage() {
		w.mark("values: read fails in an outage")
		return 0, errRead
	}
	if d.reader != observer && f.absent != nil && slices.Contains(f.absent[offset:offset+int64(len(b))], true) {
		return 0, fs.ErrNotExist
	}
	content := w.values.contents[f.info.ID]
	n := copy(b, content[offset:])
	for _, at := range f.rotten {
		if d.reader != observer && offset <= at && at < offset+int64(n) {
			b[at-offset] = ^content[at]
		}
	}
	return n, nil
}

func (f *valueFile) Patch(value []byte, offset int64) error {
	w, end := f.disk.node.w, offset+int64(len(value))
	if !slices.Equal(value, w.values.contents[f.info.ID][offset:end]) {
		w.fail("member %v writes wrong bytes into a value file", f.disk.node)
	}
	if f.disk.fails() {
		return errDisk
	}
	w.mark("values: value repaired")
	if isBlock(value) {
		w.mark("values: block repaired")
	}
	if f.absent != nil {
		clear(f.absent[offset:end])
	}
	f.rotten = slices.DeleteFunc(f.rotten, func(at int64) bool { return offset <= at && at < end })
	return nil
}

func (f *valueFile) Info() cold.FileInfo { return f.info }
func (*valueFile) ReadAhead(_, _ int64)  {}
func (f *valueFile) MarkDamaged(error)   { f.damaged = true }
func (f *valueFile) Damaged() bool       { return f.damaged }
func (f *valueFile) Release()            { f.uses-- }
