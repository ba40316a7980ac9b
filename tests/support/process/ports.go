package process

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"

	"diskv/internal/sys/sockets"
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
	maxBlocks = 20
)

// ports has the ports of this process.
var ports struct {
	sync.Mutex
	blocks []net.Listener // on the first port of each block; never closed
	next   int            // position among the ports of all blocks
}

// FreePorts returns addresses without a listener.
func FreePorts(n int) (found []string, _ error) {
	if sockets.Virtual() {
		return virtualPorts(n)
	}
	ports.Lock()
	defer ports.Unlock()
	for range maxBlocks * blockPorts {
		ports.next = (ports.next + 1) % (maxBlocks * blockPorts)
		block := ports.next / blockPorts
		if block >= len(ports.blocks) && !reserveBlock() {
			ports.next = 0
			break
		}
		addr := local(ports.blocks[block].Addr().(*net.TCPAddr).Port + ports.next%blockPorts)
		// A trial listener would be wrong: a concurrent fork could keep it open.
		if c, err := dial(addr); err == nil {
			_ = c.Close()
		} else if found = append(found, addr); len(found) == n {
			return found, nil
		}
	}
	return nil, fmt.Errorf("no %d free ports between %d and %d", n, lowestPort, highestPort)
}

// virtualPorts is FreePorts in a bubble, whose network assigns its ports in turn and serves no other test.
func virtualPorts(n int) (found []string, _ error) {
	for range n {
		l, err := sockets.Listen("tcp", local(0))
		if err != nil {
			return nil, err
		}
		found = append(found, l.Addr().String())
		_ = l.Close()
	}
	return found, nil
}

// reserveBlock reserves a block that no other process uses, if there is one.
func reserveBlock() bool {
	for _, i := range rand.Perm((highestPort - lowestPort) / blockPorts) {
		if l, err := net.Listen("tcp", local(lowestPort+i*blockPorts)); err == nil {
			ports.blocks = append(ports.blocks, l)
			return true
		}
	}
	return false
}

func local(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
