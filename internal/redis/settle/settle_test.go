package settle_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/settle"
)

// These tests play the executor. A request reads or writes one of two keys, or is a message.

type key string

func (k key) Footprint(visit func([]byte)) bool {
	visit([]byte(k))
	return k != "*"
}

type request struct {
	settle.Result
	key key
}

func (r request) isRead() bool { return r.Kind == settle.Read || r.Kind == settle.Rider }

func (r request) hadEffect() bool {
	return r.Kind == settle.Write && (r.Outcome == settle.Executed || r.Outcome == settle.Unknown)
}

func (r request) wasSentBack() bool {
	return r.Kind != settle.Message && slices.Contains([]settle.Outcome{settle.SentBack, settle.Declined, settle.Uncounted}, r.Outcome)
}

// allRequests has each kind with each outcome that it can have, apart from those that only change the text of an error.
// Reads have the key k, and so do most writes.
func allRequests() []request {
	all := []request{{Kind: settle.Message}}
	add := func(kind settle.Kind, k key, outcomes ...settle.Outcome) {
		for _, o := range outcomes {
			all = append(all, request{settle.Result{Kind: kind, Outcome: o}, k})
		}
	}
	for _, kind := range []settle.Kind{settle.Write, settle.Read} {
		add(kind, "k", settle.Executed, settle.Unknown, settle.Refused, settle.Retry, settle.SentBack, settle.Elsewhere)
	}
	add(settle.Write, "k", settle.Uncounted, settle.Overloaded)
	add(settle.Write, "other", settle.Executed, settle.SentBack)
	add(settle.Read, "k", settle.Declined, settle.NoLeader)
	add(settle.Rider, "k", settle.Executed, settle.Unknown, settle.Retry, settle.Elsewhere)
	return all
}

// isPossible reports whether the log can give these results. It runs no write behind a request that it has sent back, nor one on the key of
// an earlier read that has failed, rides, or follows a request for another member.
func isPossible(reqs []request) bool {
	sentBack, unsafe, missed := false, false, false
	for _, r := range reqs {
		executed := r.Kind == settle.Write && r.Outcome == settle.Executed
		if executed && (sentBack || unsafe && r.key == "k") {
			return false
		}
		sentBack = sentBack || r.wasSentBack()
		unsafe = unsafe || r.isRead() && (r.Kind == settle.Rider || r.Outcome != settle.Executed || missed)
		missed = missed || r.Kind != settle.Message && r.Outcome == settle.Elsewhere
	}
	return true
}

// fate is what has become of a request in the end.
type fate struct {
	reply    string // empty: the connection has ended before
	runsLate bool   // it has been executed after the batch
}

func (f fate) failed() bool { return f.reply != "+OK" && f.reply != "" }

// play takes the steps as an executor does. Each request succeeds when it runs again, except that the read at one place fails.
func play(c settle.Caller, reqs []request, steps []settle.Step, failing int) (fates [4]fate) {
	var stop settle.Stop
	for i, r := range reqs {
		described := settle.Request{Logged: !r.isRead(), Changes: r.Kind == settle.Write, Publishes: r.Kind == settle.Message, Keys: r.key}
		f := &fates[i]
		if !steps[i].Action.Executes() {
			f.reply = replyFor(r, steps[i])
		} else if refusal := stop.Refusal(described, 0); refusal != "" {
			f.reply = "-" + refusal
		} else if i == failing {
			f.reply = "-IOERR damaged"
			f.runsLate = true
		} else {
			f.reply = "+OK"
			f.runsLate = true
		}
		if !f.failed() {
			continue
		}
		if ends := stop.Note(c, []byte(f.reply), 0); ends {
			break
		}
		if r.isRead() {
			stop.NoteRead(r.key, []byte(f.reply), 0)
		}
	}
	return fates
}

const invitation = "-TRYAGAIN later"

func replyFor(r request, step settle.Step) string {
	switch {
	case step.Action == settle.AnswerUnknown:
		return "-UNKNOWNRESULT open"
	case step.Action == settle.AnswerLost:
		return "-ERR this read was not executed"
	case step.Action == settle.Redirect:
		return "-MOVED 0 there"
	case r.Outcome == settle.Executed:
		return "+OK"
	case r.Outcome == settle.Refused:
		return "-OOM too large"
	case step.Overtaken:
		return "-ERR this command was not executed, but a later one"
	}
	return invitation
}

// brokenRule returns the rule of the package that some fates break, or 0.
func brokenRule(c settle.Caller, reqs []request, fates [4]fate) int {
	ran := slices.IndexFunc(reqs, request.wasSentBack)
	if ran < 0 {
		ran = len(reqs)
	}
	for i, r := range reqs {
		own := fates[i]
		if i < ran && r.hadEffect() && own.runsLate {
			return 1
		}
		for k := i + 1; k < len(reqs); k++ {
			later, laterRan := reqs[k], k < ran && reqs[k].hadEffect()
			writesLate := later.Kind == settle.Write && fates[k].runsLate
			switch {
			case r.isRead() && own.runsLate && laterRan:
				return 2
			case r.Kind != settle.Message && own.runsLate && later.isRead() && fates[k].reply == "+OK" && !fates[k].runsLate:
				return 2
			case own.reply == invitation && c.Kind != settle.Native && (laterRan || writesLate):
				return 3
			case r.isRead() && own.failed() && own.reply != "-MOVED 0 there" && later.key == r.key && (writesLate || laterRan && later.Outcome == settle.Executed):
				return 4
			case own.reply == "-UNKNOWNRESULT open" && c.Kind != settle.Native && later.Kind == settle.Message && fates[k].runsLate:
				return 5
			}
		}
	}
	return 0
}

func TestAllResultsOfFourRequestsKeepTheRules(t *testing.T) {
	for _, c := range []settle.Caller{
		{Kind: settle.Library}, {Kind: settle.Library, Forwards: true}, {Kind: settle.Native}, {Kind: settle.Native, Forwards: true},
		{Kind: settle.Member}, {Kind: settle.Proxy, Forwards: true},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			t.Parallel()
			all, seen := allRequests(), map[settle.Action]bool{}
			reqs, results, steps := make([]request, 4), make([]settle.Result, 4), make([]settle.Step, 4)
			for n := range len(all) * len(all) * len(all) * len(all) {
				for i := range reqs {
					reqs[i] = all[n%len(all)]
					results[i] = reqs[i].Result
					n /= len(all)
				}
				if !isPossible(reqs) {
					continue
				}
				settle.Settle(c, results, steps)
				seen[steps[1].Action] = true
				for failing := -1; failing < len(reqs); failing++ {
					if failing >= 0 && (!reqs[failing].isRead() || !steps[failing].Action.Executes()) {
						continue
					}
					fates := play(c, reqs, steps, failing)
					if rule := brokenRule(c, reqs, fates); rule != 0 {
						t.Fatalf("rule %d is broken\nresults %v\nsteps   %v\nfates   %v", rule, reqs, steps, fates)
					}
				}
			}
			require.Len(t, seen, int(settle.Reenter), "each action but a redirect or its forwarding")
		})
	}
}

func TestARequestRunsAgainRatherThanFail(t *testing.T) {
	write := func(o settle.Outcome) settle.Result { return settle.Result{Kind: settle.Write, Outcome: o} }
	rider := func(o settle.Outcome) settle.Result { return settle.Result{Kind: settle.Rider, Outcome: o} }
	for name, c := range map[string]struct {
		read, next settle.Result
		want       settle.Action
	}{
		"a rider has run":               {rider(settle.Executed), write(settle.Executed), settle.Answer},
		"its write has been refused":    {rider(settle.Unknown), write(settle.Refused), settle.Repeat},
		"its write has been sent back":  {rider(settle.Executed), write(settle.SentBack), settle.Repeat},
		"its write belongs elsewhere":   {rider(settle.Unknown), write(settle.Elsewhere), settle.Forward},
		"its write has found no leader": {rider(settle.Unknown), write(settle.NoLeader), settle.RefuseNoLeader},
		"a snapshot has covered it":     {rider(settle.Unknown), write(settle.Executed), settle.AnswerLost},
		"a logged read needs no write":  {settle.Result{Kind: settle.Read}, write(settle.SentBack), settle.Answer},
	} {
		steps := make([]settle.Step, 3)
		settle.Settle(settle.Caller{Forwards: true}, []settle.Result{write(settle.Executed), c.read, c.next}, steps)
		require.Equal(t, c.want, steps[1].Action, name)
	}
}
