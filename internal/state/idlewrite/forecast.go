package idlewrite

import "bytes"

// Forecast learns from the replies of one connection which of its commands gain by a trial. The zero value is ready.
//
// Each kind has a credit. Two empty replies in a row earn the first trial, so a write that usually succeeds is hardly ever tried. A
// trial in vain costs as much as sixteen empty replies earn, because a reply can mislead: EXPIRE with NX also returns 0 for a key that exists.
type Forecast struct{ credit [Kinds]int8 }

const (
	enough     = 2 // credit for a trial
	mostCredit = 64
	trialGain  = 4
	trialLoss  = 16
)

// Pays reports whether a write is likely to be idle. SCRIPT LOAD always is: its reply tells nothing, libraries repeat it for each
// new connection, and a trial in vain costs less than the compilation that follows.
func (f *Forecast) Pays(k Kind) bool { return f.credit[k] >= enough || k == ScriptLoad }

// Logged notes the RESP3 reply of a write that has gone through the log.
func (f *Forecast) Logged(k Kind, reply []byte) {
	credit := &f.credit[k]
	switch idle := k.seemsIdle(reply); {
	case idle && *credit < enough:
		*credit++
	case !idle && *credit > 0:
		*credit /= 2
	}
}

// seemsIdle reports whether a reply is the one of an idle write.
func (k Kind) seemsIdle(reply []byte) bool {
	if k == SetBit {
		return string(reply) == ":1\r\n" // the earlier value of the bit
	}
	return IsEmpty(reply)
}

// Saved notes a trial that has answered its write.
func (f *Forecast) Saved(k Kind) { f.credit[k] = min(f.credit[k]+trialGain, mostCredit) }

// Wasted notes a write that was meant for a trial, and has needed the log.
func (f *Forecast) Wasted(k Kind) { f.credit[k] = max(f.credit[k]-trialLoss, enough-trialLoss) }

var (
	// noClaims ends the reply of an XAUTOCLAIM that has neither claimed nor dropped an entry.
	noClaims = []byte("\r\n*0\r\n*0\r\n")
	// noPending ends the map of an XREADGROUP that has found no pending entry in its last stream.
	noPending = []byte("\r\n*0\r\n")
)

// IsEmpty reports whether a reply is a null, a zero, or has no elements.
func IsEmpty(reply []byte) bool {
	switch string(reply) {
	case "_\r\n", ":0\r\n", "*0\r\n", "~0\r\n":
		return true
	}
	return bytes.HasSuffix(reply, noClaims) || bytes.HasSuffix(reply, noPending) && reply[0] == '%'
}
