package handlers

import (
	"fmt"
	"slices"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/command"
)

// clientHandlers implement CLIENT.
var clientHandlers = container(command.Client, nil, clientSubcommands...)

// clientFiltersSyntax is the choice among the filters of CLIENT LIST and CLIENT KILL.
const clientFiltersSyntax = "TYPE:(NORMAL|MASTER|PRIMARY|SLAVE|REPLICA|PUBSUB)|ID:#client-id...|USER:username|ADDR:addr|LADDR:laddr|" +
	"SKIPME:(YES|NO)|MAXAGE:#maxage|NAME:name|IDLE:#idle|FLAGS:flags|LIB-NAME:lib-name|LIB-VER:lib-ver|DB:#db|CAPA:capa|" +
	"IP:ip|NOT-TYPE:(NORMAL|MASTER|PRIMARY|SLAVE|REPLICA|PUBSUB)|NOT-ID:#client-id...|NOT-USER:username|NOT-ADDR:addr|" +
	"NOT-LADDR:laddr|NOT-NAME:name|NOT-FLAGS:flags|NOT-LIB-NAME:lib-name|NOT-LIB-VER:lib-ver|NOT-DB:#db|NOT-CAPA:capa|" +
	"NOT-IP:ip"

var clientSubcommands = []subcommand{
	{name: "caching", arity: 3, since: "6.0.0",
		syntax: "(YES|NO)", summary: "Has the next command's keys tracked, or not.", run: clientCaching, usage: []string{
			"CACHING (YES|NO)", "    Enable/disable tracking of the keys for next command in OPTIN/OPTOUT modes."}},
	{name: "capa", arity: -3, since: "8.0.0",
		syntax: "capability...", summary: "Tells what the client can handle.", run: clientCapa, usage: []string{
			"CAPA REDIRECT", "    Declare that the client follows redirects. CLIENT LIST shows it."}},
	{name: "getredir", arity: 2, since: "6.0.0", summary: "Returns the connection that gets the invalidations.", run: clientGetRedir, usage: []string{
		"GETREDIR", "    Return the client ID we are redirecting to when tracking is enabled."}},
	{name: "getname", arity: 2, since: "2.6.9", summary: "Returns the name of the connection.", run: clientGetName, usage: []string{
		"GETNAME", "    Return the name of the current connection."}},
	{name: "id", arity: 2, since: "5.0.0", summary: "Returns the number of the connection.", run: clientID, usage: []string{
		"ID", "    Return the ID of the current connection."}},
	{name: "import-source", arity: 3, since: "8.1.0",
		syntax: "(ON|OFF)", summary: "Accepts only OFF, because there is no import mode.", run: clientImportSource},
	{name: "info", arity: 2, since: "6.2.0",
		tips: "nondeterministic_output", summary: "Describes the connection.", run: clientInfo, usage: []string{
			"INFO", "    Return information about the current client connection."}},
	{name: "kill", flags: kv.Admin, arity: -3, since: "2.4.0",
		syntax: "(ip-port|(" + clientFiltersSyntax + ")...)", summary: "Closes connections.", run: clientKill, usage: []string{
			"KILL <ip:port>", "    Close the connection from this address.",
			"KILL <filter> [<filter> ...]", "    Close the connections that pass all filters of LIST. SKIPME is YES by default."}},
	{name: "list", flags: kv.Admin, arity: -2, since: "2.4.0",
		syntax: "[(" + clientFiltersSyntax + ")...]", tips: "nondeterministic_output",
		summary: "Describes connections.", run: clientList, usage: []string{
			"LIST [<filter> ...]", "    Describe the connections that pass all filters:",
			"    * MAXAGE <seconds>, IDLE <seconds>: at least so old, or so long without a command.",
			"    * SKIPME (YES|NO): without this connection, or with it.",
			"    NOT- before one of the following inverts it:",
			"    * ID <id> [<id> ...], NAME <name>, USER <user>, DB <number>",
			"    * ADDR <ip:port>, LADDR <ip:port>, IP <ip>", "    * TYPE (NORMAL|PRIMARY|REPLICA|PUBSUB)",
			"    * LIB-NAME <name>, LIB-VER <version>", "    * FLAGS <letters>, CAPA <letters>: with all of these letters."}},
	{name: "no-evict", flags: kv.Admin, arity: 3, since: "7.0.0",
		syntax: "(ON|OFF)", summary: "Keeps the connection from being closed to save memory; none ever is.", run: clientNoEvict, usage: []string{
			"NO-EVICT (ON|OFF)", "    Protect current client connection from eviction."}},
	{name: "no-touch", arity: 3, since: "7.2.0",
		syntax: "(ON|OFF)", summary: "Keeps reads from counting as uses of a key.", run: clientNoTouch, usage: []string{
			"NO-TOUCH (ON|OFF)", "    Will not touch LRU/LFU stats when this mode is on."}},
	{name: "pause", flags: kv.Admin, arity: -3, since: "3.0.0",
		syntax: "#timeout [WRITE|ALL]", summary: "Holds back the commands of clients.", run: clientPause, usage: []string{
			"PAUSE <timeout> [WRITE|ALL]", "    Hold back writes, or all commands, for <timeout> milliseconds."}},
	{name: "unblock", flags: kv.Admin, arity: -3, since: "5.0.0",
		syntax: "#client-id [TIMEOUT|ERROR]", summary: "Ends a connection's wait for keys.", run: unblockInGroup, usage: []string{
			"UNBLOCK <client-id> [TIMEOUT|ERROR]", "    End the blocking command of a client, with null or with an error."}},
	{name: "unpause", flags: kv.Admin, arity: 2, since: "6.2.0", summary: "Ends a pause.", run: clientUnpause, usage: []string{
		"UNPAUSE", "    End the pause, and execute the waiting commands."}},
	{name: "reply", flags: kv.NoMulti, arity: 3, since: "3.2.0",
		syntax: "(ON|OFF|SKIP)", summary: "Turns replies on and off.", run: clientReply, usage: []string{
			"REPLY (ON|OFF|SKIP)", "    Control the replies sent to the current connection."}},
	{name: "setinfo", arity: 4, since: "7.2.0",
		syntax: "(LIB-NAME:libname|LIB-VER:libver)", tips: "request_policy:all_nodes response_policy:all_succeeded",
		summary: "Tells what library the client is.", run: clientSetInfo, usage: []string{
			"SETINFO <option> <value>", "    Set client meta attr. Options are:",
			"    * LIB-NAME: the client lib name.", "    * LIB-VER: the client lib version."}},
	{name: "setname", arity: 3, since: "2.6.9",
		syntax: "connection-name", tips: "request_policy:all_nodes response_policy:all_succeeded",
		summary: "Names the connection.", run: clientSetName, usage: []string{
			"SETNAME <name>", "    Assign the name <name> to the current connection."}},
	{name: "tracking", arity: -3, since: "6.0.0",
		syntax:  "(ON|OFF) [REDIRECT:#client-id] [PREFIX:prefix+] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
		summary: "Tells the connection when what it has read changes.", run: clientTracking, usage: []string{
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

func clientID(c *Client, _ [][]byte) { c.integer(int64(c.session.ID)) }

func clientGetName(c *Client, _ [][]byte) {
	if c.session.State.Name == "" {
		c.reply(resp.AppendNull(nil))
		return
	}
	c.text(c.session.State.Name)
}

func clientSetName(c *Client, args [][]byte) {
	name := string(args[2])
	if wrong := wrongName(clientNames, name); wrong != "" {
		c.fail(wrong)
		return
	}
	c.session.SetName(name)
	c.ok()
}

func clientSetInfo(c *Client, args [][]byte) {
	attr := strings.ToLower(string(args[2]))
	value := string(args[3])
	wrong := wrongName(attr, value)
	switch {
	case attr != "lib-name" && attr != "lib-ver":
		c.fail("ERR Unrecognized option '" + string(args[2][:min(len(args[2]), 128)]) + "'")
	case wrong != "":
		c.fail(wrong)
	case attr == "lib-name":
		c.session.State.LibName = value
		c.ok()
	default:
		c.session.State.LibVersion = value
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

func clientNoEvict(c *Client, args [][]byte) { toggle(c, &c.session.State.NoEvict, args[2]) }

func clientNoTouch(c *Client, args [][]byte) { toggle(c, &c.session.State.NoTouch, args[2]) }

func toggle(c *Client, flag *bool, arg []byte) {
	on, ok := onOff(arg)
	if !ok {
		c.fail(errSyntax)
		return
	}
	*flag = on
	c.ok()
}

func clientReply(c *Client, args [][]byte) {
	switch strings.ToUpper(string(args[2])) {
	case "ON":
		c.replies.Enable(true)
		c.ok()
	case "OFF":
		c.replies.Enable(false)
	case "SKIP":
		c.replies.SkipNext()
	default:
		c.fail(errSyntax)
	}
}

// clientCapa implements CLIENT CAPA capability [capability ...]. It ignores unknown ones.
func clientCapa(c *Client, args [][]byte) {
	for _, arg := range args[2:] {
		c.session.State.Redirects = c.session.State.Redirects || strings.EqualFold(string(arg), "redirect")
	}
	c.ok()
}

// clientImportSource implements CLIENT IMPORT-SOURCE, as Valkey does without import-mode.
func clientImportSource(c *Client, args [][]byte) {
	if on, ok := onOff(args[2]); on || !ok {
		c.fail("ERR Server is not in import mode")
		return
	}
	c.ok()
}

// unblockInGroup implements CLIENT UNBLOCK for a client of any member.
func unblockInGroup(c *Client, args [][]byte) {
	id, ok := resp.ParseInt(args[2])
	if ok && c.member.addressed(id) == nil {
		if answers := askOthers(c, args); slices.ContainsFunc(answers, func(v resp.Value) bool { return v.Int == 1 }) {
			c.integer(1)
			return
		}
	}
	clientUnblock(c, args)
}
