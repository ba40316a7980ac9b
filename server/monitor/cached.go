package monitor

import (
	"sync"
	"time"
)

// cached holds a value that is expensive to get. Callers share it, and must not change it.
type cached[T any] struct {
	mu      sync.Mutex
	value   T
	expires time.Time
}

// get returns the value, and first renews it if it has expired. Concurrent callers wait for
// one renewal.
func (c *cached[T]) get(lifetime time.Duration, renew func(old T) (T, error)) (T, error) {
	asked := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !asked.Before(c.expires) {
		value, err := renew(c.value)
		if err != nil {
			return value, err
		}
		c.value, c.expires = value, time.Now().Add(lifetime)
	}
	return c.value, nil
}
