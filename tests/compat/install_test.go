package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A user installs from a git URL, as the README says, and writes the program of docs/go.md. The
// URL leads to a copy of this checkout, and git may use nothing but files.
func TestInstallationAndUseFromAnotherModule(t *testing.T) {
	const repository = "git.example.com/team/diskv.git"
	root, err := filepath.Abs("../..")
	require.NoError(t, err)
	home := t.TempDir()
	run := func(dir, script string) string {
		cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", script)
		cmd.Dir = filepath.Join(home, dir)
		cmd.Env = append(os.Environ(), "root="+root, "REPOSITORY="+repository, "URL=https://"+repository, "GOBIN="+home+"/bin",
			"GIT_CONFIG_GLOBAL="+home+"/gitconfig")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s\n%s", script, out)
		return string(out)
	}
	run("", `git config --global protocol.allow never; git config --global protocol.file.allow always
		git config --global "url.file://$PWD/host/.insteadOf" https://git.example.com/team/
		mkdir -p host/diskv.git; cd host/diskv.git
		git -C "$root" ls-files -zco --exclude-standard | tar -C "$root" --null --ignore-failed-read -T - -c | tar x
		git init -qb main; git add -A; git -c user.name=test -c user.email=test@example.com commit -qm all
		ln -s diskv.git ../diskv`)

	run("", commandBlocks(section(t, "README.md", "Install, run, test"))[0])
	require.Contains(t, run("", "bin/diskvd --version; bin/diskvctl --help; bin/diskvlog --help"), "diskvlog")

	_, program, _ := strings.Cut(section(t, "docs/go.md", "The Go client, and an embedded server"), "```go\n")
	program, _, _ = strings.Cut(program, "```")
	sources := commandBlocks(section(t, "docs/go.md", "Add the module"))
	require.Len(t, sources, 2)
	for i, module := range []string{"by-url", "by-checkout"} {
		require.NoError(t, os.Mkdir(filepath.Join(home, module), 0o750))
		require.NoError(t, os.WriteFile(filepath.Join(home, module, "main.go"), []byte(program), 0o600))
		require.Contains(t, run(module, "go mod init app\n"+sources[i]+"go list -deps"), "\ndiskv/kv\n")
	}
	out := run("by-checkout", "go build && ./app && ./app")
	require.Contains(t, out, "start 2\n")
}
