package aof

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"diskv/internal/redis/resp"
)

// Manifest returns the manifest of an append-only directory.
func Manifest(dir string) (string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	var manifests, others []string
	for _, e := range entries {
		switch name := e.Name(); {
		case strings.HasSuffix(name, ".manifest") && !strings.HasPrefix(name, "temp-") && !strings.HasPrefix(name, "._"):
			manifests = append(manifests, filepath.Join(dir, name))
		case name == "appendonlydir" || strings.HasSuffix(name, ".rdb") || strings.HasSuffix(name, ".aof"):
			others = append(others, filepath.Join(dir, name))
		}
	}
	switch {
	case len(manifests) == 1:
		return manifests[0], nil
	case len(manifests) > 1:
		return "", fmt.Errorf("%s has several manifests: give one of %s", dir, strings.Join(manifests, ", "))
	case len(others) > 0:
		return "", fmt.Errorf("%s has no manifest of append-only files: give one of %s", dir, strings.Join(others[:min(len(others), 5)], ", "))
	}
	return "", fmt.Errorf("%s has no manifest of append-only files: give the appendonlydir of Redis, or an RDB file", dir)
}

// maxManifest stops the reading of a wrong file.
const maxManifest = 1 << 20

// Files returns the paths that a manifest lists, in the order of their replay.
func Files(manifest string) ([]string, error) {
	if info, err := os.Stat(manifest); err == nil && info.Size() > maxManifest {
		return nil, fmt.Errorf("%s is too large for a manifest", manifest)
	}
	text, err := os.ReadFile(manifest)
	if err != nil {
		return nil, err
	}
	names, err := parseManifest(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", manifest, err)
	}
	for i, name := range names {
		names[i] = filepath.Join(filepath.Dir(manifest), name)
	}
	return names, nil
}

// parseManifest reads lines of the form: file NAME seq NUMBER type b|i|h. The base comes first, and
// the increments follow by their numbers. History is left out.
func parseManifest(text []byte) (names []string, err error) {
	var base []string
	number, last := 0, int64(0)
	for line := range bytes.Lines(bytes.TrimPrefix(text, []byte("\ufeff"))) {
		number++
		line = bytes.TrimSpace(line)
		if len(line) == 0 || line[0] == '#' {
			continue
		}
		words, _ := resp.SplitInline(line)
		fields := map[string]string{}
		for pair := range slices.Chunk(words, 2) {
			fields[string(pair[0])] = string(pair[len(pair)-1])
		}
		name := fields["file"]
		seq, err := strconv.ParseInt(fields["seq"], 10, 64)
		switch kind := fields["type"]; {
		case err != nil || len(words)%2 != 0 || name != filepath.Base(name) || !slices.Contains([]string{"b", "i", "h"}, kind):
			return nil, fmt.Errorf("line %d is not of the form: file NAME seq NUMBER type b, i or h", number)
		case kind == "b" && base != nil, kind == "i" && seq <= last:
			return nil, fmt.Errorf("line %d names a second base, or an increment out of order", number)
		case kind == "b":
			base = []string{name}
		case kind == "i":
			names, last = append(names, name), seq
		}
	}
	if len(base)+len(names) == 0 {
		return nil, errors.New("it lists no file")
	}
	return append(base, names...), nil
}
