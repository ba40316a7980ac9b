package admin

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/state/settingdef"
)

// configInfo implements CONFIG INFO pattern ...
func (s *Service) configInfo(c Conn, args [][]byte) {
	found := make(map[string]*setting)
	for shown, p := range s.matching(args[2:]) {
		found[strings.ToLower(shown)] = p
	}
	out := resp.AppendArray(nil, len(found))
	for _, name := range slices.Sorted(maps.Keys(found)) {
		out = found[name].appendInfo(out, name)
	}
	c.Reply(out)
}

// appendInfo appends the description of a setting under one of its names.
func (p *setting) appendInfo(out []byte, name string) []byte {
	d, other := p.domain(), p.alias
	if name == p.alias {
		other = p.name
	}
	fields := resp.AppendStrings(nil, "name", name, "type", d.kind, "flags")
	fields, count := appendList(fields, p.flags(name)), 3
	if other != "" {
		fields = resp.AppendStrings(fields, "alias", other)
		count++
	}
	if d.field != "" {
		fields = appendList(resp.AppendStrings(fields, d.field), d.values)
		count++
	}
	return append(resp.AppendMap(out, count), fields...)
}

func appendList(out []byte, words []string) []byte {
	return resp.AppendStrings(resp.AppendArray(out, len(words)), words...)
}

// flags returns Valkey's flags for a setting under one of its names.
func (p *setting) flags(name string) (words []string) {
	add := func(word string, applies bool) {
		if applies {
			words = append(words, word)
		}
	}
	add("immutable", p.startOnly || p.set == nil && p.group == nil && p.fits == nil)
	add("sensitive", p.secret)
	add("multi-arg", p.list)
	add("hidden", p.hidden)
	add("alias", name == p.alias)
	return words
}

// domain describes the valid values of a setting in the words of CONFIG INFO.
type domain struct {
	kind   string
	field  string // "values" of an enum, "range" of a number, or nothing
	values []string
}

func numbers(low, high int64) domain {
	return domain{"numeric", "range", []string{strconv.FormatInt(low, 10), strconv.FormatInt(high, 10)}}
}

// domain asks the check of a setting for its valid values, which Redis' refusals name. So no second table can disagree with it.
func (p *setting) domain() domain {
	malformed := p.refusal("?")
	if choices, isEnum := strings.CutPrefix(malformed, "argument(s) must be one of the following: "); isEnum {
		return domain{"enum", "values", strings.Split(choices, ", ")}
	}
	for _, extreme := range []int64{math.MinInt64, 0, math.MaxInt64} {
		var low, high int64
		if _, err := fmt.Sscanf(p.refusal(strconv.FormatInt(extreme, 10)), "argument must be between %d and %d", &low, &high); err == nil {
			return numbers(low, high)
		}
	}
	switch {
	case p.list:
		return domain{kind: "special"}
	case malformed == errYesOrNo || p.unit == settingdef.Switch:
		return domain{kind: "bool"}
	case p.unit == settingdef.Text || p.unit == settingdef.Duration:
		return domain{kind: "string"}
	}
	return numbers(0, math.MaxInt64)
}

// refusal returns the reason against a value, or nothing. It applies no value.
func (p *setting) refusal(value string) (wrong string) {
	switch {
	case p.group != nil:
		_, wrong = p.group.Parse([]byte(value))
	case p.set != nil:
		_, wrong = p.set(nil, []byte(value))
	}
	return wrong
}
