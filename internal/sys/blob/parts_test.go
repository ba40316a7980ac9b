package blob

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachAcceptedSizeFitsIntoTheParts(t *testing.T) {
	for estimate := int64(1); estimate <= maxParts*maxPartBytes; estimate += estimate/3 + 1 {
		size, err := partBytes(estimate)
		require.NoError(t, err)
		require.GreaterOrEqual(t, size*maxParts, min(estimate*3/2, maxParts*maxPartBytes))
		require.LessOrEqual(t, size, max(minPartBytes, 2*estimate/maxParts))
	}
}

func TestContentBeyondTheLastPartIsRefused(t *testing.T) {
	for extra := range 2 {
		p := &parts{content: strings.NewReader(strings.Repeat("x", maxParts+extra)), size: 1}
		var err error
		for err == nil && !p.last {
			err = p.next()
		}
		require.Equal(t, extra > 0, err != nil, err)
	}
}
