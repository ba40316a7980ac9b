package client_test

import (
	"context"
	"testing"
	"time"

	"go.uber.org/goleak"

	"diskv/tests/support/bubble"
)

func TestMain(m *testing.M) {
	bubble.SaveCPU()
	goleak.VerifyTestMain(m)
}

// patience limits the wait for an event that must happen.
const patience = time.Minute

func patiently(tb testing.TB) context.Context {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	tb.Cleanup(cancel)
	return ctx
}
