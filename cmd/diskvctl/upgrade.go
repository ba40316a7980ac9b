package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"diskv/cmd/internal/cli"
	"diskv/internal/release"
)

// upgradeStatus is the JSON output of upgrade status.
type upgradeStatus struct {
	Level   string          `json:"level"` // of the group
	Next    string          `json:"next"`  // the next level; equal to Level if there is none
	Wait    float64         `json:"wait_seconds"`
	Members []memberRelease `json:"members"`
}

// memberRelease is the release of one member.
type memberRelease struct {
	Member   int    `json:"member"`
	Address  string `json:"address"`
	Release  string `json:"release"`
	Supports string `json:"supports"`
}

func (m memberRelease) supportsOtherThan(level string) bool {
	return m.Supports != "" && m.Supports != "unknown" && m.Supports != level
}

func (a *app) upgrade() *cobra.Command {
	return cli.Parent(&cobra.Command{Use: "upgrade", Short: "Show or finish the rolling upgrade of a group"},
		&cobra.Command{
			Use: "status", Short: "Print the feature level of a group and the release of each member", Args: cli.Arguments(0, 0),
			PreRun: a.acceptAnyRelease,
			RunE:   a.withGroup(a.printUpgrade),
		},
		&cobra.Command{
			Use: "finish", Short: "Raise the feature level now; the group cannot be rolled back afterwards", Args: cli.Arguments(0, 0),
			Long: `Raise the feature level of a group if every member supports a higher one, without
waiting for --upgrade-delay. Older releases cannot run the group afterwards. In a sharded
cluster, give the address of a shardmaster: the groups follow.`,
			PreRun: a.acceptAnyRelease,
			RunE:   a.withGroup(a.finishUpgrade),
		},
	)
}

// withGroup returns the action of a command on the group at --addr. best is the leader, or
// another member if no leader responds.
func (a *app) withGroup(f func(ctx context.Context, best member, members []member) error) func(*cobra.Command, []string) error {
	return a.connected(func(ctx context.Context, _ []string) (err error) {
		for _, best := range a.probe(ctx, a.addrs()) {
			err = best.err
			if err != nil {
				continue
			}
			members := a.probeGroup(ctx, best)
			if i := slices.IndexFunc(members, func(m member) bool { return m.leads(best) }); i >= 0 {
				best = members[i]
			}
			return f(ctx, best, members)
		}
		return err
	})
}

func (a *app) printUpgrade(ctx context.Context, best member, members []member) error {
	wait := time.Duration(best.number("feature_level_wait_ms")) * time.Millisecond
	s := upgradeStatus{Level: best.info["feature_level"], Next: best.info["feature_level_next"], Wait: wait.Seconds()}
	var rows [][]string
	for _, m := range members {
		i := m.place.ID
		r := memberRelease{i, m.address, cmp.Or(m.info["diskv_version"], "unreachable"), best.info[fmt.Sprintf("member%d_supports", i)]}
		s.Members = append(s.Members, r)
		rows = append(rows, []string{fmt.Sprint("  ", i), r.Address, r.Release, r.Supports})
	}
	if err := best.belowFloor(); err != nil {
		a.Warnf("%v", err)
	}
	if err := a.scopeConflict(ctx, best); err != nil {
		a.Warnf("%v", err)
	}
	return a.Result(s, func() {
		silent := slices.IndexFunc(members, func(m member) bool { return m.err != nil })
		ahead := slices.IndexFunc(s.Members, func(m memberRelease) bool { return m.supportsOtherThan(s.Level) })
		behind := slices.ContainsFunc(s.Members, func(m memberRelease) bool { return !m.supportsOtherThan(s.Level) })
		switch {
		case best.info["diskv_version"] == release.Version && release.Lacks(s.Level, release.Floor):
			a.Printf("feature level %s: the group does not serve yet: see diskvctl status\n", s.Level)
		case s.Next == s.Level && silent >= 0:
			a.Printf("feature level %s: the release at %s is unknown, and so is whether an upgrade is pending\n", s.Level, members[silent].address)
		case s.Next == s.Level && !behind && best.info["service"] == "sharded":
			a.Printf("feature level %s: this group is upgraded, and follows the level of its shardmasters: ask one of them\n", s.Level)
		case s.Next == s.Level && !behind && best.info["service"] == "shardmaster":
			a.Printf("feature level %s: the shardmasters are upgraded, and wait for all groups: ask each of them\n", s.Level)
		case s.Next == s.Level && ahead >= 0:
			a.Printf("feature level %s: only some members support %s, so upgrade the others\n", s.Level, s.Members[ahead].Supports)
		case s.Next == s.Level:
			a.Printf("feature level %s: every member supports it, and no upgrade is pending\n", s.Level)
		default:
			a.Printf("feature level %s: the leader raises it to %s in %v; until then the group can be rolled back\n", s.Level, s.Next, wait.Round(time.Second))
		}
		a.Table([]string{"  MEMBER", "ADDRESS", "RELEASE", "SUPPORTS"}, rows)
	})
}

func (a *app) finishUpgrade(ctx context.Context, best member, _ []member) error {
	if best.role() != "leader" {
		return fmt.Errorf("%w: see diskvctl status", best.noLeader())
	}
	if err := a.scopeConflict(ctx, best); err != nil {
		return err
	}
	if _, err := a.client.Ask(ctx, best.address, "DISKV.UPGRADE", "FINISH"); err != nil {
		return err
	}
	if best.info["service"] == "sharded" {
		return a.Line(map[string]any{"finish": true}, "this group follows the level of its shardmasters: run diskvctl upgrade finish at one of them")
	}
	return a.Line(map[string]any{"finish": true}, "the feature level rises once all members run the new release and answer; if diskvctl upgrade status shows the old level after 20 s, fix the member that it names, and repeat this command")
}
