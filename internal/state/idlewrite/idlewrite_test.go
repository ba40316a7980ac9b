package idlewrite

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func kindOf(line string) Kind {
	return KindOf(strings.Fields(line)[0], bytes.Fields([]byte(line)))
}

func TestRules(t *testing.T) {
	for line, rule := range map[string]Rule{
		"rpop q": NoKeys, "lmove a b LEFT LEFT": NoSource, "xautoclaim s g c 1 0": NoDelivery,
		"set k v NX": KeyTaken, "set k v PX 5 nx": KeyTaken, "setnx k v": KeyTaken,
		"set k nx": Never, "set k v PX 5": Never, "set k v IFEQ nx": Never, "set k v NX GET": Never, "incr k": Never,
		"script LOAD x": Loaded, "script flush sync": Never, "function load x": Never,
		"del" + strings.Repeat(" k", MaxArgs): Never,
	} {
		require.Equal(t, rule, kindOf(line).Rule(), line)
	}
}

// play sends 1,000 pops. In a pattern, "-" is an idle one, "+" succeeds, and "?" has an empty reply but needs the log.
func play(pattern string) (saved, wasted int) {
	var f Forecast
	pop := kindOf("rpop q")
	for i := range 1000 {
		step, reply := pattern[i%len(pattern)], "_\r\n"
		if step == '+' {
			reply = "$1\r\na\r\n"
		}
		if f.Pays(pop) && step == '-' {
			f.Saved(pop)
			saved++
			continue
		}
		if f.Pays(pop) {
			f.Wasted(pop)
			wasted++
		}
		f.Logged(pop, []byte(reply))
	}
	return saved, wasted
}

func TestOnlyWritesThatAreOftenIdleGetTrials(t *testing.T) {
	for pattern, want := range map[string]struct{ leastSaved, mostWasted int }{
		"-": {998, 0}, "---------+": {890, 100}, "---------?": {890, 100},
		"+": {0, 0}, "+-": {0, 0}, "++++++++--": {0, 13}, "?": {0, 63},
	} {
		saved, wasted := play(pattern)
		require.GreaterOrEqual(t, saved, want.leastSaved, pattern)
		require.LessOrEqual(t, wasted, want.mostWasted, pattern)
	}
}
