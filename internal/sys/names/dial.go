package names

import (
	"cmp"
	"context"
	"net"
	"time"

	"diskv/internal/sys/sockets"
)

// headStart is the time that an address has to itself before the next one is dialled too.
const headStart = 200 * time.Millisecond

// dialAny connects to the first address that accepts. A silent address delays the next one
// only by headStart. If all fail, dialAny returns the first error.
func dialAny(ctx context.Context, d *net.Dialer, addrs []net.IPAddr, port string) (winner net.Conn, failure error) {
	type result struct {
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	for running := 0; running > 0 || len(addrs) > 0; {
		var next <-chan time.Time
		if len(addrs) > 0 {
			address := net.JoinHostPort(addrs[0].String(), port)
			addrs, next = addrs[1:], time.After(headStart)
			running++
			go func() {
				conn, err := sockets.DialWith(ctx, d, "tcp", address)
				results <- result{conn, err}
			}()
		}
		select {
		case <-next:
		case r := <-results:
			running--
			switch {
			case r.err != nil:
				failure = cmp.Or(failure, r.err)
			case winner != nil:
				_ = r.conn.Close()
			default:
				winner, addrs = r.conn, nil
				cancel()
			}
		}
	}
	if winner != nil {
		return winner, nil
	}
	return nil, failure
}
