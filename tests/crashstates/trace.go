package crashstates

import (
	"cmp"
	"path"
	"time"

	"diskv/internal/sys/vfs"
	"diskv/server"
)

// syncDelay makes every sync last long enough for a client to note the position after a
// reply. The test therefore detects a reply that comes before the end of its sync.
const syncDelay = 300 * time.Microsecond

// trace is the history of one disk in a workload.
type trace struct {
	*vfs.Mem
	options   server.Options // of a node on the disk
	cleans    []int          // positions right after clean stops
	incidents []incident
	// recover starts a node, examines it and stops it. Its error holds for every prefix.
	recover func(server.Options) (check, error)
}

// check compares a recovered state with the acknowledgements before a power cut at prefix.
type check func(prefix int) error

func newTrace(o server.Options) *trace {
	t := &trace{Mem: vfs.NewRecorder(), options: o}
	t.options.FS = vfs.Hook(func(op *vfs.Op) error {
		if op.Kind&(vfs.OpSync|vfs.OpSyncDir) != 0 {
			time.Sleep(syncDelay)
		}
		return nil
	}).FS(t.Mem)
	return t
}

// stop stops the node on the disk cleanly.
func (t *trace) stop(n *running) error {
	err := n.stop()
	t.cleans = append(t.cleans, t.Position())
	return err
}

// cut cuts the power of the node on the disk, after some more operations or the end of the
// load.
func (t *trace) cut(n *running, operations int, seed uint64, load <-chan error) error {
	due := t.Position() + operations + int(seed%17)
	err := await("the load to write", func() (bool, error) { return len(load) > 0 || t.Position() > due, nil })
	t.PowerCut(seed)
	_ = n.stop() // the node has failed
	t.PowerOn()
	return err
}

// events are the operations that a workload should cause. The pattern matches the path, or
// the old path of a rename.
var events = []struct {
	name    string
	kind    vfs.Kind
	pattern string
}{
	{"power cuts", vfs.OpPowerCut, ""},
	{"segments begun", vfs.OpMkdir, "*/wal/0*"},
	{"segments dropped", vfs.OpRemove, "*/wal/0*"},
	{"tails rewritten", vfs.OpRename, "*/wal/0*/*"},
	{"snapshots", vfs.OpRename, "*/snapshot/0000*"},
	{"snapshots received", vfs.OpRename, "*/snapshot/*-*.part"},
	{"value files", vfs.OpCreate, "*/snapshot/*.values"},
	{"value files dropped", vfs.OpRemove, "*/snapshot/*.values"},
	{"value files received", vfs.OpRename, "*/snapshot/*.values.part"},
	{"repairs", vfs.OpMkdir, "*/quarantine/damaged-*"},
	{"identities", vfs.OpRename, "*/IDENTITY*"},
	{"peers noted", vfs.OpRename, "*/PEERS*"},
}

// count adds the events of the trace to marks.
func (t *trace) count(marks map[string]int) {
	marks["clean stops"] += len(t.cleans)
	for _, op := range t.Recording() {
		for _, e := range events {
			if ok, _ := path.Match(e.pattern, cmp.Or(op.From, op.Path)); ok && op.Kind == e.kind {
				marks[e.name]++
			}
		}
	}
}
