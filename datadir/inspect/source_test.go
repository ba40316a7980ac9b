package inspect

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/state/upstream"
	"diskv/kv"
)

func TestCommandsOfASource(t *testing.T) {
	d, split := &describer{show: -1}, func(line string) [][]byte { return bytes.Fields([]byte(line)) }
	login := d.command((&kv.Command{Args: split("DISKV.SOURCELOGIN PASSWORD hunter2")}).Append(nil))
	require.Equal(t, "DISKV.SOURCELOGIN PASSWORD (redacted)", login.line(&palette{}))

	link := upstream.Link{Number: 7}
	link.Add(&upstream.Unit{Commands: [][][]byte{split("INCR a"), split("DEL b")}})
	step := d.command(link.Next(upstream.Step{Kind: upstream.Apply}))
	require.Equal(t, "SOURCE apply link 7 step 1 { INCR a; DEL b }", step.line(&palette{}))
	require.Equal(t, split("a b"), step.keys)
}
