package proxy_test

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/proxy"
	"diskv/internal/redis/relay"
	"diskv/internal/redis/resp"
)

// These tests play the members by script. Those of cmd/diskvd/internal/sidecar and tests/sim use real ones.

// catalog knows five commands.
type catalog struct{}

func (catalog) Traits(args [][]byte) relay.Traits {
	name := string(args[0])
	return relay.Traits{Write: name == "INCR" || name == "LPOP" || name == "BLPOP" || name == "EVAL", Script: name == "EVAL",
		Read: name == "GET", Query: name == "DBSIZE", Blocks: name == "BLPOP", Unknown: name == "NEW",
		Refundable: name == "LPOP" || name == "BLPOP"}
}

func (catalog) Footprint(args [][]byte, visit func([]byte)) bool {
	named := len(args) > 1 && string(args[0]) != "EVAL"
	if named {
		visit(args[1])
	}
	return named
}

func (catalog) RESP2(_ [][]byte, reply []byte) []byte              { return reply }
func (catalog) TransactionRESP2(_ [][][]byte, reply []byte) []byte { return reply }

// script drives a proxy with the members a, b and c.
type script struct {
	*proxy.Proxy
	tb       testing.TB
	now      time.Duration
	states   map[string]string // of each member: yes, no, silent or dead
	sessions []string
	disks    map[string]string
	unheard  map[string]string // by each member
	level    string            // in the answers to probes; empty: 0.7
}

func newScript(tb testing.TB) *script {
	tb.Helper()
	s := &script{tb: tb, states: map[string]string{"a": "yes", "b": "yes", "c": "yes"}}
	s.Proxy = proxy.New(proxy.Options{Members: []string{"a", "b", "c"}, Catalog: catalog{}, Name: "p"})
	s.pass(proxy.ProbeInterval)
	return s
}

func identity(ready string) []byte {
	return resp.AppendStrings(resp.AppendArray(nil, 8), "cluster_id", "1", "feature_level", "0.7", "supported_level", "0.7", "ready", ready)
}

// pass lets time pass, with its probes.
func (s *script) pass(d time.Duration) {
	for end := s.now + d; s.now < end; {
		s.now += proxy.ProbeInterval
		s.Advance(s.now)
		for _, address := range []string{"c", "b", "a"} {
			switch state := s.states[address]; state {
			case "dead":
				s.Members().Failed(address, "connection refused")
			case "yes", "no", "drained":
				ready := strings.Replace(state, "drained", "no", 1)
				v, err := resp.NewReplyReader(bytes.NewReader(identity(ready)), resp.ReplyOptions{Buffer: 128}).ReadReply()
				require.NoError(s.tb, err)
				if state == "drained" {
					v.Elems = append(v.Elems, resp.Value{Str: []byte("works")}, resp.Value{Str: []byte("yes")})
				}
				v.Elems = append(v.Elems, resp.Value{Str: []byte("disk")}, resp.Value{Str: []byte(s.disks[address])})
				for _, word := range []string{"member", address, "unheard", s.unheard[address]} {
					v.Elems = append(v.Elems, resp.Value{Str: []byte(word)})
				}
				if s.level != "" {
					v.Elems[3].Str = []byte(s.level)
				}
				s.Members().Answered(address, v)
			}
		}
		s.settle()
	}
}

func (s *script) settle() {
	for more := true; more; {
		more = s.Changed() != nil
	}
}

// talk is one connection.
type talk struct {
	*proxy.Conn
	s *script
}

func (c talk) say(lines ...string) { c.Receive([]byte(strings.Join(lines, "\r\n") + "\r\n")) }

// answer requires the next requests, and gives the member's replies.
func (c talk) answer(requests string, replies ...string) {
	c.s.tb.Helper()
	c.s.settle()
	sent, _ := c.TakeRequests(nil)
	var lines []string
	for in := resp.NewCommandReader(bytes.NewReader(sent), resp.Options{}); ; {
		args, err := in.ReadCommand()
		if err != nil {
			break
		}
		lines = append(lines, c.s.show(c.omitRoutine(args, requests)))
	}
	require.Regexp(c.s.tb, "^"+requests+"$", strings.Join(lines, "; "))
	number, _ := c.Link()
	for _, reply := range replies {
		c.ReceiveLink(number, []byte(strings.TrimSuffix(reply, "\r\n")+"\r\n"))
	}
}

// omitRoutine removes the turn of a message, and the first DISKV.RESUME of a link, unless the expected requests name them.
func (c talk) omitRoutine(args [][]byte, requests string) [][]byte {
	name := string(args[0])
	named := strings.Contains(requests, name)
	switch name {
	case "DISKV.AWAITED":
		if !named {
			return args[2:]
		}
	case "DISKV.RESUME":
		link, _ := c.Link()
		first := c.Driver != link
		c.Driver = link
		if first && !named {
			return args[1:]
		}
	}
	return args
}

var sessionID = regexp.MustCompile(`[0-9a-f]{32}`)

// show returns a command in which each session is its birth and its place among the sessions.
func (s *script) show(args [][]byte) string {
	return sessionID.ReplaceAllStringFunc(string(bytes.Join(args, []byte(" "))), func(id string) string {
		if !slices.Contains(s.sessions, id) {
			s.sessions = append(s.sessions, id)
		}
		return fmt.Sprintf("~%c~%d", id[15], slices.Index(s.sessions, id)+1)
	})
}

func (c talk) greet() { c.answer("DISKV.RELAY p-.*", string(identity("yes"))) }

// seed gives sessions whose birth is a digit.
func (c talk) seed(birth string) {
	c.answer("DISKV.SESSION", "$32\r\n"+strings.Repeat("0", 15)+birth+strings.Repeat("0", 16))
}

func (c talk) cut() {
	number, _ := c.Link()
	c.LinkEnded(number, "cut")
	c.s.pass(proxy.ProbeInterval)
}

func (c talk) hears(want string) {
	c.s.tb.Helper()
	require.Regexp(c.s.tb, "^"+want+"$", strings.TrimSpace(strings.ReplaceAll(c.reads(), "\r\n", " ")))
}

// reads takes all output.
func (c talk) reads() string {
	var output []byte
	for piece := c.TakeOutput(nil); len(piece) > 0; piece = c.TakeOutput(nil) {
		output = append(output, piece...)
	}
	c.Wrote(len(output))
	return string(output)
}
