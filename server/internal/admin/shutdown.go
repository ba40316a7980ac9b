package admin

import (
	"cmp"
	"net"
	"slices"
	"strings"
)

// enabledFor reports whether a setting with the value no, local or yes covers a client.
func enabledFor(clients string, remote net.Addr) bool {
	tcp, isTCP := remote.(*net.TCPAddr)
	return clients == "yes" || clients == "local" && (!isTCP || tcp.IP.IsLoopback())
}

// shutdownClients returns enable-shutdown-command. A group often has a proxy, behind which every client is local. A
// library that repeats SHUTDOWN after the lost connection would then stop one member after the other.
func (s *Service) shutdownClients() string {
	if s.Router.View().Alone() {
		return cmp.Or(s.opts.ShutdownCommand, "local")
	}
	return cmp.Or(s.opts.ShutdownCommand, "no")
}

// shutdown implements SHUTDOWN. Its options have no effect: every write is on disk, and a leader always hands over.
func (s *Service) shutdown(c Conn, args [][]byte) {
	given := make(map[string]bool)
	for _, arg := range args[1:] {
		option := strings.ToUpper(string(arg))
		if !slices.Contains([]string{"NOSAVE", "SAVE", "NOW", "FORCE", "SAFE", "FAILOVER", "ABORT"}, option) {
			c.Fail(errSyntax)
			return
		}
		given[option] = true
	}
	switch clients := s.shutdownClients(); {
	case given["SAVE"] && given["NOSAVE"], given["ABORT"] && len(given) > 1:
		c.Fail(errSyntax)
	case given["ABORT"]:
		c.Fail("ERR No shutdown in progress.")
	case !enabledFor(clients, c.RemoteAddr()):
		c.Fail("ERR SHUTDOWN is not allowed for this connection, because enable-shutdown-command is " + clients +
			": send SIGTERM to diskvd, or start it with another --enable-shutdown-command")
	case given["SAVE"] && !given["FORCE"]:
		s.stopUnlessStale(c)
	default:
		c.StopMember()
	}
}

// stopUnlessStale implements SHUTDOWN SAVE, after which an operator expects the data in the dump.
func (s *Service) stopUnlessStale(c Conn) {
	if err := s.checkNoStaleFiles(); err != nil {
		c.Fail("ERR " + err.Error())
		return
	}
	c.StopMember()
}
