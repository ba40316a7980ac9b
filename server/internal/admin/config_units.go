package admin

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"diskv/internal/state/settingdef"
	"diskv/internal/sys/input"
)

// Flags take sizes and durations in many spellings, such as 1.5GiB or 30s. The log and Redis read few of
// them. So each value first gets its plain form, which is the one that CONFIG GET shows. Only that form is
// checked, logged, sent to another member, or written to a file.

// plain returns the plain form of a value. A value that has none stays as it is, and its check refuses it.
func (p *setting) plain(typed string) string {
	if p.respell != nil {
		return p.respell(typed)
	}
	return plainIn(p.unit, typed)
}

func plainIn(unit settingdef.Unit, typed string) string {
	if len(typed) > maxText {
		return typed
	}
	switch step := unit.Step(); {
	case unit == settingdef.Bytes:
		if size, err := input.Size(typed); err == nil {
			return strconv.FormatInt(size, 10)
		}
	case unit == settingdef.Duration:
		if d, err := input.Duration(typed); err == nil {
			return d.String()
		}
	case step != 0:
		if d, err := input.Duration(typed); err == nil && d%step == 0 { // rounded down, timeout 500ms would mean never
			return strconv.FormatInt(int64(d/step), 10)
		}
	}
	return typed
}

// plainOutputLimits is [setting.plain] for client-output-buffer-limit.
func plainOutputLimits(typed string) string {
	if len(typed) > maxText {
		return typed
	}
	units := [...]settingdef.Unit{settingdef.Text, settingdef.Bytes, settingdef.Bytes, settingdef.Seconds}
	words := strings.Fields(typed)
	for i, word := range words {
		words[i] = plainIn(units[i%len(units)], word)
	}
	return strings.Join(words, " ")
}

// numberWithUnit matches a value that begins like a number, but is no whole one.
var numberWithUnit = regexp.MustCompile(`^\d+\D`)

// explain adds the setting's unit to the reason against a duration, or against a number with a wrong unit. Other values keep the words of Redis.
func (p *setting) explain(typed, wrong string) string {
	step := p.unit.Step()
	if step == 0 || len(typed) > maxText {
		return wrong
	}
	switch d, err := input.Duration(typed); {
	case err != nil && numberWithUnit.MatchString(typed):
		return fmt.Sprintf("argument must be a duration such as 2m, or a whole number of %v", p.unit)
	case err != nil || d == 0:
		return wrong
	case d%step != 0:
		return fmt.Sprintf("argument must be a whole number of %v", p.unit)
	default:
		return fmt.Sprintf("%s (%v is %d %v)", wrong, d, int64(d/step), p.unit)
	}
}
