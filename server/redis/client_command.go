package redis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"diskv/internal/resp"
	"diskv/kv"
)

var clientSpec = &kv.Spec{Name: "client", Arity: -2, Flags: kv.NoScript | kv.Loading | kv.Stale, Group: "connection", Since: "2.4.0",
	Complexity: "O(N) where N is the number of connections, for those that look at others; else O(1)", Summary: "Describes and controls connections."}

// clientHandlers implement CLIENT.
var clientHandlers = container(clientSpec, nil, clientSubcommands...)

var clientSubcommands = []subcommand{
	{name: "caching", arity: 3, since: "6.0.0", summary: "Has the next command's keys tracked, or not.", run: clientCaching, usage: []string{
		"CACHING (YES|NO)", "    Enable/disable tracking of the keys for next command in OPTIN/OPTOUT modes."}},
	{name: "getredir", arity: 2, since: "6.0.0", summary: "Returns the connection that gets the invalidations.", run: clientGetRedir, usage: []string{
		"GETREDIR", "    Return the client ID we are redirecting to when tracking is enabled."}},
	{name: "getname", arity: 2, since: "2.6.9", summary: "Returns the name of the connection.", run: clientGetName, usage: []string{
		"GETNAME", "    Return the name of the current connection."}},
	{name: "id", arity: 2, since: "5.0.0", summary: "Returns the number of the connection.", run: clientID, usage: []string{
		"ID", "    Return the ID of the current connection."}},
	{name: "info", arity: 2, since: "6.2.0", summary: "Describes the connection.", run: clientInfo, usage: []string{
		"INFO", "    Return information about the current client connection."}},
	{name: "kill", flags: kv.Admin, arity: -3, since: "2.4.0", summary: "Closes connections.", run: clientKill, usage: []string{
		"KILL <ip:port>", "    Kill connection made from <ip:port>.",
		"KILL <option> <value> [<option> <value> [...]]", "    Kill connections. Options are:",
		"    * ADDR (<ip:port>|<unixsocket>:0)", "      Kill connections made from the specified address",
		"    * LADDR (<ip:port>|<unixsocket>:0)", "      Kill connections made to specified local address",
		"    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)", "      Kill connections by type.",
		"    * USER <username>", "      Kill connections authenticated by <username>.",
		"    * SKIPME (YES|NO)", "      Skip killing current connection (default: yes).",
		"    * ID <client-id>", "      Kill the connection of that number.",
		"    * MAXAGE <seconds>", "      Kill connections that are at least so old."}},
	{name: "list", flags: kv.Admin, arity: -2, since: "2.4.0", summary: "Describes connections.", run: clientList, usage: []string{
		"LIST [options ...]", "    Return information about client connections. Options:",
		"    * TYPE (NORMAL|MASTER|REPLICA|PUBSUB)", "      Return clients of specified type.",
		"    * ID <client-id> [<client-id> ...]", "      Return the clients of these numbers."}},
	{name: "no-evict", flags: kv.Admin, arity: 3, since: "7.0.0", summary: "Keeps the connection from being closed to save memory; none ever is.", run: clientNoEvict, usage: []string{
		"NO-EVICT (ON|OFF)", "    Protect current client connection from eviction."}},
	{name: "no-touch", arity: 3, since: "7.2.0", summary: "Keeps reads from counting as uses of a key.", run: clientNoTouch, usage: []string{
		"NO-TOUCH (ON|OFF)", "    Will not touch LRU/LFU stats when this mode is on."}},
	{name: "pause", flags: kv.Admin, arity: -3, since: "3.0.0", summary: "Holds back the commands of clients.", run: clientPause, usage: []string{
		"PAUSE <timeout> [WRITE|ALL]", "    Hold back writes, or all commands, for <timeout> milliseconds."}},
	{name: "unblock", flags: kv.Admin, arity: -3, since: "5.0.0", summary: "Ends a connection's wait for keys.", run: unblockInGroup, usage: []string{
		"UNBLOCK <client-id> [TIMEOUT|ERROR]", "    End the blocking command of a client, with null or with an error."}},
	{name: "unpause", flags: kv.Admin, arity: 2, since: "6.2.0", summary: "Ends a pause.", run: clientUnpause, usage: []string{
		"UNPAUSE", "    End the pause, and execute the waiting commands."}},
	{name: "reply", arity: 3, since: "3.2.0", summary: "Turns replies on and off.", run: clientReply, usage: []string{
		"REPLY (ON|OFF|SKIP)", "    Control the replies sent to the current connection."}},
	{name: "setinfo", arity: 4, since: "7.2.0", summary: "Tells what library the client is.", run: clientSetInfo, usage: []string{
		"SETINFO <option> <value>", "    Set client meta attr. Options are:",
		"    * LIB-NAME: the client lib name.", "    * LIB-VER: the client lib version."}},
	{name: "setname", arity: 3, since: "2.6.9", summary: "Names the connection.", run: clientSetName, usage: []string{
		"SETNAME <name>", "    Assign the name <name> to the current connection."}},
	{name: "tracking", arity: -3, since: "6.0.0", summary: "Tells the connection when what it has read changes.", run: clientTracking, usage: []string{
		"TRACKING (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> [...]] [OPTIN] [OPTOUT] [NOLOOP]", "    Control server assisted client side caching."}},
	{name: "trackinginfo", arity: 2, since: "6.2.0", summary: "Describes how the connection is tracked.", run: clientTrackingInfo, usage: []string{
		"TRACKINGINFO", "    Report tracking status for the current connection."}},
}

const errSyntax = "ERR syntax error"

// clientNames is the subject of errors about connection names.
const clientNames = "Client names"

// maxName bounds the names of a connection and of its library, in bytes. CLIENT LIST
// shows the names of all connections in one reply.
const maxName = 1024

// wrongName returns the error for an invalid name, or an empty string. Its text begins
// with the argument what.
func wrongName(what, s string) string {
	if len(s) > maxName {
		return fmt.Sprintf("ERR %s cannot be longer than %d bytes", what, maxName)
	}
	for _, b := range []byte(s) {
		if b < '!' || b > '~' {
			return "ERR " + what + " cannot contain spaces, newlines or special characters."
		}
	}
	return ""
}

func clientID(c *client, _ [][]byte) { c.out = resp.AppendInt(c.out, int64(c.id)) }

func clientGetName(c *client, _ [][]byte) {
	if c.state.name == "" {
		c.reply(resp.AppendNull(nil))
		return
	}
	c.out = resp.AppendBulkString(c.out, c.state.name)
}

func clientSetName(c *client, args [][]byte) {
	name := string(args[2])
	if wrong := wrongName(clientNames, name); wrong != "" {
		c.fail(wrong)
		return
	}
	c.state.name = name
	c.ok()
}

func clientSetInfo(c *client, args [][]byte) {
	attr := strings.ToLower(string(args[2]))
	value := string(args[3])
	wrong := wrongName(attr, value)
	switch {
	case attr != "lib-name" && attr != "lib-ver":
		c.fail("ERR Unrecognized option '" + string(args[2][:min(len(args[2]), 128)]) + "'")
	case wrong != "":
		c.fail(wrong)
	case attr == "lib-name":
		c.state.libName = value
		c.ok()
	default:
		c.state.libVersion = value
		c.ok()
	}
}

// onOff parses ON or OFF.
func onOff(arg []byte) (on, ok bool) {
	switch strings.ToUpper(string(arg)) {
	case "ON":
		return true, true
	case "OFF":
		return false, true
	}
	return false, false
}

func clientNoEvict(c *client, args [][]byte) { c.toggle(&c.state.noEvict, args[2]) }
func clientNoTouch(c *client, args [][]byte) { c.toggle(&c.state.noTouch, args[2]) }

func (c *client) toggle(flag *bool, arg []byte) {
	on, ok := onOff(arg)
	if !ok {
		c.fail(errSyntax)
		return
	}
	*flag = on
	c.ok()
}

func clientReply(c *client, args [][]byte) {
	switch strings.ToUpper(string(args[2])) {
	case "ON":
		c.mute = muteNothing
		c.ok()
	case "OFF":
		c.mute = muteAll
	case "SKIP":
		if c.mute != muteAll {
			c.mute = muteNext
		}
	default:
		c.fail(errSyntax)
	}
}

func clientInfo(c *client, _ [][]byte) {
	c.show()
	c.reply(resp.AppendVerbatim(nil, "txt", c.describe(time.Now())+"\n"))
}

// kindOf parses a TYPE, or answers with an error.
func (c *client) kindOf(arg []byte) (kind string, ok bool) {
	kind = strings.ToLower(string(arg))
	if ok = slices.Contains([]string{"normal", "master", "replica", "slave", "pubsub"}, kind); !ok {
		c.fail("ERR Unknown client type '" + string(arg[:min(len(arg), 128)]) + "'")
	}
	return kind, ok
}

// kind returns the TYPE of the connection.
func (c *client) kind() string {
	if c.subscribed() {
		return "pubsub"
	}
	return "normal"
}

func clientList(c *client, args [][]byte) {
	wanted := func(*client) bool { return true }
	switch {
	case len(args) == 2:
	case len(args) == 4 && strings.EqualFold(string(args[2]), "TYPE"):
		kind, ok := c.kindOf(args[3])
		if !ok {
			return
		}
		wanted = func(o *client) bool { return o.kind() == kind }
	case len(args) > 3 && strings.EqualFold(string(args[2]), "ID"):
		ids := make(map[uint64]bool)
		for _, a := range args[3:] {
			id, ok := resp.ParseInt(a)
			if !ok || id < 1 {
				c.fail("ERR Invalid client ID")
				return
			}
			ids[uint64(id)] = true
		}
		wanted = func(o *client) bool { return ids[o.id] }
	default:
		c.fail(errSyntax)
		return
	}
	c.show()
	now := time.Now()
	var w strings.Builder
	for _, o := range c.neighbours() {
		if wanted(o) {
			w.WriteString(o.describe(now))
			w.WriteByte('\n')
		}
	}
	for _, reply := range c.askOthers(args) {
		if reply.Kind == resp.KindVerbatim {
			w.Write(reply.Str)
		}
	}
	c.reply(resp.AppendVerbatim(nil, "txt", w.String()))
}

// unblockInGroup implements CLIENT UNBLOCK for a client of any member.
func unblockInGroup(c *client, args [][]byte) {
	id, ok := resp.ParseInt(args[2])
	if ok && c.server.addressed(id) == nil && slices.ContainsFunc(c.askOthers(args), func(v resp.Value) bool { return v.Int == 1 }) {
		c.out = resp.AppendInt(c.out, 1)
		return
	}
	clientUnblock(c, args)
}

// victims selects the connections that CLIENT KILL closes.
type victims struct {
	id          uint64 // zero: any
	addr, laddr string
	kind, user  string
	skipMe      bool
	maxAge      time.Duration
}

func clientKill(c *client, args [][]byte) {
	old := len(args) == 3
	v := victims{skipMe: !old}
	if old {
		v.addr = string(args[2])
	} else if !c.readVictims(&v, args[2:]) {
		return
	}
	n := int64(0)
	for _, o := range c.neighbours() {
		if !v.includes(c, o) {
			continue
		}
		n++
		if o == c {
			c.quit = true // after the reply
		} else {
			o.hangUp()
		}
	}
	if n == 0 || v.id == 0 {
		for _, reply := range c.askOthers(args) {
			n += reply.Int + int64(boolInt(reply.Kind == resp.KindSimple))
		}
	}
	switch {
	case !old:
		c.out = resp.AppendInt(c.out, n)
	case n == 0:
		c.fail("ERR No such client")
	default:
		c.ok()
	}
}

// readVictims parses the filters, or answers with an error.
func (c *client) readVictims(v *victims, args [][]byte) bool {
	if len(args)%2 != 0 {
		c.fail(errSyntax)
		return false
	}
	for i := 0; i < len(args); i += 2 {
		value := args[i+1]
		switch n, isInt := resp.ParseInt(value); strings.ToUpper(string(args[i])) {
		case "ID":
			if !isInt || n < 1 {
				c.fail("ERR client-id should be greater than 0")
				return false
			}
			v.id = uint64(n)
		case "TYPE":
			kind, ok := c.kindOf(value)
			if !ok {
				return false
			}
			v.kind = kind
		case "ADDR":
			v.addr = string(value)
		case "LADDR":
			v.laddr = string(value)
		case "USER":
			if v.user = string(value); c.server.roster().Named(v.user) == nil {
				c.fail("ERR No such user '" + string(value[:min(len(value), 128)]) + "'")
				return false
			}
		case "SKIPME":
			yes := strings.EqualFold(string(value), "yes")
			if !yes && !strings.EqualFold(string(value), "no") {
				c.fail(errSyntax)
				return false
			}
			v.skipMe = yes
		case "MAXAGE":
			if !isInt {
				c.fail("ERR maxage is not an integer or out of range")
				return false
			}
			if n <= 0 {
				c.fail("ERR maxage should be greater than 0")
				return false
			}
			v.maxAge = time.Duration(min(n, 1<<32)) * time.Second
		default:
			c.fail(errSyntax)
			return false
		}
	}
	return true
}

// includes reports whether a CLIENT KILL by one client closes the connection of
// another.
func (v *victims) includes(by, o *client) bool {
	return (v.kind == "" || v.kind == o.kind()) && (v.id == 0 || v.id == o.id) && (v.addr == "" || v.addr == o.addr) &&
		(v.user == "" || v.user == o.shown.Load().userName()) &&
		(v.laddr == "" || v.laddr == o.laddr) && (!v.skipMe || o != by) && time.Since(o.since) >= v.maxAge
}
