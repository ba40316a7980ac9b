package admin

import (
	"fmt"
	"slices"
	"time"

	"diskv/replica"
	"diskv/server/route"
)

// A proxy learns addresses only from the members that it knows, so it would lose a group whose members are all replaced at once.
// The leader therefore holds the end of a voter back while another one is new.

// discoveryTime is the time that proxies get to learn the address of a new voter. They notice one within 200 ms.
const discoveryTime = 3 * time.Second

// discovery follows the addresses of the voters. Only the event loop uses it.
type discovery struct {
	view  *route.View   // with the present members; nil: none yet
	until time.Duration // the uptime at which no voter is new any more
}

// WatchMembers notes a change of the members. The event loop calls it when it has published a view.
func (s *Service) WatchMembers() {
	d, v := &s.discovery, s.Router.View()
	old := d.view
	d.view = v
	if old == nil || old.Members == v.Members {
		return
	}
	known := old.Addrs(old.Members.Voters)
	if slices.ContainsFunc(v.Addrs(v.Members.Voters), func(addr string) bool { return !slices.Contains(known, addr) }) {
		d.until = s.Node.Uptime() + discoveryTime
	}
}

// check returns an error if an order must wait.
func (d *discovery) check(o *order, now time.Duration) error {
	if now >= d.until {
		return nil
	}
	removes := o.Kind == replica.RemoveMember && !o.force
	replaces := o.Kind == replica.ReplaceMember && d.view.Addr(o.ID) != o.Address
	if (removes || replaces) && d.view.Members.Voters.Has(o.ID) {
		return fmt.Errorf("%w: clients get %s to learn the address of a new member", replica.ErrPending, discoveryTime)
	}
	return nil
}
