package replay

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/tests/support/process/workload"
)

func TestReport(t *testing.T) {
	r := &Result{
		Scenario: "mixed", Members: 3, Duration: time.Minute, Seed: 7, Dir: "dir",
		Keys: 12, Rereads: 34,
		Took: 62 * sec,
		Faults: []*Record{
			{N: 1, Kind: "kill", Members: []int{1}, From: 2 * sec, Healed: 3 * sec, To: 4 * sec, Details: []string{"killed <at> once"}},
			{N: 2, Kind: "kill", Members: []int{0}, From: 10 * sec, Healed: 11 * sec, To: 14 * sec},
			{N: 3, Kind: "lost", Members: []int{2}, From: 60 * sec},
		},
		names: []string{"member-0", "member-1", "member-2"},
	}
	for i := range time.Duration(30) {
		o := workload.Op{Client: 1, Verb: workload.Put, Outcome: workload.OK, Return: i * sec / 10}
		if i > 20 && i < 25 {
			o.Outcome = workload.Unknown
		}
		r.tally.add(o)
	}
	for _, want := range []string{
		"PASSED: nothing lost", "scenario mixed, 3 members, faults for 1m0s, seed 7; took 1m2s", "all 26 4 0", "Faults: 3",
		"kill 2 2 2s 3s 500ms", "1, 500ms in total", "500ms at 2s, during kill", "12 keys", "34 later reads",
	} {
		require.Contains(t, strings.Join(strings.Fields(r.String()), " "), want)
	}
	require.Less(t, strings.Count(r.String(), "\n"), 60, "one page")
	for _, want := range []string{"<svg", "killed &lt;at&gt; once", "1 kill, 2s to 4s", "3 lost, 1m0s to 1m2s", "no reply for 500ms", "10s"} {
		require.Contains(t, r.page(), want)
	}
	require.NotContains(t, r.page(), "http", "the page is self-contained")

	r.Violation = &workload.Violation{Kind: "history", Text: "key k: <lost>"}
	require.Contains(t, r.String(), "FAILED: history: key k: <lost>")
	require.Contains(t, r.String(), "The same faults again: crashreplay replay dir")
	require.NotContains(t, r.String(), "Checked")
	require.Contains(t, r.page(), "key k: &lt;lost&gt;")
}
