package idlewrite

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSetBitIsTriedWhileItFindsItsBitsSet(t *testing.T) {
	for reply, pays := range map[string]bool{":1\r\n": true, ":0\r\n": false} {
		var f Forecast
		for range enough {
			f.Logged(SetBit, []byte(reply))
		}
		require.Equal(t, pays, f.Pays(SetBit), reply)
	}
}

func TestEmptyReplies(t *testing.T) {
	for reply, empty := range map[string]bool{
		"%1 $1 s *0 ": true, "%1 $1 s *1 *2 $3 1-1 _ ": false, "*3 $3 0-0 *0 *0 ": true, "*3 $3 0-0 *1 $3 1-1 *0 ": false,
	} {
		require.Equal(t, empty, IsEmpty([]byte(strings.ReplaceAll(reply, " ", "\r\n"))), reply)
	}
}

// play sends 1,000 pops. In a pattern, "-" is an idle one, "+" succeeds, and "?" has an empty reply but needs the log.
func play(pattern string) (saved, wasted int) {
	var f Forecast
	const pop = FirstPlain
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
