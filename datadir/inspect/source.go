package inspect

import (
	"fmt"

	"diskv/internal/state/upstream"
	"diskv/kv"
)

// step describes a step of the link to a source, with the commands that it carries.
func (d *describer) step(c *Command, encoded []byte) {
	c.Name = "SOURCE"
	step, err := upstream.DecodeStep(encoded)
	if err != nil {
		c.Problem = err.Error()
		return
	}
	c.Args = words(fmt.Sprintf("%v link %d step %d", step.Kind, step.Link, step.Number))
	c.sweeps = step.Kind == upstream.Switch || step.Kind == upstream.Discard
	if step.Text != "" {
		c.Args = append(c.Args, d.text([]byte(step.Text)))
	}
	if step.Kind == upstream.Begin {
		c.Args = append(c.Args, words(fmt.Sprint("offset ", step.Offset))...)
	}
	for _, u := range step.Units {
		for _, args := range u.Commands {
			var part Command
			d.name(&part, args)
			c.Commands = append(c.Commands, part)
			c.sweeps = c.sweeps || part.sweeps
			c.scripted = c.scripted || part.scripted
			if r, refusal := kv.Commands().Resolve(args); refusal == "" {
				c.keys = append(c.keys, r.Spec.Keys(args)...)
			}
		}
	}
}
