package replica

import (
	"errors"
	"time"

	"diskv/internal/state/diskspace"
)

// diskWatch finds out whether the disk still takes writes. A member whose disk hangs answers each heartbeat, and so looks
// healthy until the group needs its vote. The latency of finished fsyncs never shows that. So the watch looks at the time since
// the last one has ended, and in an idle group it asks the driver for a small write, a probe.
type diskWatch struct {
	issued, synced uint64        // numbers of syncs of the log
	waitsSince     time.Duration // start of the wait for the next one
	wroteAt        time.Duration // end of the last sync or probe

	probing  bool
	probedAt time.Duration // start of the probe
	err      error         // of the last probe, unless a sync has ended since
}

const (
	// diskProbeInterval is the time without a write after which a probe follows.
	diskProbeInterval = 2 * time.Second
	// diskHangsAfter is far above the latency of a busy disk. With the interval, a hang shows within ten seconds.
	diskHangsAfter = 6 * time.Second
)

var errDiskHangs = errors.New("no fsync has ended for more than 6 seconds")

// logged takes the number of the newest requested sync.
func (w *diskWatch) logged(now time.Duration, sync uint64) {
	if w.issued == w.synced {
		w.waitsSince = now
	}
	w.issued = sync
}

// durable takes the end of a sync.
func (w *diskWatch) durable(now time.Duration, sync uint64) {
	w.synced = max(w.synced, sync)
	w.waitsSince = now
	w.wroteAt = now
	w.err = nil
}

// rest forgets the open syncs, because a repair is replacing the log.
func (w *diskWatch) rest(now time.Duration) { w.durable(now, w.issued) }

// beginProbe starts a probe if one is due, and reports whether it has.
func (w *diskWatch) beginProbe(now time.Duration) bool {
	if w.probing || w.issued > w.synced || now < w.wroteAt+diskProbeInterval {
		return false
	}
	w.probing = true
	w.probedAt = now
	return true
}

// endProbe takes its outcome. A full disk has answered, and has a finding of its own.
func (w *diskWatch) endProbe(now time.Duration, err error) {
	w.probing = false
	w.wroteAt = now
	w.err = err
	if diskspace.Full(err) {
		w.err = nil
	}
}

// fault returns the reason why the member could not vote now, or nil.
func (w *diskWatch) fault(now time.Duration) error {
	logHangs := w.issued > w.synced && now >= w.waitsSince+diskHangsAfter
	probeHangs := w.probing && now >= max(w.probedAt, w.wroteAt)+diskHangsAfter
	if logHangs || probeHangs {
		return errDiskHangs
	}
	return w.err
}

// DiskProbed answers the ProbeDisk of an Output.
func (r *Replica) DiskProbed(err error) { r.disk.endProbe(r.now.Mono, err) }
