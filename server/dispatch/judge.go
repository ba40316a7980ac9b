package dispatch

import (
	"bytes"

	"diskv/internal/state/diskspace"
)

// A command that the leader refuses after its member has numbered it still takes an entry of the log. So while a disk is low, the
// client's own member judges each write first.

// Judge decides on such a write, and counts it if it may go to the log. refusal is the text of the error for [diskspace.Refuse].
func (d *Dispatcher) Judge(w diskspace.Write) (_ diskspace.Verdict, refusal string) {
	mayAvoidLog := w.MayTry || w.IsBehind // the earlier writes may give it something to change
	if w.IsPlain && mayAvoidLog {
		switch mayBeIdle := d.MayBeIdle(w.Command); {
		case mayBeIdle && w.MayTry:
			return diskspace.Try, ""
		case mayBeIdle:
			return diskspace.Wait, ""
		}
	}
	if w.IsPatient {
		if waits := d.Paces(w.Command, w.RunsScript); waits {
			return diskspace.Wait, ""
		}
	}
	if w.IsPlain && !mayAvoidLog && d.examinesIdle(w.Command) {
		if refusal := d.AdmitIdle(w.Command); refusal != "" {
			return diskspace.Refuse, refusal
		}
	}
	_, reply := d.Screen(w.Command)
	if reply == nil {
		return diskspace.Log, ""
	}
	refusal = string(bytes.TrimSuffix(reply[1:], []byte("\r\n")))
	if w.IsPatient && refusal == diskspace.NearlyFull && d.ExpectsSpace() {
		return diskspace.Wait, ""
	}
	return diskspace.Refuse, refusal
}

// examinesIdle reports whether the rules for writes that change nothing apply to one. A nearly full disk has stricter rules.
func (d *Dispatcher) examinesIdle(command []byte) bool {
	return d.LowDiskError != "" && d.hasStore() && int64(len(command)) <= d.space.left().ForWrites
}
