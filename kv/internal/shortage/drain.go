package shortage

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/image"
	"diskv/kv/internal/request"
)

// A queue that has filled the memory or a disk shrinks only if its workers can go on. But a worker adds a little before it frees
// anything: it moves its job to another list, locks it, or records its result. So from [release.DrainingWorkers] on:
//
//  1. A command that only moves an element is no growth. Nor is the renewal of a lock: see renewal.go.
//  2. A script may add a little if it leaves some key smaller. Otherwise it is refused as a whole, and so never stops halfway.
//  3. In full memory, both draw on a reserve that begins where the data was when it had used up all other reserves.
//  4. Some libraries move a job with a pop and a push. When the reserve is used up, their pops are refused, and the pushes that are
//     still due get as much again.
//
// The state cannot see a disk, so the member bounds that: see disk.go.

// The numbers belong to the log format.
const (
	drainReserveBytes = 4 << 20
	// workerGrowth is the number of bytes that such a script may add. Each element that it takes from a queue allows
	// growthPerElement more, because one call may move a thousand due jobs and record an event for each.
	workerGrowth, growthPerElement = 16 << 10, 256
	// The result of a job comes as an argument. So a script may also add resultCopies of its arguments, of up to maxResult bytes.
	// BullMQ stores a result in the job, in an event, and in the parent of a flow.
	resultCopies, maxResult = 3, 64 << 10
)

// DrainReserve is the part of the state for rule 3. A reserve above the limit would not do, because maxmemory may be set far below the data.
type DrainReserve struct {
	base int64 // the least [Memory.Used] at the start of a batch since the state is overfull; 0: it is not
}

// InUse reports whether the state was overfull at the start of the batch.
func (d *DrainReserve) InUse() bool { return d.base != 0 }

// Follow takes the memory at the start of a batch.
func (d *DrainReserve) Follow(m *Memory) {
	if m.Overfull() {
		d.base = min(cmp.Or(d.base, m.Used), m.Used)
	} else {
		d.base = 0
	}
}

// Write adds the record to an image, unless the reserve is unused. After its head:
//
//	base i64
func (d *DrainReserve) Write(w *image.Writer) {
	if d.base != 0 {
		w.Begin(image.DrainReserve)
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(d.base))
		w.Flush()
	}
}

// Read is the inverse of Write.
func (d *DrainReserve) Read(in *wire.Reader, count uint32) {
	if d.InUse() {
		in.Fail(image.ErrOrder)
	}
	d.base = in.Int64()
	if d.base <= 0 || count != 0 {
		in.Fail(image.ErrEntry)
	}
}

// BeyondDrainReserve reports whether not even workers get more memory.
func (m *Memory) BeyondDrainReserve() bool {
	if m.Level < release.DrainingWorkers {
		return m.Overfull()
	}
	return m.exceedsDrainBase(drainReserveBytes)
}

// hasDrawn reports whether the state has grown by some bytes since it became overfull.
func (m *Memory) hasDrawn(bytes int64) bool { return m.Drain.InUse() && m.exceedsDrainBase(bytes) }

// exceedsDrainBase reports whether the state is some bytes above both the base of the drain reserve and the reserve for growth.
func (m *Memory) exceedsDrainBase(bytes int64) bool {
	return m.Used > m.Drain.base+bytes && m.FreeForGrowth() < -bytes
}

// PausesWorker reports whether a command is the first step of a move, and the reserve is used up.
func (m *Memory) PausesWorker(spec *command.Spec, args [][]byte) bool {
	return m.hasDrawn(drainReserveBytes) && isFirstStep(spec, args)
}

// LacksFor reports whether the memory limit refuses a command or transaction that may grow the data.
func (m *Memory) LacksFor(spec *command.Spec, args [][]byte, t *request.Transaction) bool {
	switch {
	case !m.FullForClients(0):
		return false
	case !movesFreely(m.Level, spec, args, t):
		return true
	case mayBeNewJob(spec, args, t): // stalled producers must leave enough of the reserve for the workers
		return m.hasDrawn(drainReserveBytes / 2)
	case completesMove(m.Level, spec, args, t):
		return m.hasDrawn(2 * drainReserveBytes)
	}
	return m.BeyondDrainReserve()
}

// movesFreely reports whether such a command counts as no growth.
func movesFreely(level release.Level, spec *command.Spec, args [][]byte, t *request.Transaction) bool {
	return level >= release.DrainingWorkers && OnlyMoves(level, spec, args, t)
}

// OnlyMoves reports whether a command or transaction needs more space only to move elements.
func OnlyMoves(level release.Level, spec *command.Spec, args [][]byte, t *request.Transaction) bool {
	if t != nil {
		return !slices.ContainsFunc(t.Commands, func(c request.Part) bool { return !OnlyMoves(level, c.Spec, c.Args, nil) })
	}
	return spec.Flags&command.DenyOOM == 0 || spec.Flags&command.Moves != 0 || isSecondStepAt(level, spec, args)
}

// completesMove reports whether a command or transaction needs more space only for the second step of a move: see drain_libraries.go.
func completesMove(level release.Level, spec *command.Spec, args [][]byte, t *request.Transaction) bool {
	if t != nil {
		return !slices.ContainsFunc(t.Commands, func(c request.Part) bool { return !completesMove(level, c.Spec, c.Args, nil) })
	}
	return spec.Flags&command.DenyOOM == 0 || isSecondStepAt(level, spec, args)
}

// A worker begins with XGROUP CREATE, and expects OK or BUSYGROUP. If a shortage refused that, a worker that restarts could not
// drain its stream. So from [release.DrainingWorkers] on the command runs, and gets its refusal only if it would create something.
// As in Redis, scripts and transactions have no such exception.

// CreatesIfAbsent reports whether a command is XGROUP CREATE or CREATECONSUMER.
func CreatesIfAbsent(spec *command.Spec) bool {
	return spec.Group == "stream" && (spec.Name == "create" || spec.Name == "createconsumer")
}

// MayFindPresent reports whether only the state can tell if a command creates something.
func MayFindPresent(level release.Level, spec *command.Spec) bool {
	return level >= release.DrainingWorkers && CreatesIfAbsent(spec)
}

// FoundPresent reports whether the reply to such a command says that its group or consumer exists.
func FoundPresent(reply []byte) bool {
	return bytes.HasPrefix(reply, []byte("-BUSYGROUP ")) || string(reply) == ":0\r\n"
}
