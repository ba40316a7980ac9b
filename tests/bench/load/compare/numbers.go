package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// The names of the output files.
const (
	numbersFile = "performance.json"
	pageFile    = "performance.md"
	chartFile   = "performance.svg"
	detailsFile = "dev/measurements.md"
	readmeFile  = "../README.md"
)

// numbers is the content of performance.json, from which the pages and the chart come.
// Each part may come from another run, and is nil until one has measured it.
type numbers struct {
	Latency *latencyResults `json:"latency,omitempty"`
	Valkey  *results        `json:"valkey,omitempty"`
	Etcd    *results        `json:"etcd,omitempty"`
	Zones   *zoneResults    `json:"zones,omitempty"`
	PerKey  *memoryResults  `json:"per_key,omitempty"`
	Cold    *results        `json:"cold,omitempty"`

	Bulk map[string]*bulkResults `json:"bulk,omitempty"` // by the name of the row
}

func readNumbers(dir string) (*numbers, error) {
	path := filepath.Join(dir, numbersFile)
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	n, in := &numbers{}, json.NewDecoder(bytes.NewReader(b))
	in.DisallowUnknownFields() // the next write would drop them
	if err := in.Decode(n); err != nil {
		return nil, fmt.Errorf("%s: %w: remove the file to measure anew", path, err)
	}
	return n, nil
}

// files returns the contents of the output files, by their paths from a directory.
func (n *numbers) files(dir string) (map[string][]byte, error) {
	text, err := json.Marshal(n)
	if err != nil {
		return nil, err
	}
	// Put each load on its own line, for readable diffs. No string contains these bytes.
	text = bytes.ReplaceAll(text, []byte(`},{`), []byte("},\n{"))
	files := map[string][]byte{numbersFile: append(text, '\n'), chartFile: n.chart()}
	for _, name := range []string{pageFile, detailsFile} {
		files[name], err = n.render(name)
		if err != nil {
			return nil, err
		}
	}
	if filepath.Base(dir) == "docs" { // a trial in another directory leaves the README alone
		files[readmeFile], err = n.readme(filepath.Join(dir, readmeFile))
	}
	return files, err
}

// write writes the numbers, the pages and the chart.
func (n *numbers) write(dir string) error {
	files, err := n.files(dir)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, detailsFile)), 0o755); err != nil {
		return err
	}
	for name, b := range files {
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o644); err != nil {
			return err
		}
	}
	return nil
}
