package everycommand

import (
	"slices"
	"strconv"
	"strings"
)

// call is a command with its arguments. It has marks for the words that each case fills in.
type call []string

// The marks. The other words that begin with this sign are variables (variables.go).
const (
	sourceMark      = "@key"
	destinationMark = "@destination"
	secondsMark     = "@seconds" // the timeout of a blocking command
	millisMark      = "@milliseconds"
)

func isKey(word string) bool     { return word == sourceMark || word == destinationMark }
func isTimeout(word string) bool { return word == secondsMark || word == millisMark }

// keys returns the marks of the call's keys.
func (c call) keys() []string {
	return slices.DeleteFunc(slices.Clone(c), func(word string) bool { return !isKey(word) })
}

// callsOf returns the calls of a command. The first one is plain: it has no option.
func callsOf(c *command) (calls []call) {
	if !slices.Contains(onlyExamples, c.name) {
		name := strings.Fields(strings.ToUpper(c.name))
		double, single := generator{c, 2}, generator{c, 1}
		for _, arguments := range append(double.sequence(c.parameters, 0), single.sequence(c.parameters, 0)[0]) {
			calls = appendNew(calls, slices.Concat(name, arguments))
		}
	}
	for _, example := range examples[c.name] {
		calls = appendNew(calls, strings.Fields(example))
	}
	return calls
}

func appendNew(calls []call, c call) []call {
	if slices.ContainsFunc(calls, func(other call) bool { return slices.Equal(c, other) }) {
		return calls
	}
	return append(calls, c)
}

// generator turns a syntax into lists of words. Each method returns the plain list first. Each further list differs from it in one
// place, so their number grows only with the length of the syntax.
type generator struct {
	command *command
	repeats int // of each part that may repeat
}

// sequence returns the lists for parameters in a row. turn counts the repetitions, each of which takes other words.
func (g generator) sequence(parameters []parameter, turn int) []call {
	choices, plain := make([][]call, len(parameters)), make([]call, len(parameters))
	for i := range parameters {
		choices[i] = g.parameter(&parameters[i], turn)
		plain[i] = choices[i][0]
	}
	all := []call{slices.Concat(plain...)}
	for i := range parameters {
		for _, choice := range choices[i][1:] {
			parts := slices.Clone(plain)
			parts[i] = choice
			all = append(all, slices.Concat(parts...))
		}
	}
	return all
}

func (g generator) parameter(p *parameter, turn int) (all []call) {
	if p.has("optional") {
		all = append(all, nil)
	}
	var token, repetition call
	if p.token != "" || p.kind == "pure-token" {
		token = call{p.token}
	}
	if p.has("multiple") && g.repeats > 1 {
		repetition = g.value(p, turn+1)[0]
	}
	if p.has("multiple_token") && repetition != nil {
		repetition = slices.Concat(token, repetition)
	}
	for _, value := range g.value(p, turn) {
		all = append(all, slices.Concat(token, value, repetition))
	}
	return all
}

// value returns the lists for one occurrence of a parameter, without its token.
func (g generator) value(p *parameter, turn int) (all []call) {
	switch {
	case p.kind == "pure-token":
		return []call{nil}
	case p.kind == "block":
		return g.sequence(p.parts, turn)
	case p.kind == "oneof":
		for i := range p.parts {
			all = append(all, g.parameter(&p.parts[i], turn)...)
		}
		return all
	case p.kind == "key" && strings.HasPrefix(p.name, "dest"):
		return []call{{destinationMark}}
	case p.kind == "key":
		return []call{{sourceMark}}
	case slices.Contains(counters, p.name), g.command.group == "search" && p.name == "count":
		return []call{{strconv.Itoa(g.repeats)}}
	}
	words := wordsFor(g.command, p)
	for i := range words {
		all = append(all, call{words[(turn+i)%len(words)]})
	}
	return all
}
