package sim

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
	"diskv/replica"
	"diskv/tests/support/size"
)

// byteCounter is a writer that keeps only the number of bytes.
type byteCounter int

func (c *byteCounter) Write(b []byte) (int, error) {
	*c += byteCounter(len(b))
	return len(b), nil
}

// The seed determines every event of a run. Tracing changes nothing.
func TestSameSeedSameRun(t *testing.T) {
	traces := make(map[uint64]uint64)
	for seed := uint64(1); seed <= 40; seed += size.Pick[uint64](11, 1) {
		var told byteCounter
		o := Options{Seed: seed, Ops: 300, Groups: seed == 9 || seed == 10, Light: seed > 10 && seed <= 30, Changes: seed > 30}
		first := Run(o)
		o.Trace = &told
		second := Run(o)
		require.NoError(t, first.Err)
		require.Equal(t, first, second, "seed %d", seed)
		require.NotZero(t, told)
		require.NotContains(t, traces, first.Trace, "seeds differ")
		traces[first.Trace] = seed
	}
}

// TestChecksBite breaks one rule of the driver, or one output of a member, at a time. The
// checks must detect each violation.
func TestChecksBite(t *testing.T) {
	tests := []struct {
		name  string
		wreck func(*replica.Output)
		want  string // part of the expected error
		seed  uint64 // promises to show it; 0: the first one does
	}{
		{
			name: "votes leave before their sync",
			wreck: func(o *replica.Output) {
				o.Messages, o.AfterSync = append(o.Messages, o.AfterSync...), nil
			},
			want: "on its disk",
		},
		{
			name: "entries do not get into the log",
			wreck: func(o *replica.Output) {
				kept := o.Records[:0]
				for _, r := range o.Records {
					if r.Kind == replica.RecordState {
						kept = append(kept, r)
					}
				}
				o.Records = kept
			},
			want: "not on its disk",
		},
		{
			name: "a commit index that is too high",
			wreck: func(o *replica.Output) {
				for i, e := range o.Messages {
					if m, ok := e.Message.(paxos.Accept); ok {
						m.Commit = m.First
						o.Messages[i].Message = m
					}
				}
			},
			want: "is chosen, which it is not",
		},
		{
			name: "a value that is changed on its way",
			wreck: func(o *replica.Output) {
				for i, e := range o.Messages {
					if m, ok := e.Message.(paxos.Accept); ok && e.To == 0 {
						m.Entries = append([]paxos.Entry{{Slot: m.First, Kind: paxos.KindNoop}}, m.Entries[1:]...)
						o.Messages[i].Message = m
					}
				}
			},
			want: "has two values under ballot",
		},
		{
			name: "a promise that leaves something out",
			wreck: func(o *replica.Output) {
				for i, e := range o.AfterSync {
					if m, ok := e.Message.(paxos.Promise); ok {
						m.Entries, m.More = nil, false
						o.AfterSync[i].Message = m
					}
				}
			},
			want: "does not report slot",
		},
		{
			name: "an executed command answered as refused",
			wreck: func(o *replica.Output) {
				for i, r := range o.Replies {
					if a, ok := r.Token.(*attempt); ok && r.Outcome == replica.Done && !a.op.once {
						o.Replies[i].Outcome = replica.NotLeader
					}
				}
			},
			want: "which was applied before",
		},
		{
			name: "a refused command answered as executed",
			wreck: func(o *replica.Output) {
				for i, r := range o.Replies {
					if a, ok := r.Token.(*attempt); ok && r.Outcome == replica.NotLeader && !a.reads() {
						o.Replies[i].Outcome, o.Replies[i].Data = replica.Done, []byte("+OK\r\n")
					}
				}
			},
			want: "which no member has applied",
		},
		{
			name: "a read of a state that is old",
			wreck: func(o *replica.Output) {
				for i, r := range o.Replies {
					if a, ok := r.Token.(*attempt); ok && r.Outcome == replica.Done && a.op.verb == verbGet {
						o.Replies[i].Data = []byte("_\r\n")
					}
				}
			},
			want: "is not linearizable",
		},
		{
			name: "a log that is dropped before its snapshot is there",
			wreck: func(o *replica.Output) {
				if o.Snapshot != nil {
					o.DropLog, o.Snapshot = o.Snapshot.Header.Slot, nil
				}
			},
			want: "replay",
		},
		{
			name:  "a hold that is not stored",
			seed:  16,
			wreck: func(o *replica.Output) { o.Holds = nil },
			want:  "cannot undo the mass deletion",
		},
		{
			name: "a vote of a member that has lost its disk",
			wreck: func(o *replica.Output) {
				for i, e := range o.Messages {
					if m, ok := e.Message.(paxos.Progress); ok {
						o.Messages[i].Message = paxos.HeartbeatAck{Ballot: m.Ballot, Held: m.Held}
					}
				}
			},
			want: "has lost its disk and sends",
		},
		{
			name: "a member readmitted with an incarnation that was not chosen",
			wreck: func(o *replica.Output) {
				if o.Identity != nil && o.Identity.State == nil {
					o.Identity.Identity.Incarnation.Epoch++
				}
			},
			want: "which was never chosen",
		},
		{
			name: "a good disk that is called lost",
			wreck: func(o *replica.Output) {
				if len(o.Replies) > 0 {
					o.Lost = "no reason"
				}
			},
			want: "is told that its disk is lost, which it is not",
		},
		{
			name: "a clock that is ahead in a promise",
			wreck: func(o *replica.Output) {
				for i, e := range o.AfterSync {
					if m, ok := e.Message.(paxos.Promise); ok {
						m.Clock.Log += int64(time.Hour)
						m.Clock.Told += int64(time.Hour)
						o.AfterSync[i].Message = m
					}
				}
			},
			want: "log time has advanced by",
		},
		{
			name: "messages of new leaders that never leave",
			wreck: func(o *replica.Output) {
				kept := o.Messages[:0]
				for _, e := range o.Messages {
					if _, ok := e.Message.(paxos.Heartbeat); !ok {
						kept = append(kept, e)
					}
				}
				o.Messages = kept
			},
			want: "after the faults have stopped",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var first error
			for _, seed := range searchOrder(1, 61, 1, max(tt.seed, 1)) {
				res := Run(Options{Seed: seed, Ops: 300, sabotage: tt.wreck})
				if res.Err == nil {
					continue
				}
				if first == nil {
					first = res.Err
				}
				if bytes.Contains([]byte(res.Err.Error()), []byte(tt.want)) {
					t.Logf("seed %d shows it", seed)
					return
				}
			}
			require.ErrorContains(t, first, tt.want)
		})
	}
}

// TestChecksOfPlainClientsBite falsifies the replies to plain clients and workers.
func TestChecksOfPlainClientsBite(t *testing.T) {
	wrecks := map[string]func(*replica.Reply){
		"of its pipeline was executed": func(r *replica.Reply) {
			if q, ok := r.Token.(*request); ok && q.op.verb == verbPut && r.Outcome == replica.Done {
				r.Outcome, r.Data = replica.NoLeader, nil
			}
		},
		"is not linearizable": func(r *replica.Reply) {
			if q, ok := r.Token.(*request); ok && q.op.key[0] == keyBank && q.op.reads() {
				r.Data = []byte("*3\r\n_\r\n_\r\n_\r\n")
			}
		},
		"in the log it has": func(r *replica.Reply) {
			if _, ok := r.Token.(*wait); ok {
				r.Data = nil
			}
		},
	}
	for want, wreck := range wrecks {
		t.Run(want, func(t *testing.T) {
			sabotage := func(o *replica.Output) {
				for i := range o.Replies {
					wreck(&o.Replies[i])
				}
			}
			var err error
			for seed := uint64(1); seed <= 60 && err == nil; seed++ {
				err = Run(Options{Seed: seed, Ops: 300, Light: true, sabotage: sabotage}).Err
			}
			require.ErrorContains(t, err, want)
		})
	}
}

// Events happen in the order of their times, and then of their creation.
func TestSchedule(t *testing.T) {
	var s schedule
	var got []int
	note := func(n int) func() { return func() { got = append(got, n) } }
	s.after(2*time.Second, note(4))
	s.after(time.Second, note(2))
	s.after(time.Second, func() {
		note(3)()
		s.after(time.Second, note(5)) // created after the other event with this time
		s.after(-time.Second, note(6))
	})
	s.after(0, note(1))
	for s.next() {
		require.LessOrEqual(t, s.now, 2*time.Second)
	}
	require.Equal(t, []int{1, 2, 3, 6, 4, 5}, got)
}
