package replay

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestScheduleKeepsItsIntervals(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, writeLines(dir, optionsName, Options{}))
	require.NoError(t, writeLines(dir, scheduleName, Record{From: time.Second}, Record{From: 3 * time.Second}))
	o, err := ReadOptions(dir)
	require.NoError(t, err)
	require.Equal(t, []Fault{{After: time.Second}, {After: 2 * time.Second}}, o.Plan)

	require.NoError(t, os.WriteFile(filepath.Join(dir, scheduleName), []byte("{}\n{\"n"), 0o600))
	_, err = ReadOptions(dir)
	require.ErrorContains(t, err, "schedule.jsonl, line 2")
}
