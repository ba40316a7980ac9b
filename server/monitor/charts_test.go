package monitor

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEachMemberOfTheOwnGroupKeepsItsLine(t *testing.T) {
	c := cluster{Groups: []*group{
		{own: true, Members: []*member{{Index: 0, Address: "a"}, {Index: 2, Address: "b"}}},
		{Members: []*member{{Index: 0, Address: "c"}}},
	}}
	reads := func(n float64) []point { return []point{{columnTime: 990, columnReads: n}} }
	now := time.Unix(1000, 0)
	first := c.chart(periods[0], now, map[string][]point{"a": reads(1), "b": reads(2), "c": reads(4)}, charts{})
	require.Equal(t, charts{reads(7), []memberChart{{0, reads(1)}, {2, reads(2)}}}, first)
	require.Equal(t, first, c.chart(periods[0], now, map[string][]point{"a": reads(1)}, first), "the others have failed")
}

func TestKeysCountOnceForEachGroup(t *testing.T) {
	c := cluster{Groups: []*group{{Members: []*member{{Address: "a"}, {Address: "b"}}}, {Members: []*member{{Address: "c"}}}}}
	keys := func(n float64) []point { return []point{{columnTime: 990, columnKeys: n}} }
	require.Equal(t, keys(107), c.chart(periods[0], time.Unix(1000, 0), map[string][]point{"a": keys(100), "b": keys(99), "c": keys(7)}, charts{}).all)
}
