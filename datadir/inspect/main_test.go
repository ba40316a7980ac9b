package inspect

import (
	"testing"

	"diskv/tests/support/bubble"
)

func TestMain(m *testing.M) {
	bubble.SaveCPU()
	m.Run()
}
