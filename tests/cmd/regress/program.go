package main

import (
	"cmp"
	"slices"
	"strings"
)

const mib = 1 << 20

// program is the work of one application or library.
type program struct {
	name     string
	on       setting // each of these gives a case
	memory   int64   // --max-memory of the members; the default is 512 MiB
	archived bool    // the members keep a continuous backup in [stage.archive]
	run      func(*app)
}

func (p program) memoryLimit() int64 { return cmp.Or(p.memory, 512*mib) }

// programs has all topics.
var programs = slices.Concat(
	queuePrograms, streamPrograms, sessionPrograms, lockPrograms, limiterPrograms, cachePrograms, rankingPrograms,
	importPrograms, pipelinePrograms, messagePrograms, scriptPrograms, largePrograms, poolPrograms,
	lowDiskPrograms, clientLimitPrograms, coldPrograms, toolPrograms,
)

// setting says where a program connects, and whether the members are a full cache. It is one bit, or a set of them.
type setting uint8

// A node is a group of one member. It suits heavy programs, because it takes a third of the CPU time.
const (
	node setting = 1 << iota
	leader
	follower
	proxy
	fullNode
	fullLeader
	fullFollower
	fullProxy

	anyNode     = node | fullNode
	anyFollower = follower | fullFollower
	anyProxy    = proxy | fullProxy
	anyFull     = fullNode | fullLeader | fullFollower | fullProxy
)

// settingNames has the names of the bits, from the lowest.
var settingNames = []string{"node", "leader", "follower", "proxy", "node/full", "leader/full", "follower/full", "proxy/full"}

func (s setting) in(set setting) bool { return s&set != 0 }

func (s setting) String() string {
	var names []string
	for bit, name := range settingNames {
		if s.in(1 << bit) {
			names = append(names, name)
		}
	}
	return strings.Join(names, " ")
}

// testCase is a program in one of its settings.
type testCase struct {
	program
	setting setting
}

func (c testCase) String() string { return c.name + " at " + c.setting.String() }

// runsOn reports whether a release has what the case needs.
func (c testCase) runsOn(release string) bool {
	return !c.setting.in(anyProxy) || compareReleases(release, firstWithProxy) >= 0
}

func allCases() (cases []testCase) {
	for _, p := range programs {
		for bit := range settingNames {
			if s := setting(1 << bit); s.in(p.on) {
				cases = append(cases, testCase{p, s})
			}
		}
	}
	return cases
}
