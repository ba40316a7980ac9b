package origin_test

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/golden"
	"diskv/internal/state/clienttag"
	"diskv/internal/state/origin"
)

var goldenPipeline = golden.Hex(`
	4f 0b            // tag, pipeline
	0700000000000000 // origin
	0200000000000000 // number of the first command
	0900000000000000 // seen
	0100 61
	0200 6263`)

func TestPipelineMeansItsCommandsWithConsecutiveNumbers(t *testing.T) {
	h := origin.Head{Kind: origin.Command, Origin: 7, Number: 2, Seen: 9}
	p, ok := origin.ReadPipeline(goldenPipeline)
	require.True(t, ok)
	h.Number++
	require.Equal(t, [][]byte{goldenHead, h.Append(nil, []byte("bc"))}, p.Unpack(nil, nil))
	for n := range goldenPipeline {
		_, ok := origin.ReadPipeline(goldenPipeline[:n])
		require.Equal(t, n == len(goldenPipeline)-4, ok, "cut at %d", n)
	}
}

var goldenTaggedPipeline = golden.Hex(`
	4f 0c            // tag, pipeline with a client
	0700000000000000 // origin
	0200000000000000 // number of the first command
	0900000000000000 // seen
	05 03 01 683a31 6e
	0100 61
	0200 6263`)

func TestPipelineHasItsClientOnce(t *testing.T) {
	h, client := origin.Head{Kind: origin.Command, Origin: 7, Number: 2, Seen: 9}, clienttag.New("h:1", "n")
	p, ok := origin.ReadPipeline(goldenTaggedPipeline)
	require.True(t, ok)
	first := append(h.Append(nil, client), 'a')
	h.Number++
	require.Equal(t, [][]byte{first, append(h.Append(nil, client), "bc"...)}, p.Unpack(nil, nil))
	for n := range goldenTaggedPipeline {
		_, ok := origin.ReadPipeline(goldenTaggedPipeline[:n])
		require.Equal(t, n == len(goldenTaggedPipeline)-4, ok, "cut at %d", n)
	}
}

func FuzzReadPipeline(f *testing.F) {
	f.Add(goldenTaggedPipeline)
	f.Add(goldenPipeline)
	f.Add(append(bytes.Clone(goldenPipeline), 0, 0))
	f.Fuzz(func(t *testing.T, frame []byte) {
		p, ok := origin.ReadPipeline(frame)
		if !ok {
			return
		}
		memory := make([]byte, p.UnpackedBytes())
		commands := p.Unpack(nil, memory)
		require.Equal(t, memory, bytes.Join(commands, nil))
		first, _, _ := origin.Cut(commands[0])
		var client clienttag.Tag
		if frame[1] == goldenTaggedPipeline[1] {
			client, _ = clienttag.Cut(frame[origin.HeadBytes:])
		}
		again := bytes.Clone(frame[:origin.HeadBytes+len(client)])
		for i, command := range commands {
			h, body, _ := origin.Cut(command)
			require.Equal(t, first.Number+uint64(i), h.Number)
			require.True(t, bytes.HasPrefix(body, client))
			again = binary.LittleEndian.AppendUint16(again, uint16(len(body)-len(client)))
			again = append(again, body[len(client):]...)
		}
		require.Equal(t, frame, again)
	})
}
