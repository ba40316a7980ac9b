package process

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
)

// namespaces is a network of the kernel. Every member has its own network namespace, and a
// bridge connects them with the clients. Routes control the traffic: a blackhole route
// drops packets, like an unplugged cable.
type namespaces struct {
	bridge string
	names  []string // by member
	hosts  []string // by member
}

// ErrNoNamespaces reports that the system or the user cannot create network namespaces.
var ErrNoNamespaces = errors.New("network namespaces need root and the program ip")

// bridges counts the bridges of this process, for unique names and addresses.
var bridges atomic.Int32

func (n *namespaces) attach(members []*Member) (public []string, _ error) {
	pid, number := os.Getpid(), int(bridges.Add(1))
	n.bridge = fmt.Sprintf("cr%d.%d", pid, number)
	subnet := fmt.Sprintf("10.%d.%d", 64+pid/256%128, (pid+number)%256)
	commands := []string{"link add " + n.bridge + " up type bridge", "addr add " + subnet + ".1/24 dev " + n.bridge}
	for i, m := range members {
		name, host := fmt.Sprint(n.bridge, "n", i), fmt.Sprint(subnet, ".", i+10)
		n.names, n.hosts = append(n.names, name), append(n.hosts, host)
		m.Addr, m.HTTP, m.Wrap = host+":7379", host+":7380", []string{"ip", "netns", "exec", name, "env", "DISKV_PROTECTED_MODE=false"}
		public = append(public, m.Addr)
		commands = append(commands,
			"netns add "+name,
			"link add "+name+" type veth peer name eth0 netns "+name,
			"link set "+name+" master "+n.bridge+" up",
			"-n "+name+" addr add "+host+"/24 dev eth0",
			"-n "+name+" link set eth0 up",
			"-n "+name+" link set lo up",
		)
	}
	for _, c := range commands {
		if err := ip(c); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrNoNamespaces, err)
		}
	}
	return public, nil
}

func (*namespaces) extend(*Member) (string, error) {
	return "", errors.New("a group in network namespaces has fixed members")
}

func (n *namespaces) places() int { return len(n.names) }

func (n *namespaces) set(from, to int, c Condition) error {
	replace := "-n " + n.names[from] + " route replace "
	switch c {
	case Condition{}:
		return ip(replace + n.hosts[to] + " dev eth0")
	case Condition{Cut: true}:
		return ip(replace + "blackhole " + n.hosts[to])
	case Condition{Refused: true}:
		return ip(replace + "unreachable " + n.hosts[to])
	}
	return errors.New("the kernel's routes cannot delay or lose single messages")
}

func (n *namespaces) close() {
	for _, name := range n.names {
		_ = ip("netns del " + name) // also removes both ends of its link
	}
	_ = ip("link del " + n.bridge)
}

// ip runs the program ip.
func ip(args string) error {
	out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("ip %s: %w: %s", args, err, strings.TrimSpace(string(out)))
	}
	return nil
}
