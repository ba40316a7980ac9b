package shortage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/verdict"
)

const writeSize = 100

func writeOf(t *testing.T, line string) *Write {
	t.Helper()
	a, args := admit(t, line)
	return &Write{Admission: a, Args: args, Size: writeSize, Rewrites: true, DB: &newSpace().DBs[0], AnyKeys: true}
}

func TestTheThresholdsOfADisk(t *testing.T) {
	spaces := [...]LogSpace{
		{ForWrites: 1000, ForDeletions: 10_000},
		{ForWrites: 1000, ForDeletions: 10_000, NoRewrites: true},
		{ForDeletions: 10_000},
		{ForWrites: -9000, ForDeletions: 1000},
		{},
	}
	for line, want := range map[string][len(spaces)]string{
		"RPOP jobs":            {"", verdict.NoSpaceForRewrites, verdict.DiskNearlyFull, verdict.DiskNearlyFull, verdict.DiskFull},
		"DEL absent":           {"", verdict.NoSpaceForRewrites, verdict.DiskNearlyFull, verdict.DiskNearlyFull, verdict.DiskFull},
		"DEL lock; RPOP jobs":  {"", verdict.NoSpaceForRewrites, verdict.DiskNearlyFull, verdict.DiskNearlyFull, verdict.DiskFull},
		"DEL lock":             {"", "", "", verdict.DeletionTooSmall, verdict.DiskFull},
		"DEL lock; DEL absent": {"", "", "", verdict.DeletionTooSmall, verdict.DiskFull},
		"HSET unacked job 1":   {"", "", "", "", verdict.DiskFull},
		"FLUSHDB":              {},
	} {
		for i, space := range spaces {
			require.Equal(t, want[i], new(Disk).Admit(writeOf(t, line), space), "%s: %+v", line, space)
		}
	}
}

func TestVitalWritesThatDeleteNothingHaveAShare(t *testing.T) {
	var d Disk
	w, space := writeOf(t, "HSET unacked job 1"), LogSpace{ForDeletions: exemptShare * writeSize}
	require.Empty(t, d.Admit(w, space))
	require.Equal(t, verdict.DiskNearlyFull, d.Admit(w, space))
	d.EndLow()
	require.Empty(t, d.Admit(w, space))
}

func TestWritesInVainAreBounded(t *testing.T) {
	var d Disk
	d.RecordSlot()
	d.RecordCommand(writeSize)
	require.Empty(t, d.AdmitInVain(maxInVain))
	require.Equal(t, verdict.NoSpaceForIdleWrites, d.AdmitInVain(1))
	d.EndLow()
	require.Empty(t, d.AdmitInVain(1))
	require.EqualValues(t, framingBytes+writeSize, d.Logged())
}
