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
	switch refusal := d.refuseCircling(w.Command); {
	case refusal != "" && w.IsBehind: // the earlier writes may make progress
		return diskspace.Wait, ""
	case refusal != "":
		return diskspace.Refuse, refusal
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

// refuseCircling is [kv.Store.RefuseCircling] for such a write.
func (d *Dispatcher) refuseCircling(command []byte) (refusal string) {
	if !d.examinesIdle(command) {
		return ""
	}
	now, _ := d.replica.LeaderTime()
	return d.store.RefuseCircling(command, now, d.space.left())
}

// examinesIdle reports whether the rules for writes that change or free nothing apply to one. A nearly full disk has stricter rules.
func (d *Dispatcher) examinesIdle(command []byte) bool {
	return d.NoRoom != "" && d.hasStore() && int64(len(command)) <= d.space.left().ForWrites
}
