package main

import (
	"cmp"
	"io/fs"
	"maps"
	"net"
	"os/user"
	"slices"
	"strconv"
	"strings"

	"diskv/cmd/internal/cli"
	"diskv/internal/sys/conf"
	"diskv/server/config"
)

// readSockets turns bind, port, tls-port and unixsocket into --listen and further sockets.
func (o *serveOptions) readSockets(f *configFile) error {
	var problems conf.Problems
	port, err := o.readPort(f)
	problems.Add(err)
	var sockets []config.Socket
	if !f.given("listen") && port != "0" {
		sockets = o.boundSockets(f, port)
	}
	if path := f.value("unixsocket"); path != "" {
		socket, err := f.unixSocket(path)
		problems.Add(err)
		sockets = append(sockets, socket)
	}
	if len(problems) > 0 {
		return problems.Err()
	}
	o.opts.Sockets = sockets
	switch {
	case f.given("listen"):
	case len(sockets) == 0:
		d := f.last["port"]
		if port != "0" {
			d = f.last["bind"]
		}
		return d.Errorf("%s leaves the member without an address: give bind and port, or unixsocket", d.Name)
	default:
		d := f.last["bind"]
		if d.Line == 0 {
			d = conf.Directive{File: o.opts.ConfigFile, Line: max(f.last["port"].Line, 1), Name: "listen"}
		}
		f.set("listen", o.mainSocket(f, sockets), d)
	}
	return nil
}

// readPort returns the port of the file, or of the default address. 0 means none.
func (o *serveOptions) readPort(f *configFile) (port string, _ error) {
	var problems conf.Problems
	ports := make(map[string]uint64)
	for _, name := range []string{"port", "tls-port"} {
		d, named := f.last[name]
		n, err := strconv.ParseUint(f.value(name), 10, 16)
		if named && err != nil {
			problems.Add(d.Errorf("%s must be a number from 0 to 65535", name))
		}
		ports[name] = n
	}
	if len(problems) > 0 {
		return "", problems.Err()
	}
	plain, hasPlain := f.last["port"]
	switch d := f.last["tls-port"]; {
	case ports["tls-port"] == 0:
		if _, off := f.last["tls-port"]; off && !f.flags.Changed("tls-cert-file") { // tls-port 0 turns TLS off
			maps.DeleteFunc(f.last, func(name string, _ conf.Directive) bool { return strings.HasPrefix(name, "tls-") })
		}
	case !f.given("tls-cert-file"):
		return "", d.Errorf("tls-port needs tls-cert-file and tls-key-file")
	case ports["port"] != 0 && !f.given("listen"):
		return "", plain.Errorf("a member with TLS has no port without it: write port 0, or remove tls-port and the certificate")
	default:
		f.imply("tls-auth-clients", "true", d) // the default of Redis
		return strconv.FormatUint(ports["tls-port"], 10), nil
	}
	if ports["port"] != 0 && f.value("tls-cert-file") != "" {
		o.warnings.add(plain.Place() + ": this port accepts only TLS, because the file names a certificate")
	}
	if hasPlain {
		return strconv.FormatUint(ports["port"], 10), nil
	}
	_, port, _ = net.SplitHostPort(f.flags.Lookup("listen").DefValue)
	return port, nil
}

// wildcards has the spellings of bind for all addresses.
var wildcards = map[string]string{"*": "0.0.0.0", "::*": "::"}

// boundSockets returns a socket for each address of bind. A minus makes it optional.
func (o *serveOptions) boundSockets(f *configFile, port string) (sockets []config.Socket) {
	hosts := []string{"127.0.0.1"}
	if d, named := f.last["bind"]; named {
		hosts = cli.List(strings.Join(d.Args, ","))
	}
	for _, word := range hosts {
		host, optional := strings.CutPrefix(word, "-")
		address := net.JoinHostPort(cmp.Or(wildcards[host], strings.Trim(host, "[]")), port)
		if host != "" && !slices.ContainsFunc(sockets, func(s config.Socket) bool { return s.Address == address }) {
			sockets = append(sockets, config.Socket{Address: address, Optional: optional})
		}
	}
	return sockets
}

// mainSocket returns the address by which others know the member: the one in --peers, or else the
// first one that other machines can reach.
func (o *serveOptions) mainSocket(f *configFile, sockets []config.Socket) string {
	peers := cli.List(cmp.Or(strings.Join(o.peers, ","), f.value("peers")))
	rank := func(s config.Socket) int {
		host, _, _ := net.SplitHostPort(s.Address)
		return slices.Index([]bool{
			slices.Contains(peers, s.Address),
			!s.Optional && host != "unix" && host != "localhost" && !net.ParseIP(host).IsLoopback(),
			!s.Optional && host != "unix",
			host != "unix",
			true,
		}, true)
	}
	return slices.MinFunc(sockets, func(a, b config.Socket) int { return rank(a) - rank(b) }).Address
}

func (f *configFile) unixSocket(path string) (config.Socket, error) {
	var problems conf.Problems
	socket := config.Socket{Address: "unix:" + path}
	if d, named := f.last["unixsocketperm"]; named {
		mode, err := strconv.ParseUint(d.Args[0], 8, 9)
		if err != nil {
			problems.Add(d.Errorf("unixsocketperm must be an octal number such as 770"))
		}
		socket.Mode = fs.FileMode(mode)
	}
	if name := f.value("unixsocketgroup"); name != "" {
		group, err := user.LookupGroup(name)
		if err != nil {
			problems.Add(f.last["unixsocketgroup"].Errorf("unixsocketgroup: %w", err))
		} else {
			socket.Group, _ = strconv.Atoi(group.Gid)
		}
	}
	return socket, problems.Err()
}
