package compat

import (
	"cmp"
	_ "embed"
	"flag"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
	"diskv/tests/support/yardstick"
)

//go:embed testdata/loops.txt
var loops string

var measuresPrices = flag.Bool("compat.prices", false, "run TestPricesOfLoops")

// limitPerClock converts seconds of os.clock, which are units of work, to seconds of command-time-limit.
const limitPerClock = 1e6 / 655_360

// timedServer runs loops, and measures its own processor time.
type timedServer struct {
	t *testing.T
	*process.Conn
}

func dialTimed(t *testing.T, addr string) timedServer {
	t.Helper()
	c, err := process.Dial(addr)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	c.Timeout = patience // only CPU time counts, and a busy machine needs long for a large preparation
	return timedServer{t, c}
}

func (s timedServer) text(args ...string) string {
	reply, err := s.Do(args...)
	require.NoError(s.t, err, args)
	return string(reply.Str)
}

func (s timedServer) number(text string) float64 {
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	require.NoError(s.t, err)
	return n
}

func (s timedServer) processorSeconds() (sum float64) {
	for line := range strings.Lines(s.text("INFO", "cpu")) {
		if name, value, _ := strings.Cut(line, ":"); name == "used_cpu_sys" || name == "used_cpu_user" {
			sum += s.number(value)
		}
	}
	return sum
}

// run returns the processor time of a loop, and the growth of os.clock.
func (s timedServer) run(rounds, prepare, body string) (took, clock float64) {
	s.text("FLUSHALL")
	s.text("EVAL", "local r=redis.call "+prepare, "0")
	before := s.processorSeconds()
	reply := s.text("EVAL", fmt.Sprintf("local r,t=redis.call,os.clock() for i=1,%s do %s end return tostring(os.clock()-t)", rounds, body), "0")
	return s.processorSeconds() - before, s.number(reply)
}

// followed turns the feed of a server on. The replica leaves at once, and the feed outlasts the test.
func followed(t *testing.T, addr string) string {
	t.Helper()
	c := dialTimed(t, addr)
	c.text("PSYNC", "?", "-1")
	c.Close()
	return addr
}

// TestPricesOfLoops checks both promises of command-time-limit. A script takes less than twice the time for which it pays,
// also while the feed is on. And it pays less than five times what Valkey takes. Both hold on the reference CPU.
func TestPricesOfLoops(t *testing.T) {
	if !*measuresPrices {
		t.Skip("takes a minute; run it with -compat.prices")
	}
	start := func() string {
		leader, err := process.StartGroup(t, process.Options{Size: 1}).Leader(patiently(t))
		require.NoError(t, err)
		return leader.Addr
	}
	valkey, plain, feeding := dialTimed(t, valkey9.start(t).Addr), dialTimed(t, start()), dialTimed(t, followed(t, start()))
	require.Eventually(t, func() bool { return strings.Contains(feeding.text("INFO"), "repl_backlog_active:1") }, patience, 10*time.Millisecond)
	stick := yardstick.New()
	for line := range strings.Lines(loops) {
		f := strings.Split(strings.TrimSpace(line), "\t")
		if len(f) != 4 {
			continue
		}
		name, exception, _ := strings.Cut(f[0], " ")
		most := plain.number(cmp.Or(exception, "5"))
		t.Run(name, func(t *testing.T) {
			ofValkey, alone, fed := 0.0, math.Inf(1), math.Inf(1) // CPU time for each second of the price
			try := func() {
				reference, _ := valkey.run(f[1], f[2], f[3])
				took, clock := plain.run(f[1], f[2], f[3])
				ofValkey = max(ofValkey, reference/clock/limitPerClock)
				alone = min(alone, took/clock/limitPerClock)
				require.Contains(t, feeding.text("INFO", "replication"), "repl_backlog_active:1")
				took, clock = feeding.run(f[1], f[2], f[3])
				fed = min(fed, took/clock/limitPerClock)
			}
			s := stick.Repeat(try, func(s yardstick.Slowdown) bool { return s.Least/ofValkey < most && max(alone, fed)/s.Most < 2 })
			t.Logf("pays %4.1f times Valkey, takes %.2f times its price, with the feed %.2f, on a CPU that is %.2f to %.2f times as slow: %s",
				1/ofValkey, alone, fed, s.Least, s.Most, name)
			assert.Less(t, s.Least/ofValkey, most)
			assert.Less(t, max(alone, fed)/s.Most, 2.0)
		})
	}
}
