package kube

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"diskv/cmd/internal/survivor"
)

const (
	emptyVolume    = `{"unfit": "it has no log"}`
	intactVolume   = `{"cluster": "old", "commit": 9}`
	restoredVolume = `{"cluster": "new", "unfit": "restored", "restored": true}`

	// Nothing tells whether the second one has the chosen value in slot 9.
	snapshotVolume = `{"commit": 9, "promised": {"Round": 2}}`
	longerVolume   = `{"commit": 8, "suspect": "cut", "tail": {"9": {"ballot": {"Round": 1}}, "10": {"ballot": {"Round": 1}}}}`
)

// outage is a site whose members are not ready.
type outage struct {
	*site
	volumes [3]string // the output of each survey
	failing string    // a part of the command that fails
}

func newOutage(t *testing.T, volumes ...string) *outage {
	t.Helper()
	o := &outage{site: newSite(t), volumes: [3]string(volumes), failing: "nothing"}
	for i := range 3 {
		o.setReady(i, "False")
	}
	o.outcome = func(command string) (string, int) {
		switch {
		case strings.Contains(command, o.failing):
			return "diskvctl: damaged\n", 1
		case strings.Contains(command, "offer"):
			return "the output of the offer\n", -1
		}
		_, claim, _ := strings.Cut(o.ran[len(o.ran)-1], "data-diskv-")
		return o.volumes[claim[0]-'0'], 0
	}
	return o
}

func (o *outage) recover(r Recovery) error {
	o.ran = nil
	return o.tools.Recover(o.t.Context(), r)
}

func TestRecoveryRefusesBeforeItStops(t *testing.T) {
	for refusal, test := range map[string]struct {
		survivor string
		volumes  []string
	}{
		"use diskvctl kubernetes restore":  {"", []string{emptyVolume, emptyVolume, emptyVolume}},
		"2 of 3 members have their data":   {"", []string{intactVolume, intactVolume, emptyVolume}},
		"after diskvctl kubernetes start":  {"diskv-0", []string{intactVolume, intactVolume, emptyVolume}},
		"upgrade with members=5":           {"", []string{emptyVolume, `{"voters": 4}`, `{"voters": 4}`}},
		"or go on with --survivor diskv-1": {"", []string{`{"unfit": "EIO", "damaged": true}`, intactVolume, emptyVolume}},
		"or add --drop-damaged-values":     {"", []string{emptyVolume, `{"lacks_values": "gone"}`, emptyVolume}},
		"diskv-1 has later slots":          {"", []string{snapshotVolume, longerVolume, emptyVolume}},
		"different groups":                 {"", []string{intactVolume, `{"cluster": "other"}`, emptyVolume}},
		"(cut): restore a backup, or add":  {"", []string{emptyVolume, `{"suspect": "cut"}`, emptyVolume}},
		"diskv-0 cannot begin a new group": {"diskv-0", []string{emptyVolume, intactVolume, emptyVolume}},
		`"diskv-3" is no member`:           {"diskv-3", []string{emptyVolume, intactVolume, emptyVolume}},
		"name one with --survivor":         {"", []string{restoredVolume, `{"cluster": "other", "unfit": "restored", "restored": true}`, emptyVolume}},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := newOutage(t, test.volumes...)
			require.ErrorContains(t, o.recover(Recovery{Survivor: test.survivor, Apply: true}), refusal)
			require.NotContains(t, o.changes, "PATCH "+theSet)
			o.setReady(2, "True")
			require.ErrorContains(t, o.recover(Recovery{Survivor: test.survivor, Apply: true}), "the group serves")
		})
	}
}

func TestRecoveryHeedsTheOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, `{"cluster": "old", "commit": 8, "suspect": "cut"}`, intactVolume, emptyVolume)
		require.NoError(t, o.recover(Recovery{}), "a suspect log makes no majority")
		require.NoError(t, o.recover(Recovery{Survivor: "diskv-1"}))
		require.NotContains(t, o.printed.String(), "warning")
		require.NoError(t, o.recover(Recovery{Survivor: "diskv-0", AcceptSuspect: true, DropDamagedValues: true, Apply: true}))
		require.Contains(t, o.printed.String(), "warning: diskv-1 may have acknowledged writes that diskv-0 lacks")
		require.Regexp(t, "data-diskv-0 .* offer .* --accept-suspect=true --drop-damaged-values=true", o.ran[3])
		require.Contains(t, o.printed.String(), "the output of the offer")
	})
}

// A member that cannot start may have the only copy of some writes, so the way out must keep its volume.
func TestForcedRecoveryTakesTheBestOfAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, `{"cluster": "old", "commit": 8}`, intactVolume, emptyVolume)
		require.ErrorContains(t, o.recover(Recovery{}), "keep its volume, and add --force")
		require.NoError(t, o.recover(Recovery{Force: true}))
		require.Contains(t, o.printed.String(), "the survivor diskv-1")

		outcome := o.outcome
		o.outcome = func(command string) (string, int) {
			if len(o.ran) > 3 { // the group has served between the first survey and its stop
				o.volumes[0] = `{"cluster": "old", "commit": 12}`
			}
			return outcome(command)
		}
		require.NoError(t, o.recover(Recovery{Force: true, Apply: true}))
		require.Regexp(t, "data-diskv-0 .* offer", o.ran[6])
	})
}

func TestRecoveryChangesTheSurvivorLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, emptyVolume, intactVolume, emptyVolume)
		require.NoError(t, o.recover(Recovery{}))
		require.Contains(t, o.printed.String(), "the survivor diskv-1 has all slots up to 9")
		require.Equal(t, "3 node2 data-diskv-2 diskvctl kubernetes job survey --dir=/data", o.ran[2])
		require.Equal(t, "3", o.replicas())

		for _, o.failing = range []string{"offer", "--index=2"} {
			require.Regexp(t, `damaged\nthe members stay stopped: repeat the command with --survivor diskv-1`, o.recover(Recovery{Apply: true}))
			require.NotContains(t, strings.Join(o.ran, "\n"), "--index=1")
			require.Empty(t, o.keys("jobs/"))
		}

		o.failing = "nothing"
		o.volumes = [3]string{restoredVolume, `{"cluster": "old", "pending": "new"}`, restoredVolume}
		require.NoError(t, o.recover(Recovery{Survivor: "diskv-1", Apply: true}))
		require.Regexp(t, `^0 <nil> data-diskv-1 diskvctl kubernetes job offer --dir=/data --members=3 --accept-suspect=false --drop-damaged-values=false --nonce=\w+
0 <nil> data-diskv-0 .* install --dir=/data --index=0 --from=10.0.0.9:7379 --nonce=\w+
0 <nil> data-diskv-2 .* install --dir=/data --index=2 --from=10.0.0.9:7379 --nonce=\w+
0 <nil> data-diskv-1 .* install --dir=/data --index=1$`, strings.Join(o.ran[3:], "\n"))
		require.Equal(t, "3", o.replicas())
	})
}

func TestRecoveryResumesAfterTheSurvivorHasLostItsOldData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage(t, emptyVolume, intactVolume, emptyVolume)
		o.failing = "--index=1"
		require.ErrorContains(t, o.recover(Recovery{Apply: true}), "repeat the command")

		o.failing = "nothing"
		o.volumes = [3]string{restoredVolume, `{"unfit": "no IDENTITY", "pending": "new"}`, restoredVolume}
		require.NoError(t, o.recover(Recovery{Survivor: "diskv-1"}))
		require.Equal(t, "0", o.replicas())
		require.NoError(t, o.recover(Recovery{Survivor: "diskv-1", Apply: true}))
		require.Equal(t, []string{"0 <nil> data-diskv-1 diskvctl kubernetes job install --dir=/data --index=1"}, o.ran[3:])
		require.Equal(t, "3", o.replicas())
	})
}

func TestRecoveryTakesARestoredCopyOnlyAsTheLastOne(t *testing.T) {
	for _, c := range []struct {
		volumes []string
		offer   string
	}{
		{[]string{emptyVolume, restoredVolume, emptyVolume}, "data-diskv-1"},
		{[]string{restoredVolume, `{"unfit": "empty", "pending": "other"}`, restoredVolume}, "data-diskv-0"},
		{[]string{restoredVolume, restoredVolume, intactVolume}, "data-diskv-2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := newOutage(t, c.volumes...)
			require.NoError(t, o.recover(Recovery{Apply: true}))
			require.Regexp(t, c.offer+" .* offer", o.ran[3])
		})
	}
}

func TestRecoveryOfASingleNodeResumes(t *testing.T) {
	withoutIdentity := survivor.Log{Unfit: "no IDENTITY"}
	require.True(t, interrupted([]Content{{Log: withoutIdentity, Pending: "new"}}))
	require.False(t, interrupted([]Content{{Log: withoutIdentity}}))
	require.False(t, interrupted([]Content{{Cluster: "old", Pending: "new"}}))
}
