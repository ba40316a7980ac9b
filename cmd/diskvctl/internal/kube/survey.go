package kube

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"diskv/cmd/internal/cli"
	"diskv/cmd/internal/survivor"
	"diskv/paxos"
)

// Content is the data on the volume of a member. It is the JSON output of the job that reads the volume.
type Content struct {
	survivor.Log
	Pending string `json:"pending,omitempty"` // the cluster id of an initial snapshot that waits for its installation
}

func surveyTask(v volume) task {
	return task{claim: v.claim, node: v.node, small: true, answers: true, command: jobCommand("survey", "--dir="+dataDir)}
}

// survey reads all volumes. It asks no member, because they may be stopped, and in a resized group an empty pod does not listen.
func (t *Tools) survey(ctx context.Context, volumes []volume) ([]Content, error) {
	var surveys []*job
	for _, v := range volumes {
		j, err := t.submit(ctx, surveyTask(v))
		if err != nil {
			return nil, err
		}
		defer t.endSurvey(ctx, j)
		surveys = append(surveys, j)
	}
	var contents []Content
	for i, j := range surveys {
		r := t.readSurvey(ctx, j)
		if r.untried && !r.starting {
			return nil, r.err
		}
		if r.err != nil {
			return nil, fmt.Errorf("%w\nthat volume may have the newest writes: if it is gone for good, first run %s",
				r.err, t.command("replace "+t.podName(i)+" --force --accept-unread"))
		}
		contents = append(contents, r.Content)
	}
	return contents, nil
}

// interrupted reports whether the old group is gone from all volumes, and each has the initial snapshot of the same new one.
func interrupted(all []Content) bool {
	if len(all) == 1 { // its installation removes IDENTITY first, and writes it last
		return all[0].Cluster == "" && all[0].Pending != ""
	}
	first := slices.IndexFunc(all, func(c Content) bool { return c.Restored })
	if first < 0 {
		return false
	}
	return !slices.ContainsFunc(all, func(c Content) bool {
		if c.Restored {
			return c.Cluster != all[first].Cluster
		}
		return c.Unfit == "" || c.Pending != all[first].Cluster
	})
}

// chooseSurvivor returns the ordinal of the survivor, and prints what it has.
func (t *Tools) chooseSurvivor(contents []Content, r Recovery) (int, error) {
	logs := make([]survivor.Log, len(contents))
	onlyRestored := !slices.ContainsFunc(contents, func(c Content) bool { return c.Unfit == "" })
	for i := range contents {
		logs[i] = contents[i].Log
		if onlyRestored && logs[i].Restored { // the volume of the first survivor may be lost by now
			logs[i].Unfit = ""
			t.Printf("%s has %s\n", t.podName(i), contents[i].describe())
		}
		if logs[i].Unfit != "" {
			t.Printf("%s cannot begin a new group: %s\n", t.podName(i), cli.Escape(logs[i].Unfit))
		}
	}
	best, err := survivor.Choose(logs)
	switch {
	case best.Index < 0:
		err = fmt.Errorf("%w: use %s", err, t.command("restore"))
	case r.Survivor != "":
		best, err = t.namedSurvivor(logs, r.Survivor)
	case err != nil:
		err = fmt.Errorf("%w: name one with --survivor", err)
	}
	if err != nil {
		return 0, err
	}
	chosen := &logs[best.Index]
	if err := r.checkNeed(logs, chosen, t.command("start")); err != nil {
		return 0, err
	}
	t.Printf("the survivor %s has all slots up to %d; later writes are lost\n", t.podName(best.Index), best.Slot)
	if r.Survivor == "" {
		err = t.checkChoice(logs, best)
	}
	if err != nil {
		return 0, err
	}
	return best.Index, r.check(chosen, len(logs))
}

// checkChoice returns an error if the operator has to choose, because another volume may have later writes than the best one.
func (t *Tools) checkChoice(logs []survivor.Log, best survivor.Choice) error {
	if i, ok := survivor.Doubtful(logs, best); ok {
		return fmt.Errorf("%s %s: read them with %s -- diskvlog dump %s, and name one of the two with --survivor",
			t.podName(i), survivor.Doubt, t.kubectl("exec "+t.podName(i)), cmp.Or(logs[i].Quarantined, dataDir))
	}
	if i := slices.IndexFunc(logs, func(l survivor.Log) bool { return l.Damaged }); i >= 0 {
		return fmt.Errorf("the damaged volume of %s may have later writes: repair its storage, restore a backup, or go on with --survivor %s", t.podName(i), t.podName(best.Index))
	}
	return nil
}

// checkNeed returns an error if a majority of the members has the data of the chosen log's cluster. start is the command that starts them.
func (r Recovery) checkNeed(logs []survivor.Log, chosen *survivor.Log, start string) error {
	sound := 0
	for i := range logs {
		if logs[i].Sound() && !logs[i].Restored && logs[i].Cluster == chosen.Cluster {
			sound++
		}
	}
	repairsSingleNode := len(logs) == 1 && r.DropDamagedValues // a survey reads no values
	if sound < paxos.Quorum(max(len(logs), chosen.Voters)) || repairsSingleNode || r.Force {
		return nil
	}
	return fmt.Errorf("%d of %d members have their data, so the group needs no recovery: see diskvctl status, after %s if they are stopped;"+
		" if one of them cannot be repaired, keep its volume, and add --force", sound, len(logs), start)
}

// check returns the reason why a log cannot begin a group of some members.
func (l Losses) check(log *survivor.Log, members int) error {
	switch {
	case log.Voters > members:
		return fmt.Errorf("the survivor's group has %d voters, but the chart has %d members, so another volume may have later writes: upgrade with members=%d and --no-hooks",
			log.Voters, members, log.Voters|1)
	case log.Suspect != "" && !l.AcceptSuspect:
		return fmt.Errorf("the survivor's log is suspect, so writes that it acknowledged may be missing too (%s): restore a backup, or add --accept-suspect", log.Suspect)
	case log.LacksValues != "" && !l.DropDamagedValues:
		return fmt.Errorf("the survivor lacks values (%s): restore a backup, or add --drop-damaged-values", log.LacksValues)
	}
	return nil
}

// namedSurvivor returns the operator's choice, and warns if there is a better one.
func (t *Tools) namedSurvivor(logs []survivor.Log, name string) (survivor.Choice, error) {
	i, err := t.ordinal(name, len(logs))
	if err != nil {
		return survivor.Choice{}, err
	}
	named, err := survivor.Choose(logs[i : i+1])
	if err != nil {
		return named, fmt.Errorf("the volume of %s cannot begin a new group (%s): leave --survivor out", name, logs[i].Unfit)
	}
	named.Index = i
	if best, err := survivor.Choose(append(logs[i:i+1:i+1], logs...)); err == nil && best.Index > 0 {
		t.Printf("warning: %s may have acknowledged writes that %s lacks\n", t.podName(best.Index-1), name)
	}
	return named, nil
}
