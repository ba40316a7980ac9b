package process

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// Ports are allocated in blocks, outside the range that the system assigns by itself. A
// process listens on the first port of each of its blocks until it ends. Tests of several
// packages run at the same time, so another process must not get the port of a stopped
// member.
const (
	lowestPort  = 12_000
	highestPort = 30_000
	blockPorts  = 100
	// maxBlocks is the maximum number of blocks of a process. Afterwards it reuses its
	// ports, the oldest first.
	maxBlocks = 10
)

// ports has the ports of this process.
var ports struct {
	sync.Mutex
	blocks []net.Listener // listeners on the first port of each block; never closed
	fresh  []int          // unused ports
	given  []int          // used ports, the oldest first
}

// FreePorts returns addresses without a listener.
func FreePorts(n int) ([]string, error) {
	ports.Lock()
	defer ports.Unlock()
	var found []string
	for range maxBlocks * blockPorts {
		port, ok := nextPort()
		if !ok {
			break
		}
		a := local(port)
		l, err := net.Listen("tcp", a)
		if err != nil {
			continue
		}
		_ = l.Close()
		if found = append(found, a); len(found) == n {
			return found, nil
		}
	}
	return nil, fmt.Errorf("no %d free ports between %d and %d", n, lowestPort, highestPort)
}

// nextPort returns an unused port, or else the port with the oldest use. The caller holds
// the mutex.
func nextPort() (port int, ok bool) {
	if len(ports.fresh) == 0 && len(ports.blocks) < maxBlocks {
		takeBlock()
	}
	from := &ports.fresh
	if len(*from) == 0 {
		from = &ports.given
	}
	if len(*from) == 0 {
		return 0, false
	}
	port = (*from)[0]
	*from = (*from)[1:]
	ports.given = append(ports.given, port)
	return port, true
}

// takeBlock takes a block that no other process uses, if there is one.
func takeBlock() {
	for _, i := range rand.Perm((highestPort - lowestPort) / blockPorts) {
		first := lowestPort + i*blockPorts
		l, err := net.Listen("tcp", local(first))
		if err != nil {
			continue
		}
		ports.blocks = append(ports.blocks, l)
		for port := first + 1; port < first+blockPorts; port++ {
			ports.fresh = append(ports.fresh, port)
		}
		return
	}
}

func local(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
