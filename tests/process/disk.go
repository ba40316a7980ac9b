package process

import (
	"fmt"
	"os"
)

// LoseDisk kills the process and deletes its directory. The next start finds an empty disk.
func (m *Member) LoseDisk() error {
	if err := m.Kill(); err != nil {
		return err
	}
	if err := os.RemoveAll(m.Dir); err != nil {
		return fmt.Errorf("delete the directory of member %d: %w", m.Index, err)
	}
	return nil
}

// CopyDisk copies the directory of a stopped process to a new directory.
func (m *Member) CopyDisk(to string) error {
	if m.Running() {
		return fmt.Errorf("copy the directory of member %d: %w", m.Index, errRunning)
	}
	return os.CopyFS(to, os.DirFS(m.Dir))
}

// Abandon moves the running process to the returned Member. m then has no process, so that
// another one can start beside the first.
func (m *Member) Abandon() *Member {
	old := *m
	m.ended = make(chan struct{})
	close(m.ended)
	m.paused = false
	return &old
}
