package kube

import (
	"context"
	"fmt"
	"slices"

	"diskv/cmd/internal/survivor"
	"diskv/paxos"
)

// Content is the data on the volume of a member. It is the JSON output of the job that reads the volume.
type Content struct {
	survivor.Log
	Pending string `json:"pending,omitempty"` // the cluster id of an initial snapshot that waits for its installation
}

// survey reads all volumes. It asks no member, because they may be stopped, and in a resized group an empty pod does not listen.
func (t *Tools) survey(ctx context.Context, volumes []volume) ([]Content, error) {
	var all []task
	for _, v := range volumes {
		all = append(all, task{claim: v.claim, node: v.node, small: true, command: jobCommand("survey", "--dir="+dataDir)})
	}
	outputs, err := t.runAll(ctx, all)
	if err != nil {
		return nil, err
	}
	contents := make([]Content, len(outputs))
	for i, output := range outputs {
		if err := t.decodeOutput(output, &contents[i]); err != nil {
			return nil, err
		}
	}
	return contents, nil
}

// interrupted reports whether the old group is gone from all volumes, and each has the initial snapshot of the same new one.
func interrupted(all []Content) bool {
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
	logs, intact := make([]survivor.Log, len(contents)), 0
	sound := 0 // a member with a suspect log does not vote
	for i := range contents {
		logs[i] = contents[i].Log
		if logs[i].Unfit == "" {
			intact++
		}
		if logs[i].Unfit == "" && logs[i].Suspect == "" {
			sound++
		}
	}
	best, err := survivor.Choose(logs)
	switch {
	case intact == 0:
		return 0, fmt.Errorf("%w: use diskvctl kubernetes restore", err)
	case r.Survivor != "":
		best, err = t.namedSurvivor(logs, r.Survivor)
	case err != nil:
		err = fmt.Errorf("%w: name one with --survivor", err)
	case sound >= paxos.Quorum(len(logs)):
		err = fmt.Errorf("%d of %d members have their data, so the group needs no recovery: see diskvctl status", sound, len(logs))
	}
	if err != nil {
		return 0, err
	}
	t.Printf("the survivor %s has all slots up to %d; later writes are lost\n", t.podName(best.Index), best.Slot)
	if i, ok := survivor.Doubtful(logs, best); ok {
		t.Printf("warning: %s %s\n", t.podName(i), survivor.Doubt)
	}
	if suspect := logs[best.Index].Suspect; suspect != "" && !r.AcceptSuspect {
		return 0, suspectError(suspect)
	}
	return best.Index, nil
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

func suspectError(why string) error {
	return fmt.Errorf("the survivor's log is suspect, so writes that it acknowledged may be missing too (%s): restore a backup, or add --accept-suspect", why)
}
