package replay

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"time"

	"diskv/tests/support/process"
)

// injection is a fault in progress. It has a goroutine of its own, which owns the members.
type injection struct {
	*run
	*Record
	group   *process.Group
	members []*process.Member
	random  *rand.Rand
}

// perform injects a fault. It returns only if all its members become healthy again.
func (in *injection) perform() {
	before := make(map[*process.Member]string)
	for _, m := range in.members {
		before[m] = m.Output()
	}
	kind := Kinds[in.Kind]
	kind.inject(in)
	in.Healed = cmp.Or(in.Healed, in.load.Now())
	for _, m := range in.members {
		in.must(m.Ready(in.ctx))
		in.must(m.Alarm())
		if losesDisk(strings.TrimPrefix(m.Output(), before[m]), in.Kind == "no-space") {
			if _, damaged := in.damaged.LoadAndDelete(m); !damaged && kind.layer != dataLayer {
				in.must(errors.New(m.Name + " regards its intact disk as lost"))
			}
		}
	}
	in.To = in.load.Now()
}

// losesDisk reports whether a member has declared its disk lost in a part of its log. On a full disk one reason is right:
// a member that lags has no room for a second copy, and the group permits it to give up the old one.
func losesDisk(log string, full bool) bool {
	permitted := false
	for line := range strings.Lines(log) {
		if !strings.Contains(line, "has lost its disk") {
			continue
		}
		if strings.Contains(line, "because=") { // the other lines tell of the recovery that follows
			permitted = full && strings.Contains(line, "no room for a second copy")
		}
		if !permitted {
			return true
		}
	}
	return false
}

// must ends the run and this goroutine after an error, like testing.T.Fatal.
func (in *injection) must(err error) {
	if err != nil {
		in.violate("recovery", fmt.Errorf("fault %d, %s of %s: %w", in.N, in.Kind, in.names(), err))
		runtime.Goexit()
	}
}

func (in *injection) names() string {
	var names []string
	for _, m := range in.members {
		names = append(names, m.Name)
	}
	return strings.Join(names, ", ")
}

// describe prints and records a detail of the fault.
func (in *injection) describe(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	in.Details = append(in.Details, text)
	in.logf("%-11s %s: %s", in.Kind, in.names(), text)
}

func (in *injection) sleep(d time.Duration) {
	process.Sleep(in.ctx, d)
	in.must(in.ctx.Err())
}

// within watches closely for an event, and reports whether it happened in time.
func (in *injection) within(limit time.Duration, happened func() bool) bool {
	for end := time.Now().Add(limit); time.Now().Before(end); in.sleep(200 * time.Microsecond) {
		if happened() {
			return true
		}
	}
	return happened()
}

// millis returns a random duration between two numbers of milliseconds.
func (in *injection) millis(low, high time.Duration) time.Duration {
	return between(in.random, low*time.Millisecond, high*time.Millisecond)
}

func (in *injection) each(f func(*process.Member) error) {
	for _, m := range in.members {
		in.must(f(m))
	}
}

// startAfter starts the members after a delay.
func (in *injection) startAfter(d time.Duration) {
	in.sleep(d)
	in.each(func(m *process.Member) error { return m.Start() })
}

// pick returns a random one of the choices.
func pick[T any](in *injection, choices ...T) T { return choices[in.random.IntN(len(choices))] }
