package cli

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"diskv/internal/sys/input"
)

// Time parses a flag with a time or an age. An empty value is the zero time.
func Time(flag, s string) (time.Time, error) {
	if s == "" {
		return time.Time{}, nil
	}
	t, err := input.Time(s, time.Now())
	if err != nil {
		return t, Usage("--%s %q: %w", flag, s, err)
	}
	return t, nil
}

// Moment parses a flag with a slot, a time or an age. Both results are zero for "end".
func Moment(flag, s string) (slot uint64, at time.Time, err error) {
	if strings.EqualFold(s, "end") {
		return 0, at, nil
	}
	if slot, err := strconv.ParseUint(s, 10, 64); err == nil {
		if slot == 0 {
			err = Usage("--%s 0: slots are numbered from 1", flag)
		}
		return slot, at, err
	}
	at, err = Time(flag, s)
	if errors.Is(err, input.ErrNoTime) || err == nil && at.IsZero() {
		err = Usage("--%s %q: must be a slot, a time such as 2006-01-02T15:04:05Z, a duration such as 10m, or end", flag, s)
	}
	return 0, at, err
}
