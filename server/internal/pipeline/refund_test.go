package pipeline

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/server/internal/command"
)

func TestRefundOfMoreThanAMillionElements(t *testing.T) {
	p, _ := kv.Prepare(command.Args("BLMPOP", "0", "1", "jobs", "LEFT", "COUNT", "1100000"))
	reply := "*2\r\n$4\r\njobs\r\n*1100000\r\n" + strings.Repeat("$1\r\nx\r\n", 1_100_000)
	words := len(refundOf(new(p.Wait()), []byte(reply)))
	require.Equal(t, 2+1_100_000, words)
}
