package process

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Patience limits each wait for an event that must happen.
const Patience = 90 * time.Second

// Sleep waits for the duration d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// Await calls check until it returns nil. It gives up after [Patience], at the end of ctx,
// and at [ErrEnded].
func Await(ctx context.Context, event string, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	for interval := 2 * time.Millisecond; ; interval = min(2*interval, 50*time.Millisecond) {
		err := check()
		if err == nil {
			return nil
		}
		if errors.Is(err, ErrEnded) || !Sleep(ctx, interval) {
			return fmt.Errorf("wait for %s: %w", event, err)
		}
	}
}
