package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/internal/release"
	"diskv/internal/state/groupopt"
	"diskv/internal/sys/input"
)

// joinPatience is the time in which a new process finds its leader.
const joinPatience = 10 * time.Second

// explain adds a finding about the state of a member, which its row shows already.
func (j *judge) explain(m *Member, kind Kind, does, next string) *Finding {
	f := j.find(kind, m.Name+" "+does, next)
	f.Detail = m.Why
	return f
}

// votes explains the missing voters of a group that serves.
func (j *judge) votes() {
	missing := j.weigh(memberMissing)
	for _, m := range j.those((*Member).counts) {
		copies := cmp.Or(m.Progress, "does not vote until it has copied the data")
		switch {
		case m.active(), m.State == Crowded:
		case m.Facts != nil && m.Facts.Values.Reloading && !m.obstructed():
			j.explain(m, missing, "waits for a damaged value, or for a copy of the data", "Wait: it recovers by itself. "+stopNobody)
		case m.State == Behind, m.obstructed(), m.Facts.LacksValue(): // it has its own finding
		case m.State == Lost && j.leaderFacts() != nil && j.leaderFacts().Progress.CopyProblems[m.ID] != "": // likewise
		case m.State == Down:
			j.down(m, missing)
		case m.State == Hidden:
			j.hidden(m)
		case m.State == New:
			j.explain(m, missing, "has a new machine, which "+copies, "Wait. "+stopNobody)
		case m.State == Lost:
			j.explain(m, missing, "lost its disk, and "+copies, "Wait: it recovers by itself. "+stopNobody)
		case m.Facts != nil && m.Facts.Files.Damaged: // it has its own finding
		case m.Facts != nil && release.Lacks(m.Facts.Level, release.Floor) && j.leadsBelowFloor(): // that is the finding
		default:
			j.explain(m, missing, "runs, but is not ready", j.checkNetwork(m))
		}
	}
}

func (j *judge) checkNetwork(m *Member) string {
	return "Check the network between " + m.Address + " and " + j.Leader.Address + ", and read the log of the member."
}

func (j *judge) hidden(m *Member) {
	j.explain(m, memberUnknown, "is connected to its group, but not reachable from here", "Run diskvctl where the members run, or add a tunnel to --addr.")
}

// down explains a member that does not answer, in a group that serves.
func (j *judge) down(m *Member, kind Kind) {
	const startEmpty = "Start it with diskvd --join and an empty directory. If it runs, check the network."
	join := "diskvd --join " + input.ShellWord(j.Leader.Address) + " --listen " + input.ShellWord(m.Address) + " --dir DIR --cluster-secret-file FILE"
	switch {
	case m.untrusted():
		j.wrongCertificates(kind, []*Member{m})
	case m.inPod() && !m.Drained:
		j.podDown(m, kind)
	case m.Joining:
		f := j.explain(m, kind, "cannot join, because nothing answers at "+m.Address, startEmpty+" To give the change up:")
		f.Command = j.ctl("member remove %d", m.ID)
		f.Steps = []string{"# or start it", join}
	case m.New:
		j.explain(m, kind, "waits for its new machine at "+m.Address, startEmpty).Steps = []string{join}
	case m.Drained:
		f := j.explain(m, kind, "is drained, and down", "After the maintenance, start diskvd at "+m.Address+", and end the drain:")
		f.Command = j.ctl("member undrain %d", m.ID)
	default:
		is, _ := absence(m)
		f := j.explain(m, kind, is, "Start diskvd at "+m.Address+". If it ends again, its log has the reason. If it runs, check the network.\n"+
			"If the machine is gone for good, give its place to a new one:")
		f.Command = j.ctl("member replace %d NEW_ADDRESS", m.ID)
	}
}

// absence returns the words for one or several members without an answer.
func absence(members ...*Member) (does, do string) {
	if slices.ContainsFunc(members, func(m *Member) bool { return m.Silent }) {
		return "does not answer in time", "do not answer in time"
	}
	return "is down", "are down"
}

// changes explains the members that do not count, and the drained ones, in a group that serves.
func (j *judge) changes() {
	for _, m := range j.Members {
		leaderless := m.Facts != nil && !m.Facts.HasLeader && m.Facts.Uptime > joinPatience
		switch {
		case m.Joining && m.State == Down:
			j.down(m, joinFails)
		case m.Joining && m.State == Hidden:
			j.hidden(m)
		case m.Joining && (m.State == CutOff || leaderless && m.Progress == ""):
			j.explain(m, joinFails, "cannot join, because it has no contact with the leader", j.checkNetwork(m))
		case m.Joining:
			j.find(membersChange, m.Name+" joins, and "+cmp.Or(m.Progress, "does not count yet"), "")
		case m.Leaving:
			j.find(membersChange, m.Name+" leaves, and must keep running until it has left", "")
		case m.Drained && m.active():
			f := j.find(memberDrained, m.Name+" is drained: it fails /readyz, and leads only if no other member can", "Do its maintenance, and then end the drain:")
			f.Command = j.ctl("member undrain %d", m.ID)
		}
	}
}

// losses reminds of a disk that was lost within the last day.
func (j *judge) losses() {
	for _, m := range j.Members {
		if m.LostAt.IsZero() {
			continue
		}
		text := m.Name + " lost its disk on " + date(m.LostAt)
		if m.active() {
			text += ", and has recovered"
		}
		j.find(diskLost, text, "Find the cause in its log, and check the disk or the volume at "+m.Address+
			". A member also gives up its files if its disk is too small for a copy of the data beside them. This warning ends after a day.")
	}
}

// outage explains a group that does not serve.
func (j *judge) outage() {
	hidden, down, lost, forming := j.inState(Hidden), j.inState(Down), j.inState(Lost), j.inState(Forming)
	voters := len(j.those((*Member).counts))
	restored := slices.IndexFunc(forming, func(m *Member) bool { return strings.Contains(m.Why, "restore") })
	led := len(j.inState(Leader)) > 0
	switch {
	case len(j.untrustedVoters()) > 0:
		j.wrongCertificates(groupDown, j.untrustedVoters())
	case len(hidden) > 0:
		j.hidden(hidden[0])
	case len(forming) > 0 && len(forming) == voters && restored < 0:
		f := j.find(groupDown, j.Name+" has not formed, and all its members are empty", "If it had data, mount the disks and restart the members. Form it only if it is new:")
		f.Command = "diskvctl init " + input.ShellWord(forming[0].Address)
		if forming[0].inPod() {
			f.Next = podsUnformed(forming[0]) + f.Next
		}
	case j.damageBlocksCopies():
		j.blockedByDamage()
	case len(down) > 0: // they may have the newest data, so they come before the last resort
		does, do := absence(down...)
		text := j.subject(down, does, do)
		if len(lost) > 0 {
			text += ", and " + j.subject(lost, "lost its disk", "lost their disks")
		}
		next := "Start diskvd at " + List(down, func(m *Member) string { return m.Address }) +
			". If it runs there, check the network.\nIf a majority is gone for good, see " + lostMajorityPage + "."
		if down[0].inPod() {
			next = podsDown(down)
		}
		j.find(groupDown, text, next).Detail = down[0].Why
	case len(lost) > 0 && voters-len(lost) <= voters/2:
		j.lostMajority(lost)
	case len(forming) > 0:
		m := forming[max(restored, 0)]
		j.find(groupDown, m.Name+" waits: "+m.Why, "If this lasts, check --dir and --peers of the members, and read their logs.")
	case len(j.having((*Facts).salvages)) > 0:
		j.stoppedByLostValue()
	case len(j.inState(Hung)) > 0, len(j.inState(Crowded)) > 0: // their findings have the cause
	case j.Leader != nil && slices.ContainsFunc(j.Members, (*Member).awaitsValue):
		j.stalledByValues()
	case led:
		j.find(groupDown, j.Name+" has a leader, but too few members keep up with it for a majority",
			"If this lasts, check the network between the members, their disks, and their logs.")
	default:
		j.find(groupDown, j.Name+" has no leader with a majority",
			"An election takes a few seconds at most. If this lasts, check the network between the members, and their disks.")
	}
}

const lostMajorityPage = "docs/troubleshooting.md#a-lost-majority"

// lostMajority names the way to a new group. All voters run.
func (j *judge) lostMajority(lost []*Member) {
	f := j.find(groupDown, j.subject(lost, "lost its disk", "lost their disks")+", and the others are not a majority, so the group needs manual recovery",
		"First try to bring a lost disk back, and restart its member.\n")
	hasSurvivor := len(j.those(func(m *Member) bool { return m.Facts != nil && m.counts() && m.State != Lost && m.State != Forming })) > 0
	if lost[0].inPod() {
		recoverPods(f, lost[0], hasSurvivor)
		return
	}
	if !hasSurvivor {
		f.Next += "Otherwise use a backup, or the quarantined files that diskvlog survivor finds at the members: see " + lostMajorityPage + "."
		return
	}
	f.Next += "As the last resort, stop the group, and begin a new one with the data that diskvlog survivor names. Run it at every member," +
		" because one that lost its disk may have the newest writes in its quarantine. That can still lose writes: see " + lostMajorityPage + "."
	f.Steps = append(survivorSteps(j.those(func(m *Member) bool { return m.Facts != nil })),
		"# at the member that it names, with --quarantined if it says so; then copy the file new-group.snap to the others",
		"diskvlog recover --force-new-group --dir DIR --out new-group.snap",
		"# at each voter, numbered from 0; then start them all with the same --peers, without --join",
		"diskvlog recover --install new-group.snap --dir DIR --index NUMBER",
	)
}

// survivorSteps returns the commands that choose the best data of some members. Their reports cannot, because
// the longest log may be stale, and a quarantine may have more than any log.
func survivorSteps(members []*Member) (steps []string) {
	choose := "diskvlog survivor"
	for _, m := range members {
		file := fmt.Sprintf("member-%d.json", m.ID)
		steps = append(steps, "# at "+m.Address, "diskvlog survivor "+input.ShellWord(cmp.Or(m.Dir, "DIR"))+" --out "+file)
		choose += " " + file
	}
	return append(steps, "# on any machine, with copies of those files", choose)
}

// agreement finds states that differ, and members that a witness ignores. Either of the two may run on an old
// copy of its disk.
func (j *judge) agreement(witness *Member) {
	if witness.Facts.StateDiffers && !witness.Facts.Values.Reloading { // a state that lacks a value is not wrong
		j.findAt(witness, stateDiffers, "reports that the states of the members differ", "Read its log, and follow docs/troubleshooting.md#members-that-differ.")
	}
	for _, m := range j.Members {
		if what := witness.Facts.Contradictions[m.ID]; what != "" {
			j.findAt(m, oldCopy.worseIf(!j.Serving, Unavailable), fmt.Sprint("contradicts member ", witness.ID),
				"Some machine was rolled back: see docs/troubleshooting.md#old-copies.").Detail = "it has " + what
		}
	}
}

// droppedLibraries reports the function libraries that a rise of the level has removed, until their saved sources are deleted.
func (j *judge) droppedLibraries(m *Member) {
	if n := m.Facts.DroppedLibraries; n > 0 {
		j.findAt(m, librariesDropped, "has saved "+count(n, "function library", "function libraries")+" that the group has removed at a rise of its feature level",
			"The sources are in quarantine/libraries of "+m.place()+", and its log says why they fail to load. Correct and load each one, and then delete its file at each member.")
	}
}

// sharedOptions compares the options of the members with those of their group.
func (j *judge) sharedOptions() {
	for m := range j.answering {
		if j.Leader.Facts == nil || !m.active() && !m.Joining {
			continue
		}
		for o := range groupopt.Count {
			j.sharedOption(m, o)
		}
		if names := m.Facts.IgnoredLines; names != "" {
			j.findAt(m, optionsDiffer, "began with an empty disk, and has not applied the lines of its config file that differ from the group: "+names,
				"If the file is right, send CONFIG SET, ACL SETUSER or ACL LOAD, and ACL DELUSER for a deleted line. Otherwise correct the file, and restart the member.")
		}
	}
}

func (j *judge) sharedOption(m *Member, o groupopt.Option) {
	own, led, flag := m.Facts.Options[o], j.Leader.Facts.Options[o], m.Facts.Overridden[o]
	switch {
	case flag != "" && o == groupopt.Forward && own == "no": // turning it on would change the whole cluster
		j.findAt(m, optionsDiffer, "has a flag --forward that its group overrides", "Remove that flag. It has no effect, because the group has turned forwarding off.")
	case flag != "":
		f := j.findAt(m, optionsDiffer, fmt.Sprintf("has a flag --%v that its group overrides", o), "Remove that flag or its config line, or change the group:")
		f.Detail = fmt.Sprintf("it has --%v %s, but follows the group's %s", o, flag, own)
		value := input.ShellWord(groupopt.Unquote(flag))
		if o == groupopt.Archive {
			value = "LOCATION" // only a detail may name the store
		}
		f.Command = j.ctl("option set %v %s", o, value)
	case own == led || own == "" || led == "" || !m.active():
	case o == groupopt.BackupKey: // its flag sets only the first value, so the member only lags
	case o <= groupopt.Retention && m.Facts.Archive.Enabled != j.Leader.Facts.Archive.Enabled: // see sharedArchive
	default:
		f := j.findAt(m, optionsDiffer, fmt.Sprintf("has another --%v than its leader", o), "Give all members the same flag, or run:")
		f.Detail = fmt.Sprintf("it has --%v %s, and the leader %s", o, own, led)
		f.Command = j.ctl("option set %v VALUE", o)
	}
}
