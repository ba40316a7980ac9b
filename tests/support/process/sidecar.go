package process

import (
	"cmp"
	"context"
	"os/exec"
	"path/filepath"
	"strings"
)

// Sidecar is a running diskvd proxy.
type Sidecar struct {
	*Child
	Addr, HTTP string
}

// StartSidecar starts a proxy for a plain group, and waits until it listens. The caller must end it.
func (g *Group) StartSidecar(ctx context.Context) (*Sidecar, error) {
	return g.StartSidecarOf(ctx, g.options.Binary)
}

// StartSidecarOf is StartSidecar with another program than that of the members.
func (g *Group) StartSidecarOf(ctx context.Context, binary string) (*Sidecar, error) {
	ports, err := FreePorts(2)
	if err != nil {
		return nil, err
	}
	s := &Sidecar{Addr: ports[0], HTTP: ports[1]}
	cmd := exec.Command(binary, "proxy", "--listen", s.Addr, "--http", s.HTTP, "--members", strings.Join(g.Public, ","))
	s.Child, err = Spawn(cmd, filepath.Join(g.options.Dir, "proxy.log"))
	if err != nil {
		return nil, err
	}
	err = Await(ctx, "the proxy", func() error {
		conn, err := Dial(s.Addr)
		if err != nil {
			return cmp.Or(s.Err(), err)
		}
		conn.Close()
		return nil
	})
	if err != nil {
		s.Kill()
		return nil, err
	}
	return s, nil
}
