package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// The names of the output files.
const (
	numbersFile = "performance.json"
	pageFile    = "performance.md"
	chartFile   = "performance.svg"
)

// numbers is the content of performance.json, from which the page and the chart come.
// Each part may come from another run, and is nil until one has measured it.
type numbers struct {
	Latency *latencyResults `json:"latency,omitempty"`
	Valkey  *results        `json:"valkey,omitempty"`
	Etcd    *results        `json:"etcd,omitempty"`
	Zones   *zoneResults    `json:"zones,omitempty"`
	PerKey  *memoryResults  `json:"per_key,omitempty"`
	Cold    *results        `json:"cold,omitempty"`
	Restart *restartResults `json:"restart,omitempty"`

	Bulk map[string]*bulkResults `json:"bulk,omitempty"` // by the name of the part
}

// origin says when, of which code and where a part was measured.
type origin struct {
	Date    string  `json:"date"`
	Commit  string  `json:"commit,omitempty"`
	Go      string  `json:"go,omitempty"`   // the compiler of diskv and etcd
	Peer    string  `json:"peer,omitempty"` // the other system and its version
	Machine machine `json:"machine,omitzero"`
}

// thisOrigin returns the origin of a run below a directory, without a peer.
func thisOrigin(ctx context.Context, dir string) (o origin, err error) {
	o.Date = time.Now().UTC().Format(time.DateOnly)
	if o.Machine, err = thisMachine(dir); err != nil {
		return o, err
	}
	o.Commit, _ = output(ctx, "", "git", "rev-parse", "--short", "HEAD") // a tree without git has none
	// The page that an earlier run has written does not change the programs.
	if changes, _ := output(ctx, "", "git", "status", "--porcelain", "-uno", "--", ":/", ":(top,exclude)docs"); changes != "" {
		o.Commit += "-dirty"
	}
	o.Go, err = output(ctx, "", "go", "env", "GOVERSION")
	return o, err
}

// Stamp returns the date and the versions, as far as they are known.
func (o origin) Stamp() string {
	words := []string{o.Date}
	if o.Commit != "" {
		words = append(words, "commit "+o.Commit)
	}
	if o.Peer != "" {
		words = append(words, o.Peer)
	}
	return strings.Join(words, ", ")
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

// write writes the numbers, the page and the chart.
func (n *numbers) write(dir string) error {
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	// Put each load on its own line, for readable diffs. No string contains these bytes.
	text = bytes.ReplaceAll(text, []byte(`},{`), []byte("},\n{"))
	page, err := n.page()
	if err != nil {
		return err
	}
	for name, b := range map[string][]byte{numbersFile: append(text, '\n'), pageFile: page, chartFile: n.chart()} {
		if err := os.WriteFile(filepath.Join(dir, name), b, 0o644); err != nil {
			return err
		}
	}
	return nil
}
