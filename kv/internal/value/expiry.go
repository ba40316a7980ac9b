package value

import (
	"fmt"

	"diskv/kv/internal/command"
)

// ExpireOptions are the conditions under which EXPIRE changes a key.
type ExpireOptions struct{ nx, xx, gt, lt bool }

// Parse adds options. It returns an error reply, or "".
func (o *ExpireOptions) Parse(words [][]byte) (refusal string) {
	for _, arg := range words {
		switch {
		case command.Is(arg, "NX"):
			o.nx = true
		case command.Is(arg, "XX"):
			o.xx = true
		case command.Is(arg, "GT"):
			o.gt = true
		case command.Is(arg, "LT"):
			o.lt = true
		default:
			return fmt.Sprintf("ERR Unsupported option %s", command.Cut(arg, 128))
		}
	}
	switch {
	case o.nx && (o.xx || o.gt || o.lt):
		return command.ErrExpireNX
	case o.gt && o.lt:
		return command.ErrExpireGTLT
	}
	return ""
}

// Shortens reports whether the options allow only an earlier expiry.
func (o ExpireOptions) Shortens() bool { return o.lt }

// Allow reports whether the options allow a change of the expiry from old. 0
// means never.
func (o ExpireOptions) Allow(old, expiry int64) bool {
	switch {
	case o.nx && old != 0, o.xx && old == 0:
		return false
	case o.gt && (old == 0 || expiry <= old):
		return false
	case o.lt && old != 0 && expiry >= old:
		return false
	}
	return true
}

// TimeLeft converts an expiry to a time to live or a date, rounded to units of some ms.
func TimeLeft(c *command.Call, expiry, unit int64, relative bool) int64 {
	var n int64
	if relative {
		n = expiry - c.Present()
	} else {
		n = c.DateOf(expiry)
	}
	return n/unit + (n%unit+unit/2)/unit
}

// BadExpireTime returns the error of a command for an expiry out of range.
func BadExpireTime(command string) string {
	return fmt.Sprintf("ERR invalid expire time in '%s' command", command)
}
