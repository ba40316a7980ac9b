package admin

import (
	"fmt"
	"strings"

	"diskv/internal/redis/resp"
	"diskv/internal/release"
	"diskv/kv"
)

// lolwutCommands implement LOLWUT.
var lolwutCommands = []Command{
	{Spec: &kv.Spec{Name: "lolwut", Arity: -1, Flags: kv.ReadOnly | kv.Fast, Group: "server", Since: "5.0.0", Complexity: "O(1)",
		Syntax: "[VERSION:#version]", Summary: "Draws the members of the group, and names the version."}, Run: (*Service).lolwut},
}

// lolwut implements LOLWUT [VERSION version] [argument ...]. All versions have the same picture.
// Libraries look for the words "Redis ver." in it.
func (s *Service) lolwut(c Conn, args [][]byte) {
	if len(args) > 2 && strings.EqualFold(string(args[1]), "VERSION") {
		if _, ok := resp.ParseInt(args[2]); !ok {
			c.Fail("ERR value is not an integer or out of range")
			return
		}
	}
	var w strings.Builder
	for _, row := range []string{" .----. ", "|'----'|", "|  kv  |", " '----' "} {
		w.WriteString(strings.TrimRight(strings.Repeat(row+"  ", s.Router.View().Members.Voters.Size()), " ") + "\n")
	}
	fmt.Fprintf(&w, "\ndiskv %s, as Redis ver. %s\n", release.Version, s.Router.View().RedisVersion)
	replyText(c, w.String())
}
