package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
)

// command is a request with its right reply.
type command struct {
	words []string
	want  any // see [matches]
}

// commands is a part of a pipeline.
type commands []command

// cmd returns one command. Its head is split at spaces. An argument is a string, a number, or a []string with several.
func cmd(head string, args ...any) commands {
	words := strings.Fields(head)
	for _, arg := range args {
		switch arg := arg.(type) {
		case string:
			words = append(words, arg)
		case []string:
			words = append(words, arg...)
		default:
			words = append(words, fmt.Sprint(arg))
		}
	}
	return commands{{words, asReleased{}}}
}

// gets sets the right reply of the last command.
func (c commands) gets(want any) commands {
	c[len(c)-1].want = want
	return c
}

// join returns its parts in a row.
func join(parts ...commands) commands { return slices.Concat(parts...) }

// each returns the parts for 0 to n-1 in a row.
func each(n int, part func(i int) commands) (all commands) {
	for i := range n {
		all = append(all, part(i)...)
	}
	return all
}

// multi returns a transaction. EXEC must have the right reply for each of its commands.
func multi(parts ...commands) commands {
	queued := join(parts...)
	results := make([]any, len(queued))
	for i := range queued {
		results[i] = queued[i].want
		queued[i].want = "QUEUED"
	}
	return join(cmd("MULTI").gets("OK"), queued, cmd("EXEC").gets(results))
}

func (c commands) encode() (out []byte) {
	for _, command := range c {
		out = resp.AppendStrings(resp.AppendArray(out, len(command.words)), command.words...)
	}
	return out
}

// key returns a name such as user:7:cart.
func key(prefix string, parts ...any) string {
	for _, part := range parts {
		prefix += ":" + fmt.Sprint(part)
	}
	return prefix
}

// keys returns n names with consecutive numbers.
func keys(prefix string, first, n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = prefix + ":" + strconv.Itoa(first+i)
	}
	return names
}

// value returns a text of a size that differs for each number.
func value(number, size int) string {
	word := fmt.Sprintf("%08d ", number)
	return strings.Repeat(word, size/len(word)+1)[:size]
}

// dice returns the same random numbers in each run.
func dice() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }
