package memneed

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestForecastExtrapolatesTheRunningStep(t *testing.T) {
	var f Forecast
	f.Observe(10)
	advance := Step(400)
	f.Observe(20)
	_, ok := f.Peak()
	require.False(t, ok, "nothing is read")

	advance(100)
	f.Observe(60)
	peak, _ := f.Peak()
	require.EqualValues(t, 10+4*50, peak)

	advance(300)
	_, ok = f.Peak()
	require.False(t, ok, "the step has ended")

	Step(10)(5)
	f.Observe(70)
	peak, _ = f.Peak()
	require.EqualValues(t, 60+2*10, peak)
}
