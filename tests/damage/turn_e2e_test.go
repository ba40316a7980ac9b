//go:build e2e

package damage

import (
	"testing"

	"diskv/tests/support/seed"
	"diskv/tests/support/turn"
)

// All cases together take more than ten minutes in real time. So a numbered turn runs just one from the sample of TestDamage.
func TestTheCaseOfThisTurn(t *testing.T) {
	number, numbered := turn.Number()
	if !numbered {
		t.Skip("needs a number in TURN; TestDamage runs the whole sample")
	}
	var list []scenario
	for f, file := range files {
		for d, damage := range damages {
			list = append(list, sample(scenarios(file, damage), seed.Of(t), f, d)...)
		}
	}
	s := list[number%uint64(len(list))]
	t.Run(s.String(), s.run)
}
