package replica

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/paxos"
)

// Member 1 would give up its values for a copy of slot 9 from member 0.
func TestWhoSparesTheValuesOfAMember(t *testing.T) {
	whole := paxos.Standing{Sound: true, Verified: 2, Copies: paxos.Copies{Applied: 9}}
	unverified, damaged, lagging, copying := whole, whole, whole, whole
	unverified.Verified = 5
	damaged.Sound = false
	lagging.Copies.Applied = 8
	copying.Copies.Receiving.Slot = 9
	forValues, forPermit := paxos.Standing{ForValues: true}, paxos.Standing{Ask: 1}
	type heard = map[paxos.ReplicaID]paxos.Standing
	for name, tt := range map[string]struct {
		size    int
		heard   heard
		silence time.Duration
		last    paxos.Slot
		spared  bool
	}{
		"whole":             {size: 3, heard: heard{0: whole, 2: whole}, spared: true},
		"source_unverified": {size: 3, heard: heard{0: unverified, 2: whole}},
		"source_damaged":    {size: 3, heard: heard{0: damaged, 2: whole}},
		"nobody_holds":      {size: 3, heard: heard{0: forPermit, 2: forValues}},
		"other_unverified":  {size: 3, heard: heard{0: whole, 2: unverified}},
		"other_lags":        {size: 3, heard: heard{0: whole, 2: lagging}},
		"other_copies":      {size: 3, heard: heard{0: whole, 2: copying}},
		"other_goes_later":  {size: 3, heard: heard{0: whole, 2: forValues}, spared: true},
		"other_for_permit":  {size: 3, heard: heard{0: whole, 2: forPermit}, spared: true},
		"other_restarts":    {size: 3, heard: heard{0: whole}, silence: permitSilence / 2},
		"other_is_gone":     {size: 3, heard: heard{0: whole}, silence: permitSilence, spared: true},
		"newest_writes":     {size: 3, heard: heard{0: whole}, silence: permitSilence, last: 9},
		"partner":           {size: 2, heard: heard{0: whole}, last: 9, spared: true},
		"two_of_five":       {size: 5, heard: heard{0: whole, 2: whole}},
		"three_of_five":     {size: 5, heard: heard{0: whole, 2: whole, 4: whole}, spared: true},
	} {
		t.Run(name, func(t *testing.T) {
			reports := &diskReports{firstAt: time.Second}
			now := reports.firstAt + tt.silence
			for id, m := range tt.heard {
				reports.hear(now, id, m)
			}
			members := &paxos.Membership{Voters: paxos.FirstMembers(tt.size)}
			h := valueHolders{now: now, self: 1, members: members, diskReports: reports, source: 0, offered: 9, last: tt.last}
			require.Equal(t, tt.spared, h.spare())
		})
	}
}

func TestOfTwoMembersOnlyTheFirstGivesUpItsValues(t *testing.T) {
	reports := new(diskReports)
	reports.hear(time.Second, 0, paxos.Standing{Sound: true, Verified: 6})
	reports.hear(time.Second, 1, paxos.Standing{ForValues: true})
	h := valueHolders{now: time.Second, self: 2, members: &paxos.Membership{Voters: paxos.FirstMembers(3)}, diskReports: reports}
	require.False(t, h.spare())
}
