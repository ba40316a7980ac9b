package summary

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/cmd/diskvctl/internal/undo"
)

func conflict(key, reason string) undo.Finding {
	return undo.Finding{Kind: undo.Conflict, Key: []byte(key), Text: reason, Reason: reason}
}

func TestKeysAreSummedUpByTheNarrowestFamilyThatFits(t *testing.T) {
	word := func(i int) string { return string([]byte{'a' + byte(i%26), 'a' + byte(i/26)}) }
	for want, name := range map[string]func(int) string{
		"100 keys user:<n>,":      func(i int) string { return fmt.Sprint("user:", i) },
		"100 keys order<n>,":      func(i int) string { return fmt.Sprint("order", i) },
		"100 keys user:<n>:cart,": func(i int) string { return fmt.Sprint("user:", i, ":cart") },
		"100 keys session:<id>,":  func(i int) string { return fmt.Sprint("session:", i, word(i)) },
		"100 keys user:<id>,":     func(i int) string { return "user:" + word(i) },
		"100 keys user:*,":        func(i int) string { return "user:" + word(i) + ":cart" },
		"100 keys,":               func(i int) string { return word(i) + ":cart" },
	} {
		var s Summary
		for i := range 100 {
			s.Add(conflict(name(i), "changed"))
		}
		require.Equal(t, []string{fmt.Sprintf("conflict: %s such as db 0 key %q: changed", want, name(0))}, s.Lines(20))
	}
}

func TestRisksComeFirstAndAreNeverCut(t *testing.T) {
	for _, named := range []int{0, 1} {
		s := Summary{Named: named}
		for i := range 1000 {
			s.Add(conflict(fmt.Sprint("user:", i), fmt.Sprint("reason ", i%50)))
		}
		for i := range 40 {
			s.Add(undo.Finding{Key: fmt.Append(nil, "stream:", i), Text: "runs again", Risk: undo.RunAgain, Count: 2})
			s.Add(undo.Finding{Key: fmt.Append(nil, "lock:", i), Text: "no deadline", Reason: "deadline", Risk: undo.LostDeadline, Count: 1})
		}
		lines := s.Lines(20)
		risks := strings.Join(lines[:41+named], "\n")
		require.Equal(t, 41+named, strings.Count(risks, "risk: "))
		require.Contains(t, risks, `"stream:39": runs again`)
		require.Contains(t, risks, "40 keys lock:<n>")
		require.Len(t, s.Risks(), 41)
		require.Equal(t, Risk{undo.LostDeadline, 40, 40, "lock:<n>", new(0), `"lock:0"`, "no deadline"}, s.Risks()[1])
	}
}

func TestOtherFindingsFitTheirLines(t *testing.T) {
	for _, reasons := range []int{1, 5, 12, 60} {
		var s Summary
		for i := range 3000 {
			s.Add(conflict(fmt.Sprintf("%c:%d", 'a'+i%7, i), fmt.Sprint("reason ", i%reasons)))
			s.AddStep(undo.Step{Key: fmt.Appendf(nil, "%c:%d", 'a'+i%7, i), Action: "restore"})
		}
		lines := s.Lines(15)
		require.LessOrEqual(t, len(lines), 15)
		require.Equal(t, reasons > 14, strings.Contains(strings.Join(lines, "\n"), "other reasons"))
		require.Contains(t, lines[len(lines)-1], "restore")
	}
}

func TestNamedKeysAreLimitedWithinEachReason(t *testing.T) {
	s := Summary{Named: 2}
	for i := range 5 {
		s.Add(conflict(fmt.Sprint("k:", i), "common"))
	}
	s.Add(conflict("last", "rare"))
	require.Equal(t, []string{
		`conflict: 5 keys k:<n>, such as db 0 key "k:0": common`,
		`conflict: db 0 key "k:0": common`,
		`conflict: db 0 key "k:1": common`,
		`conflict: db 0 key "last": rare`,
		"and 3 more findings, which a larger --list shows",
	}, s.Lines(1))
}
