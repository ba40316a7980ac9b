package diskspace

// Write is a write of a member's own client, while a disk is low.
type Write struct {
	Command    []byte
	RunsScript bool // it may also change keys which it does not declare
	IsPlain    bool // it is no single script, which has had its trial, and does not block
	MayTry     bool // a trial may answer it
	IsBehind   bool // its connection has earlier commands without a reply
	IsPatient  bool // it may wait for space
}

// Verdict says what becomes of a [Write].
type Verdict uint8

// The verdicts.
const (
	Log    Verdict = iota // it is counted, and goes to the log
	Try                   // it may change nothing, and needs a trial behind the earlier commands
	Wait                  // it needs another verdict behind the earlier commands, or when there is more space
	Refuse                // it gets an error
)
