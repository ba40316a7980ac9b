package dirnames

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARefusalNamesTheNextStep(t *testing.T) {
	require.NoError(t, CheckUnused("d", strings.Fields(".profile LOCK IDENTITY.place Lost+Found wal diskv.log diskv.log.1.gz diskv.log-20270101")))
	for names, want := range map[string]string{
		"LOCK notes":               "holds notes: it is not diskv's",
		"LOCK dump.rdb":            "such as --dir d/diskv-data, and then run diskvctl import",
		"appendonlydir diskv-data": "puts the data: give --dir d/diskv-data",
	} {
		require.ErrorContains(t, CheckUnused("d", strings.Fields(names)), want)
	}
}
