package process

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"diskv/internal/resp"
)

// SilenceKey is the key that [Group.Silent] uses. Nothing else may write it.
const SilenceKey = "silence"

// Silent repeatedly sends writes and reads to every running member, for the duration d.
// Every member must refuse some requests and answer none. The error names the members that
// violate this.
func (g *Group) Silent(d time.Duration) error {
	var watching sync.WaitGroup
	faults := make([]error, len(g.Members))
	for i, m := range g.Members {
		if m.Running() {
			watching.Go(func() { faults[i] = m.silent(d) })
		}
	}
	watching.Wait()
	return errors.Join(faults...)
}

func (m *Member) silent(d time.Duration) error {
	if err := m.listens(); err != nil {
		return err
	}
	refusals := 0
	end := time.Now().Add(d)
	for time.Now().Before(end) {
		n, err := m.askOnce(time.Until(end))
		if err != nil {
			return fmt.Errorf("member %d: %w", m.Index, err)
		}
		refusals += n
	}
	if refusals == 0 {
		return fmt.Errorf("member %d refused nothing", m.Index)
	}
	return nil
}

// listens waits until a started process accepts connections.
func (m *Member) listens() error {
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	return wait(ctx, fmt.Sprintf("member %d", m.Index), func() error {
		c, err := m.Dial()
		if err == nil {
			c.Close()
		}
		return err
	})
}

// startTimeout is the time limit until a process accepts connections.
const startTimeout = 10 * time.Second

// askOnce sends a write and some reads to a member, and returns the number of refusals. A
// successful reply is an error.
func (m *Member) askOnce(within time.Duration) (int, error) {
	c, err := m.Dial()
	if err != nil {
		return 0, fmt.Errorf("it must listen, to say why it does not serve: %w", err)
	}
	defer c.Close()
	c.Timeout = within
	refused := 0
	for _, command := range [][]string{{"SET", SilenceKey, "broken"}, {"GET", SilenceKey}, {"MGET", SilenceKey}} {
		v, err := c.Do(command...)
		switch {
		case err == nil:
			return refused, fmt.Errorf("%s was answered: %q", strings.Join(command, " "), v.Str)
		case v.Kind != resp.KindError:
			return refused, nil //nolint:nilerror // a missing reply is correct
		}
		refused++
	}
	return refused, nil
}
