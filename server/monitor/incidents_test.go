package monitor

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/health"
	"diskv/tests/support/surveys"
)

func TestPagesOfRecordedIncidents(t *testing.T) {
	for _, incident := range surveys.Incidents {
		answers := incident.Answers(t)
		for _, self := range answers {
			if self.Report == nil {
				continue
			}
			own, err := decodeReport(self.Report)
			require.NoError(t, err)
			s := &survey{own: own, answers: make(map[string]answer)}
			for _, address := range s.unasked() {
				a := answers[slices.IndexFunc(answers, func(a surveys.Answer) bool { return a.Address == address })]
				var err error
				if a.Report == nil {
					err = errors.New(cmp.Or(a.Refusal, "connection refused"))
				}
				s.take(address, a.Report, err)
			}
			c := s.cluster()
			got := surveys.Incident{Name: incident.Name, Serving: c.Groups[0].Serving}
			var states []string
			for _, m := range c.Groups[0].Members {
				states = append(states, string(m.State))
			}
			got.States = strings.Join(states, ", ")
			if c.Condition != health.Healthy {
				got.Finding = c.Findings[0].Kind
			}
			require.Equal(t, incident, got, self.Address)
		}
	}
}
