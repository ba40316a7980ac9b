package admin

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"diskv/internal/release"
	"diskv/kv"
	"diskv/server/node"
)

// command-time-limit counts work, so that all members end a command at the same step. On a slow machine that work
// takes longer than the setting says, and the member is busy for as long. To tell the real time, a member runs
// endless scripts under a small limit, in a scratch store on the client's goroutine.

const (
	timeLimitSetting = "command-time-limit"
	sampleLimit      = 10 * time.Millisecond
	// Of sampleRuns the fastest counts, because the others have shared their CPU.
	sampleRuns = 3
	// sampleLife bounds the CPU time that clients can cause.
	sampleLife = time.Minute
)

var endlessScripts = []string{
	"while true do end",
	"local t = {} while true do t[1] = 'n' .. #t end",
	"while true do redis.call('GET', 'key') end",
}

// speedometer measures the real time of the work that the limit counts.
type speedometer struct {
	mu       sync.Mutex
	at       time.Time // of the last measurement
	slowness float64   // real time over counted time, of the slowest script
}

// realTime returns the time for which a script can run under a limit. It measures anew unless it has just done so.
func (m *speedometer) realTime(limit time.Duration, level release.Level, now func() time.Time) (time.Duration, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now().Sub(m.at) >= sampleLife {
		var slowest time.Duration
		for _, script := range endlessScripts {
			took, err := timeScript(script, level, now)
			if err != nil {
				return 0, err
			}
			slowest = max(slowest, took)
		}
		m.at = now()
		m.slowness = float64(slowest) / float64(sampleLimit)
	}
	return time.Duration(m.slowness * float64(limit)), nil
}

// timeScript returns the time after which sampleLimit ends a script.
func timeScript(script string, level release.Level, now func() time.Time) (time.Duration, error) {
	fastest := time.Duration(math.MaxInt64)
	for range sampleRuns {
		store := kv.New() // a used one would cut the budget of a repeated script
		store.RaiseLevel(level)
		store.Begin(1, 1)
		run := func(words ...string) []byte {
			return store.Apply(nil, (&kv.Command{User: kv.Member, MaxValue: 1 << 20, Args: arguments(words...)}).Append(nil))
		}
		run("DISKV.SETTINGS", timeLimitSetting, fmt.Sprint(sampleLimit.Milliseconds()))
		begun := now()
		reply := run("EVAL", script, "1", "key")
		fastest = min(fastest, now().Sub(begun))
		if !strings.Contains(string(reply), timeLimitSetting) {
			return 0, fmt.Errorf("the script %q has ended with %q", script, reply)
		}
	}
	return fastest, nil
}

// infoSpeed writes command-time-limit, and the time that it means at this member.
func (s *Service) infoSpeed(w *strings.Builder, _ node.Status) {
	if s.opts.Shardmaster() {
		return
	}
	i := slices.IndexFunc(kv.GroupSettings, func(g *kv.GroupSetting) bool { return g.Name == timeLimitSetting })
	limit := s.applied(kv.GroupSettings[i])
	field(w, "command_time_limit_ms", limit)
	took, err := s.speed.realTime(time.Duration(limit)*time.Millisecond, s.Router.View().Level, time.Now)
	if err != nil {
		s.Node.Logger().Warn("cannot measure the real time of command-time-limit", "error", err)
		return
	}
	field(w, "command_time_limit_real_ms", took.Milliseconds())
}
