package health

import (
	"regexp"
	"slices"
	"strings"

	"diskv/internal/state/switchover"
	"diskv/internal/state/upstream"
)

const askMove = "diskvctl migrate status"

// unfinishedPhases are those in which a command of diskvctl migrate runs, or has to be repeated.
var unfinishedPhases = []string{
	switchover.Switching.String(), switchover.Undoing.String(), switchover.Returning.String(), switchover.Restoring.String(),
}

var quoted = regexp.MustCompile(` (?:"(?:\\.|[^"])*(?:"|$)|'.*')`)

// WithoutKeys returns a problem of a source without its keys and arguments, which visitors of the status page must not see.
func WithoutKeys(problem string) string { return quoted.ReplaceAllString(problem, "") }

// source looks at a move, and at the link of a group that follows another server.
func (j *judge) source(newest *Facts) {
	s, phase := &newest.Source, newest.Move.Phase
	again := "REPLICAOF"
	if phase != "" && phase != switchover.None.String() {
		again = "diskvctl migrate start URL"
	}
	if slices.Contains(unfinishedPhases, phase) {
		j.find(moveUnfinished, "the move is in the phase "+phase+", in which writes may wait or fail", "If no diskvctl migrate runs, repeat it. This names the step:").Command = askMove
	}
	switch {
	case s.State == "":
	case s.State == upstream.Stopped.String() && strings.Contains(s.Problem, upstream.NoMemory) && newest.MayUseDisk():
		j.findWithCause(sourceStopped, j.Name+" has stopped following "+s.Address, s.Problem,
			"Fix the cause, and repeat "+again+". If the values are large, "+TurnOnValues+" makes room for them.")
	case s.State == upstream.Stopped.String():
		j.findWithCause(sourceStopped, j.Name+" has stopped following "+s.Address, s.Problem, "Fix the cause, and repeat "+again+".")
	case s.Problem != "":
		j.findWithCause(sourceLinkDown, j.Name+" has no link to its source", s.Problem, "The leader keeps trying. If the source has moved, name its new address with "+again+".")
	case s.State == upstream.Copying.String() && s.CopyCause != "":
		j.findWithCause(sourceFollowed, "the copy has begun again", s.CopyCause, "Wait. Each copy makes the source fork, so fix the cause if this repeats.")
	case s.State != upstream.Streaming.String():
		j.find(sourceFollowed, j.Name+" is "+s.State+", to follow "+s.Address, "")
	case phase == switchover.Following.String():
		j.find(sourceFollowed, j.Name+" follows "+s.Address, "To make it the primary:").Command = "diskvctl migrate switch"
	}
}

// findWithCause adds a finding whose cause is a detail only if it names keys.
func (j *judge) findWithCause(kind Kind, text, cause, next string) {
	f := j.find(kind, text, next)
	if cause != "" && WithoutKeys(cause) == cause {
		f.Text += ": " + cause
	} else {
		f.Detail = cause
	}
}

// replicas looks for replicas that cannot follow.
func (j *judge) replicas() {
	for _, m := range j.having(func(f *Facts) bool { return f.Move.Refused != "" }) {
		move := &m.Facts.Move
		j.find(replicaRefused, "the replica at "+move.Refused+" no longer follows "+j.Name,
			"It keeps its old data. Remove the data that its release cannot load, or upgrade it.").Detail = move.Refusal
	}
}

// closedWays returns the members that know why the old primary of a move cannot follow.
func (j *judge) closedWays() []*Member {
	return j.having(func(f *Facts) bool { return f.Move.WayBackClosed != "" })
}

func (j *judge) wayBack() {
	if knowing := j.closedWays(); len(knowing) > 0 {
		refuser := slices.IndexFunc(knowing, func(m *Member) bool { return m.Facts.Move.Refused != "" }) // only it knows the key
		f := j.find(wayBackClosed, "the old primary does not follow "+j.Name+", so there is no way back", "Fix the cause, or end the move. This names the steps:")
		f.Detail = knowing[max(refuser, 0)].Facts.Move.WayBackClosed
		f.Command = askMove
	}
}

// oldPrimary looks for the old primary among the replicas. It may read from a member that has not answered.
func (j *judge) oldPrimary() {
	without := j.having(func(f *Facts) bool { return f.Move.Replicas == 0 && f.Move.Refused == "" })
	if len(without) < len(j.Members) || len(j.closedWays()) > 0 {
		return
	}
	if move := j.newest().Move; move.Phase == switchover.Switched.String() {
		j.find(oldPrimaryGone, "the old primary at "+move.Source+" does not follow "+j.Name+", so there is no way back",
			"Start it, or end the move. This names the steps:").Command = askMove
	}
}
