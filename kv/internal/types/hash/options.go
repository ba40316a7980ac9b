package hash

import (
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv/internal/command"
	"diskv/kv/internal/value"
)

const errFieldCount = "ERR numfields should be greater than 0 and match the provided number of fields"

// parseFields parses the arguments "options FIELDS n field ..." from a position on, and returns the
// words of the fields, of which each has width. As in Redis, options may also follow the fields.
// Errors are those of Valkey. options parses some words, and returns an error reply or "".
func parseFields(c *command.Call, first, width int, options func(words [][]byte) string) (fields [][]byte, ok bool) {
	words := c.Args[first:]
	at := slices.IndexFunc(words[:len(words)-1], func(word []byte) bool { return command.Is(word, "FIELDS") })
	if at < 0 {
		c.Fail(errFieldCount)
		return nil, false
	}
	if refusal := options(words[:at]); refusal != "" {
		c.Fail(refusal)
		return nil, false
	}
	n, ok := c.Integer(first + at + 1)
	if !ok {
		return nil, false
	}
	fields = words[at+2:]
	if n <= 0 || n > int64(len(fields)/width) || options(fields[int(n)*width:]) != "" {
		c.Fail(errFieldCount)
		return nil, false
	}
	return fields[:int(n)*width], true
}

// parseOnlyFields parses the arguments "key FIELDS n field ...". miscounted is the error for a wrong n.
func parseOnlyFields(c *command.Call, miscounted string) (fields [][]byte, ok bool) {
	if !command.Is(c.Args[2], "FIELDS") {
		c.Fail(command.ErrSyntax)
		return nil, false
	}
	n, ok := c.Integer(3)
	if ok && n != int64(len(c.Args)-4) {
		c.Fail(miscounted)
		return nil, false
	}
	return c.Args[4:], ok
}

// fieldOptions are the options of HGETEX and HSETEX. Each has one of its words, or is empty.
type fieldOptions struct {
	allowed     string // the unit without a time
	conditional bool   // allows key and fields

	key    string // NX, XX
	fields string // FNX, FXX
	unit   string // EX, PX, EXAT, PXAT, or allowed
	time   []byte
}

func (o *fieldOptions) parse(words [][]byte) (refusal string) {
	for i := 0; i < len(words); i++ {
		is := func(option *string, choices ...string) bool {
			n := slices.IndexFunc(choices, func(choice string) bool { return command.Is(words[i], choice) })
			if n < 0 || *option != "" && *option != choices[n] {
				return false
			}
			*option = choices[n]
			return true
		}
		switch {
		case o.conditional && (is(&o.key, "NX", "XX") || is(&o.fields, "FNX", "FXX")), is(&o.unit, o.allowed):
		case i+1 < len(words) && is(&o.unit, "EX", "PX", "EXAT", "PXAT"):
			i++
			o.time = words[i]
		default:
			return command.ErrSyntax
		}
	}
	return ""
}

// date is fieldDate for the options. It returns 0 without a time.
func (o *fieldOptions) date(c *command.Call) (int64, bool) {
	if o.unit == "" || o.unit == o.allowed {
		return 0, true
	}
	return fieldDate(c, o.unit, o.time)
}

// fieldDate converts a time to a positive number of ms of log time. Unlike the time of SET it may be zero.
// If it is wrong, fieldDate fails the call and returns false.
func fieldDate(c *command.Call, unit string, time []byte) (date int64, ok bool) {
	n, ok := resp.ParseInt(time)
	if !ok {
		c.Fail(command.ErrNotInteger)
		return 0, false
	}
	date, ok = command.Millis(n, unit[0] == 'E')
	ok = ok && n >= 0
	if ok && !c.Checking() {
		date, ok = c.Expiry(command.Moment{Given: date, Relative: !strings.HasSuffix(unit, "AT")})
	}
	if !ok {
		c.Fail(value.BadExpireTime(c.Spec.Name))
	}
	return max(date, 1), ok
}
