package goldenlog

import (
	"fmt"

	"diskv/kv"
	"diskv/shard"
)

// Replay applies a chapter, and returns the first difference from its results. Every second
// image replaces its store, as in a restart.
func Replay(c *Chapter) error {
	machines := map[shard.GroupID]*Machine{}
	images := 0
	for i := range c.Slots {
		s := &c.Slots[i]
		if machines[s.Group] == nil {
			machines[s.Group] = NewMachine(s.Group, c.Level)
		}
		err := machines[s.Group].replay(s)
		if err == nil && s.Image != nil {
			images++
			if images%2 == 0 {
				machines[s.Group], err = machines[s.Group].Restored()
			}
		}
		if err != nil {
			return fmt.Errorf("log %q of level %v, group %d, slot %d: %w", c.Name, c.Level, s.Group, s.Number, err)
		}
	}
	return nil
}

func (m *Machine) replay(s *Slot) error {
	m.Begin(s)
	for _, c := range s.Commands {
		if got, _ := m.Apply(c.Entry); got != c.Result {
			return differs(describe(c.Entry), c.Result, got)
		}
	}
	if got := m.State(); got != s.State {
		what := "the state"
		for _, c := range s.Commands {
			what += ", after " + describe(c.Entry)
		}
		return differs(what, s.State, got)
	}
	if s.Image == nil {
		return nil
	}
	if got := m.Image(); *got != *s.Image {
		return differs("the image", *s.Image, *got)
	}
	return nil
}

func differs(what string, recorded, got any) error {
	return fmt.Errorf("%s\nrecorded: %#v\ntoday:    %#v\nkeep the old behaviour at this level, and let a new level switch on the new one", what, recorded, got)
}

func describe(entry []byte) string {
	if m, err := kv.MigrationFormat.Describe(entry); err == nil {
		return "the migration command " + m.Name
	}
	c, err := kv.DecodeCommand(entry)
	if err != nil {
		return fmt.Sprintf("the entry %.32x", entry)
	}
	text := fmt.Sprintf("%.80q of user %q", c.Args[:min(len(c.Args), 16)], c.User)
	if c.Session.IsValid() {
		text += fmt.Sprintf(", operation %d of session %v", c.Seq, c.Session)
	}
	return text
}
