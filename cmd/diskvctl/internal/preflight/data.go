package preflight

import (
	"context"
	"fmt"

	"diskv/cmd/diskvctl/internal/importer"
	"diskv/cmd/diskvctl/internal/remote"
	"diskv/internal/bytesize"
	"diskv/internal/health"
	"diskv/internal/release"
	"diskv/internal/state/sizing"
)

// maxListed bounds the findings about single keys, for each verdict.
const maxListed = 20

// data is the result of an import that changes nothing.
type data struct {
	importer.Report
	whole    bool // all keys were read
	findings []Finding
}

// readData passes all keys and libraries of the source through the checks of an import.
func readData(ctx context.Context, m *Move, source, group *remote.Server) (d data) {
	progress := m.Progress
	if progress == nil {
		progress = func(_, _ int64) {}
	}
	target, err := importer.NewTarget(ctx, m.Client, group, m.Timeout)
	if err == nil {
		counts := map[Verdict]int{}
		d.Report, err = importer.Run(ctx, importer.FromServer(source, progress), target, importer.Options{Check: true, Replace: true, Found: func(f importer.Finding) {
			finding := findingOf(f)
			counts[finding.Verdict]++
			if counts[finding.Verdict] <= maxListed {
				d.findings = append(d.findings, finding)
			}
		}})
		for _, v := range []Verdict{Stop, Note} {
			if more := counts[v] - maxListed; more > 0 {
				d.findings = append(d.findings, found(v, "diskvctl import --check lists all", "and %d more", more))
			}
		}
	}
	d.whole = err == nil
	if !d.whole {
		d.findings = append(d.findings, unanswered("fix that", "not all keys and function libraries were checked: %v", err))
	}
	return d
}

func findingOf(f importer.Finding) Finding {
	text := f.String()
	if f.Library != "" {
		text = fmt.Sprintf("function library %.100q: %s", f.Library, f.Text)
	}
	if f.Omitted {
		return Finding{Verdict: Stop, Text: text}
	}
	return Finding{Verdict: Note, Text: text}
}

func (d *data) summary() string {
	if d.Indexes > 0 {
		return fmt.Sprintf("diskv can hold all keys (%d), function libraries (%d) and indexes (%d)", d.Imported, d.Libraries, d.Indexes)
	}
	return fmt.Sprintf("diskv can hold all keys (%d) and function libraries (%d)", d.Imported, d.Libraries)
}

// examineMemory compares the bytes of the source's data in diskv with the room in the group.
func examineMemory(data *importer.Report, g *side) []Finding {
	facts := health.ReadInfo(g.info)
	room, limit, own := facts.Memory.Room, facts.Memory.Cap, facts.Memory.Dataset-facts.Spared()
	needed := data.Memory
	if facts.Values.On {
		needed -= data.Sparable
	}
	lackingDisk := importer.Memory{Groups: []*health.Facts{facts}}.LackingDisk(data)
	text := fmt.Sprintf("the data needs %s, and the group's data limit is %s", bytesize.Format(needed), bytesize.Format(room))
	raise := func(bytes int64) string { // the data grows
		return fmt.Sprintf("start each member with --max-memory %dMiB or more", sizing.Needed(bytes+bytes/8, release.Current)>>20+1)
	}
	switch {
	case needed > room && facts.MayUseDisk() && data.Memory-data.Sparable <= room:
		return []Finding{found(Stop, raise(needed)+", or send the group "+health.TurnOnValues, "%s", text)}
	case needed > room:
		return []Finding{found(Stop, raise(needed), "%s", text)}
	case needed+own > room && g.info["source_state"] == "":
		return []Finding{found(Stop, "delete them, or "+raise(needed+own), "%s, but its own keys take %s until the copy is whole", text, bytesize.Format(own))}
	case lackingDisk > 0 && g.info["source_state"] == "":
		return []Finding{found(Stop, "free some, or enlarge its disks", "the group lacks %s of disk space for the values", bytesize.AtLeast(lackingDisk))}
	case limit == 0 || data.Memory <= limit:
		return []Finding{found(OK, "", "%s", text)}
	}
	effect := "evict keys"
	if g.info["maxmemory_policy"] == "noeviction" {
		effect = "refuse writes"
	}
	return []Finding{found(Warn, "raise maxmemory", "%s, but with its maxmemory of %s it would %s after the switch", text, bytesize.Format(limit), effect)}
}
