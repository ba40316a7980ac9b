package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"time"
)

// A cost is worse if it exceeds its yardstick by the tolerance, and by its floor.
const (
	tolerance = 1.5

	slotFloor = 10
	// evictionFloor is added in a full cache. Its data limit follows the measured heap, so the collector's timing causes evictions.
	evictionFloor = 20
	// bytesInASlot converts the floor of the slots to that of the bytes. It covers the records around a batch, and a few evicted keys.
	bytesInASlot = 256
	cpuFloor     = 150 * time.Millisecond
	// elapsedFloor covers a slow fsync or a snapshot. A wait of 3 ms for each of a hundred calls exceeds it.
	elapsedFloor = 250 * time.Millisecond
)

// comparison has the outcomes of a case on all builds.
type comparison struct {
	testCase
	now      outcome
	releases []outcome // the oldest first
	live     bool      // the releases have just run on this machine, so times and memory count too
}

// aspect is what a finding is about.
type aspect string

const (
	failure  aspect = "failure" // an error or a wrong reply
	replies  aspect = "replies" // they differ from those of a release
	slots    aspect = "slots"
	logBytes aspect = "log bytes"
	cpu      aspect = "CPU time"
	elapsed  aspect = "elapsed time"
	peak     aspect = "peak memory"
)

// status says what follows from a finding. Only worse fails the run.
type status string

const (
	worse       status = "WORSE"
	known       status = "known"
	accepted    status = "accepted"
	gone        status = "gone"        // it is listed, but has not occurred
	unconfirmed status = "unconfirmed" // it has not occurred in every attempt
)

// finding is one thing to say about a case.
type finding struct {
	aspect aspect
	status status
	text   string
	reason string // from the list
}

// surprises reports whether a finding asks somebody to act.
func (f finding) surprises() bool { return f.status == worse || f.status == gone }

// entry lists a finding that does not fail the run. It excuses nothing else of its program.
type entry struct {
	status  status // known or accepted
	program string
	on      setting
	aspects []aspect // the first one decides whether the entry still occurs; the others follow from it
	// text is a regexp for the texts of failures, and for those of different replies, which have the digest.
	text string
	// factor bounds a cost, which is then judged against so many times that of the dearer release. The default is 1.
	// For the peak, it is the bound in multiples of the limit.
	factor float64
	reason string
}

// suspicion is a finding before the list has been consulted.
type suspicion struct {
	aspect aspect
	text   string
	within func(entry) bool // reports whether the bounds of an entry hold
}

// judge returns the findings of a case.
func judge(c comparison, list []entry) (findings []finding) {
	var entries []entry
	for _, e := range list {
		if e.program == c.name && c.setting.in(e.on) {
			entries = append(entries, e)
		}
	}
	suspicions, judged := c.suspect()
	for _, s := range suspicions {
		f := finding{aspect: s.aspect, status: worse, text: s.text}
		for _, e := range entries {
			if slices.Contains(e.aspects, s.aspect) && s.within(e) {
				f.status, f.reason = e.status, e.reason
			}
		}
		findings = append(findings, f)
	}
	for _, e := range entries {
		cause := e.aspects[0]
		occurs := slices.ContainsFunc(suspicions, func(s suspicion) bool { return s.aspect == cause && (cause != failure || s.within(e)) })
		if slices.Contains(judged, cause) && !occurs {
			findings = append(findings, finding{cause, gone, "it no longer occurs: remove it from listed.go", e.reason})
		}
	}
	return findings
}

// suspect returns what is worse in this build, and the aspects that it was able to judge.
func (c comparison) suspect() (found []suspicion, judged []aspect) {
	judged = append(judged, failure)
	for _, text := range c.now.failures {
		found = append(found, textual(failure, text))
	}
	if c.live {
		judged = append(judged, peak)
		found = append(found, c.suspectPeak()...)
	}
	// A program ends at a failure, so its costs and replies then say nothing.
	passed := slices.DeleteFunc(slices.Clone(c.releases), outcome.failed)
	if c.now.failed() || len(passed) == 0 {
		return found, judged
	}
	judged = append(judged, replies)
	for _, release := range passed {
		if release.digest != c.now.digest {
			const text = "their digest is %08x, and was %08x in %s; a reply that varies needs gets, and a changed program needs make regress-record"
			found = append(found, textual(replies, fmt.Sprintf(text, c.now.digest, release.digest, release.build)))
		}
	}
	for _, s := range c.scales() {
		judged = append(judged, s.aspect)
		found = append(found, s.suspect(c.now, passed)...)
	}
	return found, judged
}

func textual(a aspect, text string) suspicion {
	return suspicion{a, text, func(e entry) bool { return e.text != "" && regexp.MustCompile(e.text).MatchString(text) }}
}

func (c comparison) suspectPeak() []suspicion {
	limit := c.memoryLimit()
	if c.now.peak <= limit {
		return nil
	}
	text := fmt.Sprintf("%d MiB of RssAnon, with a limit of %d MiB", c.now.peak/mib, limit/mib)
	return []suspicion{{peak, text, func(e entry) bool { return float64(c.now.peak) <= e.factor*float64(limit) }}}
}

// scale is one kind of cost.
type scale struct {
	aspect aspect
	unit   string
	of     func(outcome) int64
	floor  int64
}

func (c comparison) scales() []scale {
	floor := slotFloor + c.now.slack
	if c.setting.in(anyFull) {
		floor += evictionFloor
	}
	scales := []scale{
		{slots, "", func(o outcome) int64 { return o.slots }, floor},
		{logBytes, "", func(o outcome) int64 { return o.logBytes }, floor * bytesInASlot},
	}
	if c.live {
		scales = append(scales,
			scale{cpu, " ms", func(o outcome) int64 { return o.cpu.Milliseconds() }, cpuFloor.Milliseconds()},
			scale{elapsed, " ms", func(o outcome) int64 { return o.elapsed.Milliseconds() }, elapsedFloor.Milliseconds()})
	}
	return scales
}

func (s scale) exceeds(cost int64, yardstick float64) bool {
	return float64(cost) > max(tolerance*yardstick, yardstick+float64(s.floor))
}

func (s scale) suspect(now outcome, releases []outcome) []suspicion {
	byCost := func(a, b outcome) int { return cmp.Compare(s.of(a), s.of(b)) }
	better, dearer := slices.MinFunc(releases, byCost), slices.MaxFunc(releases, byCost)
	if !s.exceeds(s.of(now), float64(s.of(better))) {
		return nil
	}
	text := fmt.Sprintf("%d%s, against %d%s in %s", s.of(now), s.unit, s.of(better), s.unit, better.build)
	within := func(e entry) bool { return !s.exceeds(s.of(now), cmp.Or(e.factor, 1)*float64(s.of(dearer))) }
	return []suspicion{{s.aspect, text, within}}
}

// confirm returns the findings of a case after a further attempt. A surprise stands only if each attempt has had it.
func confirm(earlier, later []finding) (findings []finding) {
	repeats := func(f finding, others []finding) bool {
		return slices.ContainsFunc(others, func(o finding) bool { return o.aspect == f.aspect && o.status == f.status })
	}
	for _, f := range later {
		if !f.surprises() || repeats(f, earlier) {
			findings = append(findings, f)
		}
	}
	for _, f := range slices.Concat(earlier, later) {
		passing := f.status == worse && !repeats(f, findings)
		if passing || f.status == unconfirmed {
			f.status = unconfirmed
			findings = append(findings, f)
		}
	}
	return findings
}
