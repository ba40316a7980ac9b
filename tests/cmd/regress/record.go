package main

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
)

// recordPath is the file of the recorded counts, from the root of the repository.
const recordPath = "tests/cmd/regress/testdata/counts.tsv"

//go:embed testdata/counts.tsv
var recordedCounts string

const (
	recordHeader = "# Written by go run ./tests/cmd/regress -record.\n# case\trelease\tslots\tlog bytes\tdigest of replies, or the failure\n"
	failedMark   = "fails: "
)

// record has the outcomes of the releases for each case, the oldest first. They have nothing that depends on the machine.
type record map[string][]outcome

func parseRecord(text string) (record, error) {
	r := make(record)
	for i, line := range strings.Split(text, "\n") {
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		name, o, err := parseCounts(line)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w: remove the line, and run make regress-record", recordPath, i+1, err)
		}
		r[name] = append(r[name], o)
	}
	return r, nil
}

func parseCounts(line string) (name string, o outcome, err error) {
	fields := strings.Split(line, "\t")
	if len(fields) != 5 {
		return "", o, fmt.Errorf("%d fields in place of 5", len(fields))
	}
	o.build = fields[1]
	if text, failed := strings.CutPrefix(fields[4], failedMark); failed {
		o.failures = []string{text}
	} else {
		_, err = fmt.Sscanf(strings.Join(fields[2:], " "), "%d %d %x", &o.slots, &o.logBytes, &o.digest)
	}
	return fields[0], o, err
}

// format returns the file for these cases, and so drops those that no longer exist.
func (r record) format(cases []testCase) string {
	var out strings.Builder
	out.WriteString(recordHeader)
	for _, c := range cases {
		for _, o := range r[c.String()] {
			if o.failed() {
				fmt.Fprintf(&out, "%v\t%s\t-\t-\t%s%.80s\n", c, o.build, failedMark, strings.Join(strings.Fields(o.failures[0]), " "))
			} else {
				fmt.Fprintf(&out, "%v\t%s\t%d\t%d\t%08x\n", c, o.build, o.slots, o.logBytes, o.digest)
			}
		}
	}
	return out.String()
}

// update replaces the outcomes of the cases that have run.
func (r record) update(rows []row) {
	for _, row := range rows {
		r[row.String()] = row.releases
	}
}

// covers returns an error if a case has no counts.
func (r record) covers(cases []testCase) error {
	var missing []string
	for _, c := range cases {
		if len(r[c.String()]) == 0 {
			missing = append(missing, c.name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("%s lacks programs: record them on the last two releases with make regress-record RUN='^(%s)$'",
		recordPath, strings.Join(slices.Compact(missing), "|"))
}
