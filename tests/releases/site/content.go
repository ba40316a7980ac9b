package site

import (
	"errors"
	"fmt"

	"diskv/internal/golden"
	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

// Ask sends the commands of a script over one connection, and returns it with their replies.
func Ask(m *process.Member, script golden.Script) (golden.Script, error) {
	c, err := m.Dial()
	if err != nil {
		return script, err
	}
	defer c.Close()
	answered := golden.Script{Name: script.Name}
	for _, step := range script.Steps {
		v, err := Do(c, step.Line)
		if _, refused := errors.AsType[resp.ErrorReply](err); err != nil && !refused {
			return script, fmt.Errorf("%s at %s: %w", step.Line, m.Name, err)
		}
		step.Reply = golden.OneLine(string(resp.AppendValue(nil, v)))
		answered.Steps = append(answered.Steps, step)
	}
	return answered, nil
}

// Do sends a line with quotes as in redis-cli, and more arguments.
func Do(c *process.Conn, line string, more ...string) (resp.Value, error) {
	words, ok := resp.SplitInline([]byte(line))
	if !ok {
		return resp.Value{}, fmt.Errorf("unbalanced quotes: %s", line)
	}
	var args []string
	for _, word := range words {
		args = append(args, string(word))
	}
	return c.Do(append(args, more...)...)
}
