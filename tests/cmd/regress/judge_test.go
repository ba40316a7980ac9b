package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// compared returns a case whose releases have taken 100 and 400 slots. This build equals the better one, until change runs.
func compared(change func(*comparison)) comparison {
	better := outcome{build: "0.5", digest: 7, costs: costs{100, 100_000, time.Second, time.Second}}
	dearer := outcome{build: "0.6", digest: 7, costs: costs{400, 100_000, time.Second, time.Second}}
	c := comparison{testCase: testCase{program{name: "queue"}, leader}, now: better, releases: []outcome{better, dearer}, live: true}
	change(&c)
	return c
}

func TestJudge(t *testing.T) {
	for _, test := range []struct {
		name, want string
		change     func(*comparison)
	}{
		{"the same", "ok", func(*comparison) {}},
		{"an error", "WORSE: failure", func(c *comparison) { c.now.failures = []string{"OOM"} }},
		{"an error of all builds", "WORSE: failure", func(c *comparison) {
			c.now.failures = []string{"OOM"}
			c.releases = []outcome{c.now}
		}},
		{"other replies", "WORSE: replies", func(c *comparison) { c.now.digest++ }},
		{"slots at the tolerance", "ok", func(c *comparison) { c.now.slots = 150 }},
		{"slots beyond the better release", "WORSE: slots", func(c *comparison) { c.now.slots = 151 }},
		{"slots within the floor", "ok", func(c *comparison) { c.releases[0].slots, c.now.slots = 1, 1+slotFloor }},
		{"slots beyond the floor", "WORSE: slots", func(c *comparison) { c.releases[0].slots, c.now.slots = 1, 2+slotFloor }},
		{"slots of concurrent clients", "ok", func(c *comparison) { c.now.slots, c.now.slack = 300, 200 }},
		{"slots of evictions", "ok", func(c *comparison) {
			c.setting = fullLeader
			c.releases[0].slots, c.now.slots = 1, evictionFloor
		}},
		{"bytes", "WORSE: log bytes", func(c *comparison) { c.now.logBytes = 150_001 }},
		{"CPU time", "WORSE: CPU time", func(c *comparison) { c.now.cpu = 1501 * time.Millisecond }},
		{"CPU time within the floor", "ok", func(c *comparison) { c.releases[0].cpu, c.now.cpu = time.Millisecond, cpuFloor }},
		{"a wait", "WORSE: elapsed time", func(c *comparison) { c.now.elapsed = 1501 * time.Millisecond }},
		{"a wait within the floor", "ok", func(c *comparison) { c.releases[0].elapsed, c.now.elapsed = time.Millisecond, elapsedFloor }},
		{"a peak at the limit", "ok", func(c *comparison) { c.now.peak = 512 * mib }},
		{"a peak above the program's limit", "WORSE: peak memory", func(c *comparison) { c.memory, c.now.peak = 128*mib, 129*mib }},
		{"recorded counts", "WORSE: slots", func(c *comparison) {
			c.live = false
			c.now.slots, c.now.cpu, c.now.elapsed, c.now.peak = 200, time.Hour, time.Hour, 1024*mib
		}},
		{"a failed release is no yardstick", "ok", func(c *comparison) {
			c.releases[0] = outcome{build: "0.5", failures: []string{"OOM"}}
			c.now.slots = 400
		}},
		{"no release has passed", "ok", func(c *comparison) { c.releases = []outcome{{failures: []string{"OOM"}}} }},
	} {
		require.Equal(t, test.want, verdict(judge(compared(test.change), nil)), test.name)
	}
}

func TestAnEntryExcusesOnlyItsFinding(t *testing.T) {
	refusal := entry{status: known, program: "queue", on: leader, aspects: []aspect{failure}, text: "^SET .* OOM"}
	cost := entry{status: known, program: "queue", on: leader, aspects: []aspect{slots}}
	safety := entry{status: accepted, program: "queue", on: leader, aspects: []aspect{slots}, factor: 2}
	memory := entry{status: known, program: "queue", on: leader, aspects: []aspect{peak}, factor: 1.1}
	slow := entry{status: known, program: "queue", on: leader, aspects: []aspect{cpu}}
	for _, test := range []struct {
		name, want string
		entry      entry
		change     func(*comparison)
	}{
		{"its failure", "known: failure", refusal, func(c *comparison) { c.now.failures = []string{"SET got OOM"} }},
		{"a second failure", "known: failure, WORSE: failure", refusal, func(c *comparison) { c.now.failures = []string{"SET got OOM", "GET got nil"} }},
		{"another setting", "WORSE: failure", refusal, func(c *comparison) { c.setting, c.now.failures = proxy, []string{"SET got OOM"} }},
		{"another program", "WORSE: slots", cost, func(c *comparison) { c.name, c.now.slots = "lock", 400 }},
		{"a fixed failure", "gone: failure", refusal, func(*comparison) {}},
		{"its cost", "known: slots", cost, func(c *comparison) { c.now.slots = 400 }},
		{"a much larger cost", "WORSE: slots", cost, func(c *comparison) { c.now.slots = 601 }},
		{"another cost", "known: slots, WORSE: log bytes", cost, func(c *comparison) { c.now.slots, c.now.logBytes = 400, 200_000 }},
		{"a failure in place of the cost", "WORSE: failure", cost, func(c *comparison) { c.now.failures = []string{"OOM"} }},
		{"a fixed cost", "gone: slots", cost, func(*comparison) {}},
		{"an accepted cost", "accepted: slots", safety, func(c *comparison) { c.now.slots = 1200 }},
		{"more than is accepted", "WORSE: slots", safety, func(c *comparison) { c.now.slots = 1201 }},
		{"its peak", "known: peak memory", memory, func(c *comparison) { c.now.peak = 550 * mib }},
		{"a higher peak", "WORSE: peak memory", memory, func(c *comparison) { c.now.peak = 600 * mib }},
		{"a cost that is not judged", "ok", slow, func(c *comparison) { c.live = false }},
	} {
		require.Equal(t, test.want, verdict(judge(compared(test.change), []entry{test.entry})), test.name)
	}
}

func TestASurpriseMustReturn(t *testing.T) {
	more, slower := finding{aspect: slots, status: worse}, finding{aspect: cpu, status: worse}
	fixed, old := finding{aspect: slots, status: gone}, finding{aspect: slots, status: known}
	for want, attempts := range map[string][][]finding{
		"WORSE: slots":       {{more}, {more}, {more}},
		"unconfirmed: slots": {{more}, {more}, nil},
		"unconfirmed: slots, unconfirmed: CPU time": {{more}, {slower}},
		"WORSE: slots, unconfirmed: CPU time":       {{more, slower}, {more}, {more, slower}},
		"gone: slots":                               {{fixed}, {fixed}, {fixed}},
		"known: slots":                              {{fixed}, {old}},
	} {
		findings := attempts[0]
		for _, later := range attempts[1:] {
			findings = confirm(findings, later)
		}
		require.Equal(t, want, verdict(findings))
	}
}
