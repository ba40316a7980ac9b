package dirnames

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARefusalNamesTheNextStep(t *testing.T) {
	require.NoError(t, CheckUnused("d", strings.Fields(".profile LOCK IDENTITY.place Lost+Found wal diskv.log diskv.log.1.gz diskv.log-20270101")))
	require.NoError(t, CheckUnused("d", strings.Fields("LOCK dump.rdb appendonlydir from-redis-2")), "a member may refill there")
	for names, want := range map[string]string{
		"LOCK notes":               "holds notes: it is not diskv's",
		"appendonlydir diskv-data": "puts the data: give --dir d/diskv-data",
	} {
		require.ErrorContains(t, CheckUnused("d", strings.Fields(names)), want)
	}
}
