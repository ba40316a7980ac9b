package loop

import (
	"errors"
	"fmt"
	"time"
)

// Options configures a load.
type Options struct {
	Addrs []string // of one server, or of the members of a group
	Etcd  bool     // use etcd's protocol instead of RESP
	Conns int      // number of shared connections to etcd; 0 means one

	Clients    int     // number of clients in the closed loop
	Pipeline   int     // number of requests that a client sends at once; always 1 for etcd, which has no pipelines
	ValueBytes int     // size of a value
	Keys       int     // number of different keys, uniformly distributed
	Reads      float64 // share of GET, from 0 to 1; the other requests are SET
	Rate       int     // requests per second of all clients; 0 means as many as possible

	Fill     bool          // set every key once, without random requests and a warm-up
	Duration time.Duration // duration of the measurement
	Requests int64         // number of requests, which replaces Duration; 0 means no limit
	Warmup   time.Duration // duration of the load before the measurement
	Timeout  time.Duration // time limit for a reply
}

// Check returns an error for invalid options.
func (o Options) Check() error {
	switch {
	case len(o.Addrs) == 0:
		return errors.New("no address: name one server or the members of a group")
	case o.Clients < 1:
		return fmt.Errorf("%d clients: must be above 0", o.Clients)
	case o.Pipeline < 1:
		return fmt.Errorf("pipeline of %d: must be above 0", o.Pipeline)
	case o.Etcd && o.Pipeline > 1:
		return fmt.Errorf("pipeline of %d: etcd has no pipelines, use more clients", o.Pipeline)
	case o.ValueBytes < 0:
		return fmt.Errorf("values of %d bytes: must not be negative", o.ValueBytes)
	case o.Keys < 1 || o.Keys > maxKeys:
		return fmt.Errorf("%d keys: must be from 1 to %d", o.Keys, maxKeys)
	case !(o.Reads >= 0 && o.Reads <= 1):
		return fmt.Errorf("share of reads %v: must be from 0 to 1", o.Reads)
	case o.Conns < 0 || !o.Etcd && o.Conns != 0:
		return errors.New("connections: can be chosen for etcd only; a client of RESP has one of its own")
	case o.Rate < 0:
		return fmt.Errorf("%d requests per second: must not be negative", o.Rate)
	case o.Requests < 0:
		return fmt.Errorf("%d requests: must not be negative", o.Requests)
	case !o.Fill && o.Requests == 0 && o.Duration <= 0:
		return errors.New("neither a duration nor a number of requests")
	case o.Warmup < 0 || o.Timeout <= 0:
		return errors.New("the warm-up must not be negative, and the timeout must be above 0")
	}
	return nil
}
