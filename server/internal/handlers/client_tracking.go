package handlers

import (
	"cmp"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/redis/tracking"
	"diskv/kv"
	"diskv/replica"
	"diskv/server/internal/session"
	"diskv/server/node"
)

const (
	errRedirectTwice   = "ERR A client can only redirect to a single other client"
	errRedirectTarget  = "ERR The client ID you want redirect to does not exist"
	errBroadcastSwitch = "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode."
	errBroadcastOpt    = "ERR OPTIN and OPTOUT are not compatible with BCAST"
	errTrackingPrefix  = "ERR PREFIX option requires BCAST mode to be enabled"
	errTrackingBoth    = "ERR You can't specify both OPTIN mode and OPTOUT mode"
	errTrackingSwitch  = "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode."
	errCaching         = "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"
	errCachingYes      = "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."
	errCachingNo       = "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode."
)

// trackingOptions are the arguments of CLIENT TRACKING.
type trackingOptions struct {
	session.TrackingMode
	target   *Client
	prefixes []string
}

// clientTracking implements CLIENT TRACKING.
func clientTracking(c *Client, args [][]byte) {
	o, refusal := parseTracking(c, args[2:])
	switch old := c.session.State.Tracking; {
	case refusal != "":
	case !o.On:
		untrack(c)
	case c.member.Options.Shardmaster():
		refusal = "ERR CLIENT TRACKING: this is a shardmaster, which holds no keys"
	case len(o.prefixes) > 0 && !o.Broadcast:
		refusal = errTrackingPrefix
	case old.On && o.Broadcast != old.Broadcast:
		refusal = errBroadcastSwitch
	case o.Broadcast && (o.OptIn || o.OptOut):
		refusal = errBroadcastOpt
	case o.Broadcast && c.member.Router.View().ForwardsToGroups():
		refusal = "ERR this member forwards to other groups, whose changes BCAST would miss: track without BCAST"
	case o.OptIn && o.OptOut:
		refusal = errTrackingBoth
	case o.OptIn && old.OptOut || o.OptOut && old.OptIn:
		refusal = errTrackingSwitch
	default:
		refusal = track(c, o)
	}
	if refusal != "" {
		c.fail(refusal)
		return
	}
	c.ok()
}

func parseTracking(c *Client, args [][]byte) (o trackingOptions, refusal string) {
	flags := map[string]*bool{"OPTIN": &o.OptIn, "OPTOUT": &o.OptOut, "NOLOOP": &o.NoLoop, "BCAST": &o.Broadcast}
	for i := 1; i < len(args); i++ {
		switch word := strings.ToUpper(string(args[i])); {
		case flags[word] != nil:
			*flags[word] = true
		case word == "PREFIX" && i+1 < len(args):
			i++
			o.prefixes = append(o.prefixes, string(args[i]))
		case word != "REDIRECT" || i+1 == len(args):
			return o, errSyntax
		case o.target != nil:
			return o, errRedirectTwice
		default:
			i++
			id, ok := resp.ParseInt(args[i])
			if !ok {
				return o, "ERR value is not an integer or out of range"
			}
			o.target, o.TargetID = c.member.addressed(id), id
			if o.target == nil {
				return o, errRedirectTarget
			}
		}
	}
	var ok bool
	o.On, ok = onOff(args[0])
	if !ok {
		return o, errSyntax
	}
	return o, ""
}

// clientCaching implements CLIENT CACHING YES | NO. It applies to the next command or
// transaction.
func clientCaching(c *Client, args [][]byte) {
	m := &c.session.State.Tracking
	word := strings.ToUpper(string(args[2]))
	switch {
	case !m.OptIn && !m.OptOut:
		c.fail(errCaching)
	case word != "YES" && word != "NO":
		c.fail(errSyntax)
	case word == "YES" && !m.OptIn:
		c.fail(errCachingYes)
	case word == "NO" && !m.OptOut:
		c.fail(errCachingNo)
	default:
		m.Caching = true
		c.ok()
	}
}

func clientTrackingInfo(c *Client, _ [][]byte) {
	m, tr := c.session.State.Tracking, cmp.Or(c.session.Tracker, new(tracking.Tracker))
	flags := []string{"off"}
	if m.On {
		flags[0] = "on"
	}
	for _, f := range []struct {
		on   bool
		flag string
	}{
		{m.Broadcast, "bcast"}, {m.OptIn, "optin"}, {m.Caching && m.OptIn, "caching-yes"}, {m.OptOut, "optout"}, {m.Caching && m.OptOut, "caching-no"},
		{m.NoLoop, "noloop"}, {tr.Broken(), "broken_redirect"},
	} {
		if f.on {
			flags = append(flags, f.flag)
		}
	}
	out := resp.AppendMap(nil, 3)
	out = resp.AppendBulkString(out, "flags")
	out = resp.AppendSet(out, len(flags))
	out = resp.AppendStrings(out, flags...)
	out = resp.AppendBulkString(out, "redirect")
	out = resp.AppendInt(out, m.Redirect())
	out = resp.AppendBulkString(out, "prefixes")
	c.reply(resp.AppendStrings(resp.AppendArray(out, len(tr.Prefixes())), tr.Prefixes()...))
}

func clientGetRedir(c *Client, _ [][]byte) {
	c.integer(c.session.State.Tracking.Redirect())
}

// track starts tracking for the client, or changes its options.
func track(c *Client, o trackingOptions) (refusal string) {
	tr, target := cmp.Or(c.session.Tracker, tracking.NewTracker(c.conn)), cmp.Or(o.target, c)
	if refusal := tr.CheckPrefixes(o.prefixes); refusal != "" {
		return refusal
	}
	if o.Broadcast && len(o.prefixes) == 0 && !slices.Contains(tr.Prefixes(), "") {
		o.prefixes = []string{""}
	}
	err := c.member.Node.Do(func(r *replica.Replica) {
		refusal = c.member.Tracking.Add(trackedStore{node.StoreOf(r)}, tr, tracking.Options{Target: target.conn, TargetID: target.session.ID, NoLoop: o.NoLoop, Prefixes: o.prefixes})
		if refusal == "" {
			c.session.Tracker, c.session.State.Tracking = tr, o.TrackingMode
			target.conn.ExpectInvalidations()
		}
	})
	if err != nil {
		return "CLUSTERDOWN " + err.Error()
	}
	return refusal
}

// untrack ends tracking. The client must then drop its cache.
func untrack(c *Client) {
	if c.session.Tracker != nil {
		_ = c.member.Node.Do(func(*replica.Replica) { c.member.Tracking.Remove(c.session.Tracker) })
		c.session.Tracker, c.session.State.Tracking = nil, session.TrackingMode{}
	}
}

// Invalidate sends the invalidations of a round of the event loop.
func (m *Member) Invalidate(r *replica.Replica) {
	if m.Tracking.Idle() {
		return
	}
	_, led, _ := r.Leader()
	if now := m.Node.Uptime(); m.Tracking.EndRound(r, trackedStore{node.StoreOf(r)}, led, now) {
		m.Node.TickBy(now + node.TickInterval)
	}
}

var _ kv.Observer = (*tracking.Table)(nil)

// trackedStore implements [tracking.Store].
type trackedStore struct{ store *kv.Store }

func (s trackedStore) Observe(t *tracking.Table) {
	if t == nil {
		s.store.Observe(nil)
	} else {
		s.store.Observe(t)
	}
}
