package kv_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/release"
	"diskv/kv"
)

const (
	queuedJobs = 300
	allowance  = 8 << 20
)

// padding makes a few hundred commands as large as the allowance.
var padding = strings.Repeat("x", 20_000)

// circleScripts has the scripts that a line can name.
var circleScripts = map[string]string{
	"rotate": "return redis.call('lpush', KEYS[1], redis.call('rpop', KEYS[1]))",
	"count":  "redis.call('rpoplpush', KEYS[1], KEYS[1]) return redis.call('incr', 'turns')",
	"extend": "return redis.call('pexpire', KEYS[1], ARGV[1])",
	"send":   "redis.call('publish', 'news', ARGV[1]) if redis.call('exists', 'due') == 1 then redis.call('del', 'due') end",
	"move":   "return redis.call('rpoplpush', KEYS[1], KEYS[2])",
	"lock":   "redis.call('rpoplpush', KEYS[1], KEYS[2]) return redis.call('set', 'lock', 1, 'ex', 30)",
	"retry":  "redis.call('del', 'lock') return redis.call('lpush', KEYS[1], redis.call('rpop', KEYS[2]))",
}

// lowMember is a store with queues, which gets the writes that its member lets pass on a low disk.
type lowMember struct {
	*scripted
	logged int // bytes
}

func newLowMember(t *testing.T) *lowMember {
	t.Helper()
	m := &lowMember{scripted: newScripted(t, release.Current)}
	m.mustRun("XGROUP CREATE events_ g 0 MKSTREAM; RPUSH ring_ a b c; SADD left_ a b; SET name_ v EX 100000; SET turns 10000", 0)
	m.mustRun("RPUSH ring^ a b c; SET name^ v EX 100000; SET step1_ v", 0)
	for i := range queuedJobs {
		m.mustRun("RPUSH jobs_ #; XADD events_ #-1 f v; SET key#_ v", i)
	}
	m.mustRun("XREADGROUP GROUP g stuck COUNT 1 STREAMS events_ >", 0)
	m.stamps.LowDisk = true
	m.Store.EndLowDisk()
	m.logged = 0
	return m
}

// space returns what is left of a disk with the size of the allowance. Its last MiB never ends, so that tests can drain long queues.
func (m *lowMember) space() kv.LogSpace {
	return kv.LogSpace{ForWrites: int64(max(allowance-m.logged, 1<<20))}
}

// wordsOf expands a command for some round. # is its number, + the next one, ~ a number that falls, and _ the padding.
// ^ is a shorter padding, because other rules bound the large arguments of scripts. The parts of a transaction are divided by &.
func wordsOf(line string, round int) []string {
	expand := strings.NewReplacer("#", strconv.Itoa(round+1), "+", strconv.Itoa(round+2), "~", strconv.Itoa(90_000-round), "_", padding, "^", padding[:1800])
	var parts [][]string
	for part := range strings.SplitSeq(line, "&") {
		words := strings.Fields(expand.Replace(part))
		if words[0] == "EVAL" {
			words[1] = circleScripts[words[1]]
		}
		parts = append(parts, words)
	}
	if len(parts) > 1 {
		return transactionOf(parts...)
	}
	return parts[0]
}

// run sends some commands, and returns the first refusal.
func (m *lowMember) run(lines string, round int) (refusal string) {
	for line := range strings.SplitSeq(lines, ";") {
		m.Sleep(time.Millisecond)
		words := wordsOf(line, round)
		encoded := m.encode(words...)
		if refusal := m.Store.RefuseCircling(encoded, m.Now, m.space()); refusal != "" {
			return refusal
		}
		if refusal := m.Store.RefuseOnLowDisk(encoded, m.Now, kv.LogSpace{ForWrites: 20 << 20, ForDeletions: 21 << 20}); refusal != "" {
			return refusal
		}
		reply := m.log(words...)
		require.NotEqual(m.T, byte('-'), reply[0], reply)
		m.logged += len(encoded)
	}
	return ""
}

func (m *lowMember) mustRun(lines string, round int) {
	require.Empty(m.T, m.run(lines, round), "%s in round %d", lines, round)
}

// circle repeats some commands until they are refused.
func (m *lowMember) circle(lines string) {
	for round := 0; m.logged < 3*allowance; round++ {
		if refusal := m.run(lines, round); refusal != "" {
			require.Contains(m.T, refusal, "writes that free nothing", lines)
			return
		}
	}
	require.Fail(m.T, "no refusal", lines)
}

func TestWritesThatCircleAreRefused(t *testing.T) {
	for _, lines := range []string{
		"XREADGROUP GROUP g stuck STREAMS events_ 0",
		"XREADGROUP GROUP g new# STREAMS events_ 0",
		"XCLAIM events_ g stuck 0 1-1 JUSTID",
		"XCLAIM events_ g a 0 1-1; XCLAIM events_ g longer 0 1-1",
		"XAUTOCLAIM events_ g other 0 0",
		"XACK events_ g 1-1; XCLAIM events_ g stuck 0 1-1 FORCE",
		"XGROUP SETID events_ g 0; XREADGROUP GROUP g c COUNT 1 STREAMS events_ >; XACK events_ g 1-1",
		"RPOPLPUSH ring_ ring_",
		"BRPOPLPUSH ring_ ring_ 1",
		"LMOVE jobs_ active LEFT LEFT; LMOVE active jobs_ LEFT LEFT",
		"LMOVE jobs_ active# LEFT LEFT; LMOVE active# jobs_ LEFT RIGHT",
		"LMOVE jobs_ first LEFT LEFT; LMOVE first second LEFT LEFT; LMOVE second jobs_ LEFT RIGHT",
		"SMOVE left_ right a; SMOVE right left_ a",
		"RENAME ring_ other; RENAME other ring_",
		"RENAME step#_ step+_",
		"PEXPIRE name_ ~000",
		"RPOPLPUSH jobs_ active & RPOPLPUSH active jobs_",
		"EVAL rotate 1 ring^",
		"EVAL rotate 1 ring^ token#",
		"EVAL count 1 ring^",
		"EVAL extend 1 name^ 10000#000",
	} {
		t.Run(lines, func(t *testing.T) {
			m := newLowMember(t)
			m.circle(lines)
			require.Greater(t, m.logged, allowance/3)
		})
	}
}

// drainers has the commands of a worker for one job.
var drainers = []string{
	"LMOVE jobs_ active_ LEFT LEFT; LREM active_ 1 #",
	"LMOVE jobs_ active_ LEFT LEFT; LMOVE active_ done_ LEFT LEFT",
	"LMOVE jobs_ active_ LEFT LEFT; LMOVE active_ done_ LEFT LEFT; LTRIM done_ 0 9",
	"XREADGROUP GROUP g w COUNT 1 STREAMS events_ >; XACK events_ g +-1",
	"XREADGROUP GROUP g w COUNT 1 NOACK STREAMS events_ >",
	"XREADGROUP GROUP g w COUNT 9 STREAMS events_ >; XREADGROUP GROUP g w COUNT 1 STREAMS events_ 0; XACK events_ g +-1",
	"XREADGROUP GROUP g dead COUNT 9 STREAMS events_ >; XAUTOCLAIM events_ g w 0 +-1 COUNT 1; XACK events_ g +-1; XDEL events_ +-1",
	"XREADGROUP GROUP g dead COUNT 9 STREAMS events_ >; XCLAIM events_ g w 0 +-1; XCLAIM events_ g w 0 +-1 JUSTID; XACKDEL events_ g IDS 1 +-1",
	"EXPIRE key#_ 100",
}

func TestWorkersThatDrainAreNeverRefused(t *testing.T) {
	for _, lines := range drainers {
		t.Run(lines, func(t *testing.T) {
			m := newLowMember(t)
			for _, circle := range []string{"RPOPLPUSH ring_ ring_", "LMOVE ring_ ring_ LEFT RIGHT", "LMOVE ring_ ring_ RIGHT LEFT"} {
				m.circle(circle)
			}
			for round := range queuedJobs - 1 {
				m.mustRun(lines, round)
			}
			m.run("RPOPLPUSH ring_ ring_", 0) // may be a probe
			require.NotEmpty(t, m.run("RPOPLPUSH ring_ ring_", 0), "progress on other keys gives nothing back")
			m.Store.EndLowDisk()
			m.mustRun("RPOPLPUSH ring_ ring_", 0)
		})
	}
}

func TestWorkersDrainAQueueThatHasFilledOnALowDisk(t *testing.T) {
	const (
		fail   = "LMOVE jobs_ active_ LEFT LEFT; LMOVE active_ dead_ LEFT RIGHT"
		replay = "LMOVE dead_ jobs_ LEFT RIGHT"
		finish = "LMOVE jobs_ active_ LEFT LEFT; LMOVE active_ done_ LEFT RIGHT"
	)
	for name, passes := range map[string][]string{
		"a replayed dead queue":      {fail, replay, finish},
		"one that is replayed twice": {fail, replay, fail, replay, finish},
		"a trickle of replayed jobs": {fail, replay + ";" + finish},
		"a staged backlog":           {"LMOVE jobs_ staged_ LEFT LEFT", "LMOVE staged_ active_ LEFT LEFT; LMOVE active_ done_ LEFT LEFT"},
		"a returned processing list": {"LMOVE jobs_ taken_ LEFT LEFT", "LMOVE taken_ jobs_ LEFT LEFT", finish},
		"a retry of each job":        {fail, replay, "LMOVE jobs_ active_ LEFT LEFT; LMOVE active_ jobs_ LEFT LEFT;" + finish},
		"three stages": {
			"LMOVE jobs_ active_ LEFT LEFT; LMOVE active_ second_ LEFT LEFT",
			"LMOVE second_ active_ LEFT LEFT; LMOVE active_ third_ LEFT LEFT",
			"LMOVE third_ active#_ LEFT LEFT; LMOVE active#_ done_ LEFT LEFT",
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newLowMember(t)
			m.circle("RPOPLPUSH ring_ ring_") // leaves little for other debts
			for _, lines := range passes {
				for round := range queuedJobs {
					m.mustRun(lines, round)
				}
			}
			require.Equal(t, ":"+strconv.Itoa(queuedJobs)+"\r\n", m.log(wordsOf("LLEN done_", 0)...))
		})
	}
}

func TestAStageMayBeFasterThanTheNextOne(t *testing.T) {
	m := newLowMember(t)
	m.circle("RPOPLPUSH ring_ ring_")
	for round := range queuedJobs {
		m.mustRun("LMOVE jobs_ staged_ LEFT LEFT", round)
	}
	for round := range queuedJobs {
		m.mustRun("LMOVE staged_ first_ LEFT LEFT; LMOVE first_ second_ LEFT LEFT", round)
		if round%10 == 9 {
			m.mustRun("LMOVE second_ active_ LEFT LEFT; LPOP active_", round)
		}
	}
}

func TestAWholeListThatCirclesIsRefused(t *testing.T) {
	for _, lines := range []string{
		strings.Repeat("LMOVE ring_ other LEFT LEFT;", 3) + strings.Repeat("LMOVE other ring_ LEFT LEFT;", 2) + "LMOVE other ring_ LEFT LEFT",
		strings.Repeat("LMOVE ring_ seen LEFT LEFT;", 3) + "RENAME seen ring_",
		strings.Repeat("LMOVE pass#_ pass+_ LEFT LEFT;", 2) + "LMOVE pass#_ pass+_ LEFT LEFT",
	} {
		m := newLowMember(t)
		m.stamps.LowDisk = false
		m.log(wordsOf("RPUSH pass#_ a b c", 0)...)
		m.stamps.LowDisk = true
		m.circle(lines)
	}
}

func TestWorkersDrainBesideAClientThatCircles(t *testing.T) {
	for circle, worker := range map[string]string{
		"RPOPLPUSH jobs_ jobs_": "RPOPLPUSH jobs_ active_; LPOP active_",
		"LMOVE jobs_ active_ LEFT LEFT; LMOVE active_ jobs_ LEFT LEFT": "LMOVE jobs_ active_ LEFT LEFT; LPOP active_",
		"XREADGROUP GROUP g stuck STREAMS events_ 0":                   drainers[5],
		"XCLAIM events_ g stuck 0 1-1 JUSTID":                          drainers[7],
	} {
		t.Run(circle, func(t *testing.T) {
			m := newLowMember(t)
			m.circle(circle)
			turns := 0
			for round := range queuedJobs / 4 {
				m.mustRun(worker, round)
				for i := 0; i < 20 && m.run(circle, 0) == ""; i++ {
					turns++
				}
			}
			require.Less(t, turns, 10*queuedJobs/4, "it gets only the credit of workers that claim their jobs")
		})
	}
}

func TestAWorkerThatHasRetriedThroughAnOutageDrains(t *testing.T) {
	for fetch, finish := range map[string]string{
		"XREADGROUP GROUP g stuck COUNT 1 STREAMS events_ 0": "XACK events_ g #-1",
		"XAUTOCLAIM events_ g stuck 0 0 COUNT 1":             "XACK events_ g #-1",
		"RPOPLPUSH jobs_ jobs_":                              "LREM jobs_ 1 #",
	} {
		t.Run(fetch, func(t *testing.T) {
			m := newLowMember(t)
			m.mustRun("XREADGROUP GROUP g stuck STREAMS events_ >", 0)
			m.circle(fetch)
			m.Sleep(time.Second)
			for round := range queuedJobs {
				m.mustRun(fetch+";"+finish, round)
			}
		})
	}
}

func TestClaimsWithinAMillisecondAreWaste(t *testing.T) {
	m := newLowMember(t)
	claim := wordsOf("XCLAIM events_ g stuck 0 1-1 JUSTID", 0)
	for calls := 0; m.Store.RefuseCircling(m.encode(claim...), m.Now, m.space()) == ""; calls++ {
		m.logged += len(padding)
		require.Less(t, calls*len(padding), allowance)
		m.log(claim...)
	}
}

func TestProgressEndsTheRefusalOfAConsumer(t *testing.T) {
	m := newLowMember(t)
	const reread = "XREADGROUP GROUP g stuck COUNT 1 STREAMS events_ 0"
	m.circle(reread)
	m.mustRun("XREADGROUP GROUP g stuck STREAMS events_ >", 0)
	require.NotEmpty(t, m.run(reread, 0))
	for round := range queuedJobs {
		m.mustRun("XACK events_ g #-1; "+reread, round)
	}
}

func TestRetriesOfJobsWithALockAreNoWaste(t *testing.T) {
	m := newLowMember(t)
	for round := range 3000 {
		m.mustRun("EVAL lock 2 ring^ active; EVAL retry 2 ring^ active", round)
	}
}

func TestTheGrowthOfAGroupWithSpaceIsNoWaste(t *testing.T) {
	m := newLowMember(t)
	m.mustRun("LPOP jobs_", 0)
	m.stamps.LowDisk = false
	for range queuedJobs {
		m.log(wordsOf("EVAL move 2 ring_ ring_", 0)...)
	}
	m.stamps.LowDisk = true
	m.mustRun("EVAL move 2 ring_ ring_", 0)
}

func TestAScriptThatOnlyPublishesLivesOnTheProgressOfWorkers(t *testing.T) {
	const send = "EVAL send 0 #^"
	newLowMember(t).circle(send + "&GET turns")
	m := newLowMember(t)
	m.circle(send)
	require.InDelta(t, allowance/2, m.logged, allowance/10)
	m.stamps.LowDisk = false
	m.log("SET", "due", "1")
	m.stamps.LowDisk = true
	require.Empty(t, m.run(send, 0), "it has something to delete")

	m = newLowMember(t)
	for job := range queuedJobs {
		require.Empty(t, m.run("LPOP jobs_"+strings.Repeat(";"+send, 20), job))
	}
}

func TestAWorkerRenewsItsLockWithAScriptWhileItDrains(t *testing.T) {
	m := newLowMember(t)
	for job := range queuedJobs {
		m.mustRun("LPOP jobs_"+strings.Repeat(";EVAL extend 1 name^ 100000000", 20), job)
	}
	require.Greater(t, m.logged, 2*allowance)
}
