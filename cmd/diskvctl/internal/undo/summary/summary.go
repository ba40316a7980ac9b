// Package summary turns the findings of an undo into a few lines.
//
// One accident can have a million findings, and the one that matters must not drown in them. So findings with the same reason
// are summed up by the families of their keys. Risks come first, and are never cut. The other findings share the lines that are left.
// The memory does not depend on the number of keys, except for risks that each need their own line.
package summary

import (
	"fmt"
	"slices"
	"strings"

	"diskv/cmd/diskvctl/internal/undo"
	"diskv/cmd/internal/cli"
)

// Risk is one line of the risks.
type Risk struct {
	Kind   undo.Risk `json:"kind"`
	Count  int       `json:"count"`            // of jobs, elements, fields or keys; 0: unknown
	Keys   int       `json:"keys"`             // 0: Text names the subject
	Family string    `json:"family,omitempty"` // of several keys
	DB     *int      `json:"db,omitempty"`
	Key    string    `json:"key,omitempty"` // the one that Text is about, quoted as in Go
	Text   string    `json:"text"`
}

// step is the kind of the keys that an undo writes.
const step undo.Kind = "step"

// reasonName is what the findings of a reason have in common.
type reasonName struct {
	kind   undo.Kind
	risk   undo.Risk
	reason string
	hasKey bool
}

// reason has the findings that differ only in names and numbers.
type reason struct {
	reasonName
	count    int
	first    []undo.Finding
	families families
}

// Summary collects findings. Its zero value names no keys beside its examples.
type Summary struct {
	// Named is the number of the keys of each reason that get a line of their own. With that, no reason is cut.
	Named int

	reasons []*reason
	byName  map[reasonName]*reason
}

// linesOfReason is the most lines for a reason that is no risk.
const linesOfReason = 4

// Add adds a finding, and returns how many its reason has by now.
func (s *Summary) Add(f undo.Finding) int {
	name := reasonName{f.Kind, f.Risk, f.Reason, f.Key != nil}
	r := s.byName[name]
	if r == nil || f.Risk != "" && (f.Reason == "" || f.Key == nil) {
		r = &reason{reasonName: name, families: newFamilies()}
		s.reasons = append(s.reasons, r)
		if s.byName == nil {
			s.byName = map[reasonName]*reason{}
		}
		s.byName[name] = r
	}
	r.count++
	r.families.add(f)
	if len(r.first) < max(s.Named, linesOfReason) {
		r.first = append(r.first, f)
	}
	return r.count
}

// AddStep adds a key that the undo writes.
func (s *Summary) AddStep(st undo.Step) {
	verb, _, _ := strings.Cut(st.Action, " ")
	s.Add(undo.Finding{Kind: step, DB: st.DB, Key: st.Key, Text: st.Action, Reason: verb})
}

// Risks returns the risks.
func (s *Summary) Risks() (risks []Risk) {
	for _, r := range s.reasons {
		if r.risk == "" {
			continue
		}
		for _, f := range r.families.list(maxFamilies) {
			risk := Risk{Kind: r.risk, Count: f.count, Text: f.example.Text}
			if r.hasKey {
				risk.Keys = f.keys
				risk.DB = &f.example.DB
				risk.Key = fmt.Sprintf("%q", f.example.Key)
			}
			if f.keys > 1 {
				risk.Family = f.name
			}
			risks = append(risks, risk)
		}
	}
	return risks
}

// Lines returns the risks, the other findings and the steps. It has more lines than asked for only if the risks or the names need them.
func (s *Summary) Lines(most int) []string {
	if s.Named > 0 {
		return s.namingLines()
	}
	var risks, findings, steps []string
	for each := linesOfReason; each > 0; each-- {
		risks, findings, steps = nil, nil, nil
		for _, r := range s.reasons {
			switch {
			case r.risk != "":
				risks = append(risks, r.lines(maxFamilies)...)
			case r.kind == step:
				steps = append(steps, r.lines(each)...)
			default:
				findings = append(findings, r.lines(each)...)
			}
		}
		if len(findings)+len(steps) <= max(most-len(risks), leastLines) {
			return slices.Concat(risks, findings, steps)
		}
	}
	shown := max(max(most-len(risks), leastLines)-len(steps)-1, 0)
	more := fmt.Sprintf("and findings with %s, which --list 10 shows", cli.Count(len(findings)-shown, "other reason"))
	return slices.Concat(risks, findings[:shown], []string{more}, steps)
}

// leastLines is what the risks leave to the other findings and the steps.
const leastLines = 8

// namingLines is Lines with the first keys of each reason.
func (s *Summary) namingLines() []string {
	var risks, findings, steps []string
	unnamed := 0
	for _, r := range s.reasons {
		lines, most := &findings, linesOfReason
		if r.risk != "" {
			lines, most = &risks, maxFamilies
		} else if r.kind == step {
			lines = &steps
		}
		named := r.first[:min(len(r.first), s.Named)]
		for _, f := range r.families.list(most) {
			if r.hasKey && r.count > len(named) && (f.keys > 1 || r.risk != "") {
				*lines = append(*lines, r.label()+f.String())
			}
		}
		for _, f := range named {
			if line := r.label() + describe(f); !slices.Contains((*lines)[max(len(*lines)-most, 0):], line) {
				*lines = append(*lines, line)
			}
		}
		if r.kind != step {
			unnamed += r.count - len(named)
		}
	}
	if unnamed > 0 {
		findings = append(findings, fmt.Sprintf("and %s, which a larger --list shows", cli.Count(unnamed, "more finding")))
	}
	return slices.Concat(risks, findings, steps)
}

// label returns the beginning of each line.
func (r *reason) label() string {
	switch {
	case r.risk != "":
		return "risk: "
	case r.kind == step:
		return "  "
	}
	return string(r.kind) + ": "
}

// lines sums the findings up in at most some lines.
func (r *reason) lines(most int) (lines []string) {
	if r.hasKey {
		for _, f := range r.families.list(most) {
			lines = append(lines, r.label()+f.String())
		}
		return lines
	}
	for _, f := range r.first[:min(len(r.first), most)] {
		lines = append(lines, r.label()+f.Text)
	}
	if more := r.count - len(lines); more > 0 {
		lines[len(lines)-1] += fmt.Sprintf(" (and %d more, which --list shows)", more)
	}
	return lines
}

func describe(f undo.Finding) string {
	if f.Key == nil {
		return f.Text
	}
	return fmt.Sprintf("db %d key %.200q: %s", f.DB, f.Key, f.Text)
}

func (f *familySum) String() string {
	if f.keys == 1 {
		return describe(f.example)
	}
	text := cli.Count(f.keys, "key")
	if f.isRest {
		text = cli.Count(f.keys, "other key")
	} else if f.name != "*" {
		text += " " + f.name
	}
	if f.count > f.keys {
		text += fmt.Sprintf(" with %d elements at risk", f.count)
	}
	return text + ", such as " + describe(f.example)
}
