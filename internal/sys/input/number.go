package input

import (
	"errors"
	"math/big"
	"regexp"
	"strings"
	"time"
)

// Bool reads true or false, yes or no, on or off, 1 or 0.
func Bool(s string) (bool, error) {
	switch strings.ToLower(Clean(s)) {
	case "true", "t", "yes", "on", "1":
		return true, nil
	case "false", "f", "no", "off", "0":
		return false, nil
	}
	return false, errors.New("must be true or false")
}

var leadingZeros = regexp.MustCompile(`^([+-]?)0[0_]*([0-9])`)

// Integer reads a whole number. Leading zeros do not make it octal; 0x, 0o and 0b select a base.
func Integer(s string) (*big.Int, error) {
	n, ok := new(big.Int).SetString(leadingZeros.ReplaceAllString(Clean(s), "$1$2"), 0)
	if !ok {
		return nil, errors.New("must be an integer without a unit")
	}
	return n, nil
}

// sizeUnits has the meanings of Redis, and the binary units of IEC and Kubernetes.
var sizeUnits = map[string]int64{
	"b": 1, "byte": 1, "bytes": 1,
	"k": 1e3, "kb": 1 << 10, "ki": 1 << 10, "kib": 1 << 10,
	"m": 1e6, "mb": 1 << 20, "mi": 1 << 20, "mib": 1 << 20,
	"g": 1e9, "gb": 1 << 30, "gi": 1 << 30, "gib": 1 << 30,
	"t": 1e12, "tb": 1 << 40, "ti": 1 << 40, "tib": 1 << 40,
}

const day = 24 * time.Hour

// timeUnits lacks months and years, whose lengths vary.
var timeUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond,
	"ms": time.Millisecond, "msec": time.Millisecond, "millisecond": time.Millisecond, "milliseconds": time.Millisecond,
	"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": day, "day": day, "days": day, "w": 7 * day, "week": 7 * day, "weeks": 7 * day,
}

// quantity matches a decimal number and its unit at the start of a text.
var quantity = regexp.MustCompile(`^([0-9]+\.?[0-9]*|\.[0-9]+)[\s\p{Zs}]*(\pL+)[\s\p{Zs}]*`)

// scale multiplies a decimal number by a unit, and rounds down.
func scale(number string, unit int64) *big.Int {
	whole, fraction, _ := strings.Cut(number, ".")
	n, _ := new(big.Int).SetString(whole+fraction, 10)
	n.Mul(n, big.NewInt(unit))
	return n.Quo(n, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(len(fraction))), nil))
}

var (
	errSize     = errors.New("must be a size such as 1048576, 512mb or 2GiB")
	errDuration = errors.New("must be a duration such as 100ms or 5s")
)

// Size reads a number of bytes, with or without a unit.
func Size(s string) (int64, error) {
	n, err := Integer(s)
	if err != nil {
		m := quantity.FindStringSubmatch(strings.ToLower(Clean(s)))
		if m == nil || len(m[0]) != len(Clean(s)) || sizeUnits[m[2]] == 0 {
			return 0, errSize
		}
		n = scale(m[1], sizeUnits[m[2]])
	}
	if !n.IsInt64() {
		return 0, errors.New("must be below 8388608 TiB")
	}
	return n.Int64(), nil
}

// Duration reads numbers with units, such as 1h30m or 7 days. Only 0 needs no unit.
func Duration(s string) (time.Duration, error) {
	s = Clean(s)
	if d, err := time.ParseDuration(s); err == nil {
		return d, nil
	}
	s, negative := strings.CutPrefix(s, "-")
	sum := new(big.Int)
	for more := true; more; more = s != "" {
		m := quantity.FindStringSubmatch(s)
		switch {
		case m == nil || timeUnits[strings.ToLower(m[2])] == 0:
			return 0, errDuration
		case m[2] == "M":
			return 0, errors.New("the unit M may mean minutes or months: write m for minutes, or d for days")
		}
		sum.Add(sum, scale(m[1], int64(timeUnits[strings.ToLower(m[2])])))
		s = s[len(m[0]):]
	}
	if !sum.IsInt64() {
		return 0, errors.New("must be below 292 years")
	}
	if negative {
		sum.Neg(sum)
	}
	return time.Duration(sum.Int64()), nil
}
