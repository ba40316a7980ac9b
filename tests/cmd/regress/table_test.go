package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReportNamesTheWorseProgram(t *testing.T) {
	dear := compared(func(c *comparison) { c.live, c.now.build, c.now.slots = false, presentName, 400 })
	failing := compared(func(c *comparison) {
		c.name, c.setting, c.live = "lock", proxy, false
		c.releases = c.releases[1:]
		c.now = outcome{build: presentName, failures: []string{"SET got OOM"}, peak: 20 * mib}
	})
	list := []entry{{status: known, program: "lock", on: proxy, aspects: []aspect{failure}, text: "OOM", reason: "The bound is too low."}}
	rows := []row{{dear, judge(dear, list)}, {failing, judge(failing, list)}}
	var out strings.Builder
	printTable(&out, rows)
	printFindings(&out, rows)
	require.Equal(t, `
                       |                slots |              log, kB | CPU, ms | elapsed, ms | peak, MiB |
program  setting       |    0.5    0.6    now |    0.5    0.6    now |     now |         now |       now | verdict
queue    leader        |    100    400    400 |    100    100    100 |    1000 |        1000 |         0 | WORSE: slots
lock     proxy         |      -    400  fails |      -    100  fails |   fails |       fails |        20 | known: failure

Known regressions:
  The bound is too low.
    lock at proxy, failure: SET got OOM

New regressions:
    queue at leader, slots: 400, against 100 in 0.5

programs: 2, cases: 2, WORSE: queue
`, "\n"+out.String())
}
