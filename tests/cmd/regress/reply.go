package main

import (
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
)

// asReleased stands for the reply that the releases give.
type asReleased struct{}

// refusal is the beginning of an error that a program expects.
type refusal string

// rule judges a reply that depends on time, chance or other clients.
type rule func(resp.Value) bool

var (
	anything rule = func(resp.Value) bool { return true }
	present  rule = func(v resp.Value) bool { return !v.IsNull() }
	positive rule = func(v resp.Value) bool { return v.Int > 0 }
)

// ofLength accepts a list of n elements.
func ofLength(n int) rule { return func(v resp.Value) bool { return len(v.Elems) == n } }

// list is the right reply for an array, whose elements may be of different kinds.
func list(elements ...any) []any { return elements }

// matches reports whether a reply is right, and adds the parts that are left to the releases to the digest.
// want is nil, an int, a string, a []string, a [list], a [rule], a [refusal] or [asReleased].
func matches(got resp.Value, want any, digest *uint32) bool {
	switch want := want.(type) {
	case nil:
		return got.IsNull()
	case int:
		return got.Kind == resp.KindInt && got.Int == int64(want)
	case string:
		return (got.Kind == resp.KindBulk || got.Kind == resp.KindSimple) && string(got.Str) == want
	case []string:
		return elementsMatch(got, want, digest)
	case []any:
		return elementsMatch(got, want, digest)
	case rule:
		return want(got)
	case refusal:
		return got.Err() != nil && strings.HasPrefix(string(got.Str), string(want))
	case asReleased:
		*digest = crc32.Update(*digest, crc32.IEEETable, resp.AppendValue(nil, got))
		return true
	}
	panic(fmt.Sprintf("a reply cannot be a %T", want))
}

func elementsMatch[T any](got resp.Value, want []T, digest *uint32) bool {
	if !isList(got) || len(got.Elems) != len(want) {
		return false
	}
	for i, element := range got.Elems {
		if !matches(element, want[i], digest) {
			return false
		}
	}
	return true
}

func isList(v resp.Value) bool {
	return v.Kind == resp.KindArray || v.Kind == resp.KindPush || v.Kind == resp.KindMap || v.Kind == resp.KindSet
}

// errorIn returns the first error in a reply, which may be nested, as in the reply of EXEC.
func errorIn(v resp.Value) error {
	for _, element := range v.Elems {
		if err := errorIn(element); err != nil {
			return err
		}
	}
	return v.Err()
}

// describe returns the beginning of a reply.
func describe(v resp.Value) string {
	const mostElements = 4
	switch {
	case v.IsNull():
		return "nil"
	case v.Kind == resp.KindInt || v.Kind == resp.KindBool:
		return strconv.FormatInt(v.Int, 10)
	case !isList(v):
		return fmt.Sprintf("%.30q", v.Str)
	}
	var parts []string
	for _, element := range v.Elems[:min(len(v.Elems), mostElements)] {
		parts = append(parts, describe(element))
	}
	if len(v.Elems) > mostElements {
		parts = append(parts, fmt.Sprintf("and %d more", len(v.Elems)-mostElements))
	}
	return "[" + strings.Join(parts, " ") + "]"
}
