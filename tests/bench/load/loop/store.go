package loop

import (
	"context"
	"math/rand/v2"
	"time"
)

// store is the target of a load.
type store interface {
	// connect returns the asker for client i.
	connect(ctx context.Context, i int) (asker, error)
	close()
}

// asker sends the requests of one client.
type asker interface {
	// ask sends the requests and fills in an answer for each. After an error the remaining
	// answers have a zero time. The caller can still use the asker.
	ask(ctx context.Context, rs []request, as []answer) error
	close()
}

// request is a GET or a SET of a key.
type request struct {
	read bool
	key  []byte
	set  []byte // the new value
}

// answer is the result of a request.
type answer struct {
	at         time.Time // time of the reply
	failed     string    // the first word of the error; empty without one
	missing    bool      // GET of a missing key
	redirected bool      // not executed, because another member is the leader
}

// Every key has this form and 16 bytes.
const (
	keyPrefix = "key:"
	maxKeys   = 1_000_000_000_000
)

// putKey writes the name of key n to k.
func putKey(k []byte, n int) []byte {
	k = append(k[:0], keyPrefix+"000000000000"...)
	for i := len(k) - 1; n > 0; i-- {
		k[i] = byte('0' + n%10)
		n /= 10
	}
	return k
}

// choice generates the requests of a client. Values are incompressible random bytes, and
// each differs from the previous one.
type choice struct {
	o      Options
	random *rand.Rand
	next   int // the next key with Fill
}

func newChoice(o Options, client int) *choice {
	return &choice{o: o, random: rand.New(rand.NewPCG(uint64(client), 7)), next: client}
}

// buffers returns requests with reusable buffers.
func (c *choice) buffers() []request {
	rs := make([]request, c.o.Pipeline)
	for i := range rs {
		v := make([]byte, c.o.ValueBytes)
		for j := range v {
			v[j] = byte(c.random.Uint32())
		}
		rs[i].set = v
	}
	return rs
}

// fill generates at most limit requests in rs and returns them. With Options.Fill it
// returns fewer or none after the last key.
func (c *choice) fill(rs []request, limit int64) []request {
	rs = rs[:min(int64(len(rs)), limit)]
	for i := range rs {
		r := &rs[i]
		if c.o.Fill {
			if c.next >= c.o.Keys {
				return rs[:i]
			}
			r.read, r.key = false, putKey(r.key, c.next)
			c.next += c.o.Clients
		} else {
			r.read = c.o.Reads > 0 && c.random.Float64() < c.o.Reads
			r.key = putKey(r.key, c.random.IntN(c.o.Keys))
		}
		if !r.read {
			for j, n := 0, c.random.Uint64(); j < min(8, len(r.set)); j++ {
				r.set[j] = byte(n >> (8 * j))
			}
		}
	}
	return rs
}
