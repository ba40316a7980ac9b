package powercut

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// The control replaces this call in a copy of this file, so no real build has a switch for it.
const (
	syncFile = "internal/sys/vfs/os_linux.go"
	syncCall = "unix.Fdatasync"
)

// withoutFdatasync returns the source of syncFile for the control.
func withoutFdatasync(source []byte) ([]byte, error) {
	if n := bytes.Count(source, []byte(syncCall)); n != 1 {
		return nil, fmt.Errorf("%s has %s %d times instead of once: adapt the control in cmd/crashreplay", syncFile, syncCall, n)
	}
	return bytes.Replace(source, []byte(syncCall), []byte("func(int) error { return nil }"), 1), nil
}

// buildControl builds a diskvd that never calls fdatasync into a directory, and returns its path.
func buildControl(ctx context.Context, dir string) (string, error) {
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "diskv").Output()
	if err != nil {
		return "", fmt.Errorf("the control needs Go and the sources of diskv (%w): run it in their directory", err)
	}
	root := strings.TrimSpace(string(out))
	original, edited := filepath.Join(root, syncFile), filepath.Join(dir, "edited.go")
	source, err := os.ReadFile(original)
	if err != nil {
		return "", err
	}
	source, err = withoutFdatasync(source)
	if err != nil {
		return "", err
	}
	replacements, err := json.Marshal(map[string]any{"Replace": map[string]string{original: edited}})
	if err != nil {
		return "", err
	}
	overlay, server := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "diskvd-without-fdatasync")
	if err := errors.Join(os.WriteFile(edited, source, 0o600), os.WriteFile(overlay, replacements, 0o600)); err != nil {
		return "", err
	}
	out, err = exec.CommandContext(ctx, "go", "-C", root, "build", "-overlay", overlay, "-o", server, "./cmd/diskvd").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("build the control: %w\n%s", err, out)
	}
	return server, nil
}
