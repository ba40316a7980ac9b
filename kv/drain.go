package kv

import (
	"cmp"
	"encoding/binary"
	"slices"

	"diskv/internal/release"
	"diskv/internal/wire"
	"diskv/kv/internal/command"
	"diskv/kv/internal/image"
	"diskv/kv/internal/request"
	"diskv/kv/internal/work"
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
// The state cannot see a disk, so the member bounds that: see low_disk.go.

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

// drainReserve is the part of the state for rule 3. A reserve above the limit would not do, because maxmemory may be set far below the data.
type drainReserve struct {
	base int64 // the least [Store.Memory] at the start of a batch since the state is overfull; 0: it is not
}

// follow takes the memory at the start of a batch.
func (d *drainReserve) follow(memory int64, overfull bool) {
	if overfull {
		d.base = min(cmp.Or(d.base, memory), memory)
	} else {
		d.base = 0
	}
}

// write adds the record to an image, unless the reserve is unused. After its head:
//
//	base i64
func (d *drainReserve) write(w *image.Writer) {
	if d.base != 0 {
		w.Begin(image.DrainReserve)
		w.Buf = binary.LittleEndian.AppendUint64(w.Buf, uint64(d.base))
		w.Flush()
	}
}

func (d *drainReserve) read(in *wire.Reader, count uint32) {
	expect(in, d.base == 0)
	d.base = in.Int64()
	if d.base <= 0 || count != 0 {
		in.Fail(image.ErrEntry)
	}
}

// beyondDrainReserve reports whether not even workers get more memory.
func (s *Store) beyondDrainReserve() bool {
	if !s.has(release.DrainingWorkers) {
		return s.overfull()
	}
	return s.free(s.growthReserve()) < -drainReserveBytes && s.Memory() > s.drain.base+drainReserveBytes
}

// onlyMoves reports whether a command or transaction needs more space only to move elements.
func onlyMoves(spec *Spec, args [][]byte, t *request.Transaction) bool {
	if t != nil {
		return !slices.ContainsFunc(t.Commands, func(c request.Part) bool { return !onlyMoves(c.Spec, c.Args, nil) })
	}
	return spec.Flags&DenyOOM == 0 || spec.Flags&command.Moves != 0 || isSecondStep(spec, args)
}

// completesMove reports whether a command or transaction needs more space only for the second step of a move: see drain_libraries.go.
func completesMove(spec *Spec, args [][]byte, t *request.Transaction) bool {
	if t != nil {
		return !slices.ContainsFunc(t.Commands, func(c request.Part) bool { return !completesMove(c.Spec, c.Args, nil) })
	}
	return spec.Flags&DenyOOM == 0 || isSecondStep(spec, args)
}

// hasDrawn reports whether the state has grown by some bytes since it became overfull.
func (s *Store) hasDrawn(bytes int64) bool {
	return s.drain.base != 0 && s.Memory() > s.drain.base+bytes && s.free(s.growthReserve()) < -bytes
}

// pausesWorker reports whether a command is the first step of a move, and the reserve is used up.
func (s *Store) pausesWorker(spec *Spec, args [][]byte) bool {
	return s.hasDrawn(drainReserveBytes) && isFirstStep(spec, args)
}

// loadsForWorker reports whether a command loads a short script into a group that has few. The first worker of a library may need one to
// start, such as that of a lock.
func (s *Store) loadsForWorker(spec *Spec, args [][]byte) bool {
	const shortScript, fewScripts = 1 << 10, 16 << 10 // bytes of sources; they belong to the log format
	return s.has(release.DrainingWorkers) && loadsProgram(spec) && slices.Contains(scriptSubcommands, spec) &&
		len(args[2]) <= shortScript && s.programs.LoadedBytes() < fewScripts
}

// growth returns the bytes that the script has added to the keys, beyond the allowance for the elements that it has taken.
func (h *scriptHost) growth() int64 {
	space := h.outer.Space
	return space.Bytes - h.bytesBefore - growthPerElement*int64(space.Journal.Taken)
}

// resultAllowance returns the bytes that the script may add to store its arguments.
func (h *scriptHost) resultAllowance() int64 {
	var bytes int64
	for _, arg := range h.outer.Args[3:] {
		bytes += int64(len(arg))
	}
	return resultCopies * min(bytes, maxResult)
}

// breaksWorkerRule reports whether a script at its end breaks rule 2. It pays for the look at the changed keys.
func (h *scriptHost) breaksWorkerRule() bool {
	c := h.outer
	if !h.added || c.Space.Bytes <= h.bytesBefore {
		return false
	}
	c.Spend(work.Key * c.Space.Journal.Len())
	return h.growth() > workerGrowth+h.resultAllowance() || !c.Space.HasShrunkAKey()
}

// failsForMemory reports whether the reserve for workers refuses a script as a whole.
func (h *scriptHost) failsForMemory() bool {
	c := h.outer
	if !h.overfull || !h.added || !c.Has(release.DrainingWorkers) {
		return false
	}
	return c.Space.Bytes > h.bytesBefore && c.Env.BeyondDrainReserve() || h.breaksWorkerRule()
}
