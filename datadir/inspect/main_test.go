package inspect

import (
	"testing"

	"diskv/tests/bubble"
)

func TestMain(m *testing.M) {
	bubble.SaveCPU()
	m.Run()
}
