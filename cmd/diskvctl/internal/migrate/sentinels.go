package migrate

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
)

// Sentinels would take the old primary for failed once it is a replica, and promote another server: a second
// primary. So a switch gives them a quorum that they cannot reach. SENTINEL REMOVE would also end their
// failovers, but they would forget the replicas, and passwords that nobody can read back.
const unreachableQuorum = "1000"

// Sentinels is the way to the Sentinels of a source.
type Sentinels struct {
	Master    string
	Addresses []string
	Login     Login // without a password if they demand none
}

// sentinel is one Sentinel, with its last answer.
type sentinel struct {
	address string
	id      string
	conn    *server // nil if it was not reached
	master  info    // the reply to SENTINEL MASTER
	err     error
}

// survey has each Sentinel of a source once. Without Sentinels it is empty.
type survey []*sentinel

// survey connects to the Sentinels, and to all others that they know.
func (s Sentinels) survey(ctx context.Context, out *outside) (all survey) {
	var next survey
	for _, address := range s.Addresses {
		next = append(next, &sentinel{address: address})
	}
	for len(next) > 0 {
		others := make([]survey, len(next))
		for i, one := range next {
			others[i] = one.open(ctx, s, out)
		}
		for _, one := range next {
			added := all.add(one)
			if !added && one.conn != nil {
				one.conn.close()
			}
		}
		known := slices.Clone(all)
		next = slices.DeleteFunc(slices.Concat(others...), func(other *sentinel) bool { return !known.add(other) })
	}
	return all
}

// add reports false if the survey has the Sentinel already, perhaps under another address.
func (all *survey) add(one *sentinel) bool {
	if slices.ContainsFunc(*all, func(s *sentinel) bool { return s.address == one.address || s.id != "" && s.id == one.id }) {
		return false
	}
	*all = append(*all, one)
	return true
}

// open connects, and returns the other Sentinels that this one knows.
func (s *sentinel) open(ctx context.Context, way Sentinels, out *outside) (others survey) {
	s.conn, s.err = out.dial(ctx, s.address, way.Login)
	if s.err != nil {
		return nil
	}
	replies, err := s.conn.pipe([]string{"SENTINEL", "MASTER", way.Master}, []string{"SENTINEL", "SENTINELS", way.Master}, []string{"SENTINEL", "MYID"})
	s.err = err
	if err != nil {
		return nil
	}
	s.master, s.id = fieldsOf(replies[0]), string(replies[2].Str)
	for _, v := range replies[1].Elems {
		other := fieldsOf(v)
		others = append(others, &sentinel{address: net.JoinHostPort(other["ip"], other["port"]), id: other["runid"]})
	}
	return others
}

func fieldsOf(v resp.Value) info {
	fields := info{}
	for i := 0; i+1 < len(v.Elems); i += 2 {
		fields[string(v.Elems[i].Str)] = string(v.Elems[i+1].Str)
	}
	return fields
}

// refresh asks again.
func (s *sentinel) refresh() {
	if s.err == nil {
		var v resp.Value
		v, s.err = s.conn.ask("SENTINEL", "MASTER", s.master["name"])
		if s.err == nil {
			s.master = fieldsOf(v)
		}
	}
}

func (s *sentinel) setQuorum(quorum string) error {
	if s.err == nil {
		_, s.err = s.conn.ask("SENTINEL", "SET", s.master["name"], "quorum", quorum)
	}
	return s.err
}

func (s *sentinel) primary() string { return net.JoinHostPort(s.master["ip"], s.master["port"]) }

func (s *sentinel) has(flag string) bool {
	return slices.Contains(strings.Split(s.master["flags"], ","), flag)
}

func (all survey) close() {
	for _, s := range all {
		if s.conn != nil {
			s.conn.close()
		}
	}
}

func (all survey) addresses() (addresses []string) {
	for _, s := range all {
		addresses = append(addresses, s.address)
	}
	return addresses
}

func (all survey) demandsLogin() bool {
	return slices.ContainsFunc(all, func(s *sentinel) bool {
		reply, _ := errors.AsType[resp.ErrorReply](s.err)
		return reply.Code() == "NOAUTH"
	})
}

// primary returns the address of the newest failover that any Sentinel knows.
func (all survey) primary() (string, error) {
	var newest *sentinel
	for _, s := range all {
		if s.err == nil && (newest == nil || s.master.number("config-epoch") > newest.master.number("config-epoch")) {
			newest = s
		}
	}
	switch {
	case newest != nil:
		return newest.primary(), nil
	case all.demandsLogin():
		return "", fmt.Errorf("%w: add ?sentinel-password-file=FILE to the URL", all[0].err)
	}
	return "", fmt.Errorf("no Sentinel names the primary: %w", all[0].err)
}

// replicas returns the replicas that the Sentinels know. Each is true if one of them reaches it.
func (all survey) replicas() map[string]bool {
	alive := map[string]bool{}
	for _, s := range all {
		var v resp.Value
		if s.err == nil {
			v, s.err = s.conn.ask("SENTINEL", "REPLICAS", s.master["name"])
		}
		for _, elem := range v.Elems {
			if r := fieldsOf(elem); r["port"] != "0" {
				address := net.JoinHostPort(r["ip"], r["port"])
				alive[address] = alive[address] || !strings.Contains(r["flags"], "s_down") && !strings.Contains(r["flags"], "disconnected")
			}
		}
	}
	return alive
}

// complete returns an error unless every Sentinel answers.
func (all survey) complete() error {
	for _, s := range all {
		if s.err != nil {
			return fmt.Errorf("a Sentinel could promote a replica beside diskv: %w; start it, or if it is gone for good, "+
				"send SENTINEL RESET to the others and repeat diskvctl migrate start", s.err)
		}
	}
	return nil
}

// agree returns an error if a Sentinel that answers has another primary, or is about to choose one.
func (all survey) agree(primary string) error {
	for _, s := range all {
		s.refresh()
		switch {
		case s.err != nil:
		case s.has("failover_in_progress") || s.has("o_down"):
			return fmt.Errorf("the Sentinel %s is in a failover: try again after it", s.address)
		case s.primary() != primary:
			return fmt.Errorf("the Sentinel %s names %s as the primary, not %s: try again after the failover", s.address, s.primary(), primary)
		}
	}
	return nil
}

// calm reports whether no Sentinel would begin a failover if it had its quorum. Each asks for the role only
// every ten seconds.
func (all survey) calm() bool {
	return !slices.ContainsFunc(all, func(s *sentinel) bool {
		s.refresh()
		return s.err == nil && (s.has("s_down") || s.master["role-reported"] != "master")
	})
}
