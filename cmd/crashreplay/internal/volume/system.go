package volume

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// System is a file system with its options.
type System struct {
	Name string

	kind     string // its name in the kernel
	mkfs     string // the command line, without the device
	options  string // for mount
	provider string // the Debian package of mkfs
}

// The type "default" gives a small drive the 4 KiB blocks of a large one. Lazy initialisation would write in the background.
const mkfsExt4 = "mkfs.ext4 -q -F -T default -E nodiscard,lazy_itable_init=0,lazy_journal_init=0"

// Systems lists the known file systems.
var Systems = []System{
	{"ext4", "ext4", mkfsExt4 + " -O ^fast_commit", "defaults", "e2fsprogs"},
	{"xfs", "xfs", "mkfs.xfs -q -f -K", "defaults", "xfsprogs"},
	{"btrfs", "btrfs", "mkfs.btrfs -q -f -K", "nodiscard", "btrfs-progs"},
	{"ext4-writeback", "ext4", mkfsExt4 + " -O ^fast_commit", "data=writeback", "e2fsprogs"},
	{"ext4-fast-commit", "ext4", mkfsExt4 + " -O fast_commit", "defaults", "e2fsprogs"},
	{"btrfs-zstd", "btrfs", "mkfs.btrfs -q -f -K", "nodiscard,compress=zstd", "btrfs-progs"},
}

// Names returns the names of the [Systems].
func Names() (names []string) {
	for _, s := range Systems {
		names = append(names, s.Name)
	}
	return names
}

// Find returns the file system of a name.
func Find(name string) (System, error) {
	for _, s := range Systems {
		if s.Name == name {
			return s, nil
		}
	}
	return System{}, fmt.Errorf("%q: must be one of %s", name, strings.Join(Names(), ", "))
}

// Available returns nil if this machine can make a volume of the file system. Otherwise it names the next step.
func (s System) Available() error {
	return s.availableOn(machine{root: os.Geteuid() == 0, opens: opens, hasProgram: hasProgram, hasDriver: hasDriver})
}

// machine is what a volume needs from its surroundings.
type machine struct {
	root                  bool
	opens                 func(device string) error
	hasProgram, hasDriver func(name string) bool
}

func (s System) availableOn(m machine) error {
	if !m.root {
		return errors.New("mounting file systems needs root: run this command with sudo")
	}
	for _, need := range []struct{ device, module string }{{"/dev/fuse", "fuse"}, {"/dev/loop-control", "loop"}} {
		if err := m.opens(need.device); err != nil {
			return fmt.Errorf("%w: run modprobe %s, or use a virtual machine instead of a container", err, need.module)
		}
	}
	for _, need := range []struct{ program, provider string }{{"mount", "mount"}, {strings.Fields(s.mkfs)[0], s.provider}} {
		if !m.hasProgram(need.program) {
			return fmt.Errorf("%s is not in the PATH: install the package %s", need.program, need.provider)
		}
	}
	if !m.hasDriver(s.kind) {
		return fmt.Errorf("this kernel cannot mount %s: install its module, or test only other file systems", s.kind)
	}
	return nil
}

func opens(device string) error {
	f, err := os.OpenFile(device, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return f.Close()
}

func hasProgram(name string) bool {
	_, err := exec.LookPath(name)
	return err == nil
}

// hasDriver reports whether the kernel has a file system, or a module that the first mount will load.
func hasDriver(kind string) bool {
	loaded, _ := os.ReadFile("/proc/filesystems") // without it, the module decides
	return strings.Contains(string(loaded), "\t"+kind+"\n") || run("modprobe", "--dry-run", "fs-"+kind) == nil
}
