package input

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// ErrNoTime is the error of [Time] for a text that resembles no time.
var ErrNoTime = errors.New("must be a time such as 2006-01-02T15:04:05Z, or an age such as 10m ago")

// timestamp matches a date, a clock and a zone. Go prints the name of a zone after its offset.
var timestamp = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)(?:(?:T|\s+)(\d\d?:\d\d)(:\d\d(?:[.,]\d+)?)?)?\s*(?:([+-]\d\d):?(\d\d)?(?: [A-Z]+)?|([A-Z]+))?$`)

// Time reads a time or an age. The zone of now is the local one. A time without a zone is
// ambiguous where that differs from UTC, because logs show local times and backups show UTC.
func Time(s string, now time.Time) (time.Time, error) {
	s = Clean(s)
	if strings.EqualFold(s, "now") {
		return now, nil
	}
	if age, err := Duration(strings.TrimSuffix(s, "ago")); err == nil && s != "0" { // 0 may as well mean the beginning
		if age < 0 {
			return time.Time{}, errors.New("an age must not be negative")
		}
		return now.Add(-age), nil
	}
	m := timestamp.FindStringSubmatch(strings.ToUpper(s))
	if m == nil || m[2] == "" && m[4] != "" { // 2006-01-02-15 is no date with an offset
		return time.Time{}, ErrNoTime
	}
	date, clock, seconds, hours, minutes, name := m[1], cmp.Or(m[2], "00:00"), cmp.Or(m[3], ":00"), m[4], cmp.Or(m[5], "00"), m[6]
	offset := "Z"
	if hours != "" {
		offset = hours + ":" + minutes
	}
	t, err := time.Parse(time.RFC3339Nano, date+"T"+clock+seconds+offset)
	switch {
	case err != nil:
		return time.Time{}, errors.New("no such date or time: the form is YEAR-MONTH-DAY, with 24 hours")
	case hours != "" || name == "Z" || name == "UTC" || name == "GMT":
		return t, nil
	case name != "":
		return time.Time{}, fmt.Errorf("%s is no unique zone: write 24 hours and an offset, such as 15:04:05+01:00, or Z for UTC", name)
	}
	local := time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), now.Location())
	if !local.Equal(t) {
		return time.Time{}, fmt.Errorf("the time has no zone, and the local zone is not UTC: write %s for local time, or %s for UTC",
			local.Format("2006-01-02T15:04:05.999999999-07:00"), t.Format(time.RFC3339Nano))
	}
	return t, nil
}
