package monitor

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnePipelineMakesOneRow(t *testing.T) {
	var entries []SlowCommand
	add := func(addr string, from, to time.Duration) {
		entries = append(entries, SlowCommand{Addr: addr, client: uint64(addr[0]), At: time.Unix(0, 0).Add(to), Stages: Stages{StageDisk: to - from}})
	}
	add("piping", 0, 20)
	add("waiting", 0, 20)
	add("piping", 0, 21)
	add("piping", 5, 45)
	add("waiting", 21, 46)
	add("piping", 50, 70)
	add("piping", 50, 75)
	entries[len(entries)-1].Stages = Stages{StageQueue: 24, StageExecute: 1}
	slices.Reverse(entries)
	var rows []string
	for _, p := range pipelinesOf(entries) {
		rows = append(rows, fmt.Sprint(p.slowest.Addr, " ", p.took, " ", p.slowest.Stages.Slowest(), " +", p.others))
	}
	require.Equal(t, []string{"piping 25ns disk +1", "waiting 25ns disk +0", "piping 40ns disk +2", "waiting 20ns disk +0"}, rows)
}
