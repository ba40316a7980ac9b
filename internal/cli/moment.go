package cli

import (
	"strconv"
	"time"
)

// Time parses the value of a flag. An empty value is the zero time.
func Time(flag, s string) (time.Time, error) {
	if s == "" {
		return time.Time{}, nil
	}
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02 15:04:05", "2006-01-02"} {
		if t, err := time.Parse(layout, s); err == nil {
			return t, nil
		}
	}
	return time.Time{}, Usage("--%s %q: must be a time such as 2006-01-02T15:04:05Z or a date; the default zone is UTC", flag, s)
}

// Moment parses a flag with a slot, a time or an age. Both results are zero for "end".
func Moment(flag, s string) (slot uint64, at time.Time, err error) {
	if s == "end" {
		return 0, at, nil
	}
	if slot, err := strconv.ParseUint(s, 10, 64); err == nil {
		if slot == 0 {
			err = Usage("--%s 0: slots are numbered from 1", flag)
		}
		return slot, at, err
	}
	if ago, err := time.ParseDuration(s); err == nil {
		if ago < 0 {
			err = Usage("--%s %s: an age must not be negative", flag, s)
		}
		return 0, time.Now().Add(-ago), err
	}
	if at, err = Time(flag, s); err != nil || at.IsZero() {
		err = Usage("--%s %q: must be a slot, a time such as 2006-01-02T15:04:05Z, a duration such as 10m, or end", flag, s)
	}
	return 0, at, err
}
