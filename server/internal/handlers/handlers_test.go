package handlers

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/server/internal/command"
	"diskv/server/internal/session"
)

// recording collects the replies of handlers. Its other methods must not be called.
type recording struct {
	Replies
	out []byte
}

func (r *recording) Reply(b []byte)   { r.Raw(b) }
func (r *recording) Raw(b []byte)     { r.out = append(r.out, b...) }
func (r *recording) Bulk(b []byte)    { r.out = resp.AppendBulk(r.out, b) }
func (r *recording) Fail(text string) { r.out = resp.AppendError(r.out, text) }
func (r *recording) Spare() []byte    { return nil }

func TestCommandsOnTheSession(t *testing.T) {
	s, r := &session.Session{ID: 7}, new(recording)
	c := new(Member).Open(keyValueCommands, s, nil, nil, r)
	for _, step := range [][2]string{
		{"PING", "+PONG"},
		{"ECHO hi", "$2 hi"},
		{"CLIENT ID", ":7"},
		{"CLIENT GETNAME", "_"},
		{"CLIENT SETNAME ada", "+OK"},
		{"HELLO 3 SETNAME bob WHAT", "-ERR Syntax error in HELLO option 'WHAT'"},
		{"HELLO 3 SETNAME bob", "-" + session.ErrHelloAuth},
		{"CLIENT GETNAME", "$3 ada"},
		{"CLIENT NO-TOUCH ON", "+OK"},
		{"CLIENT NO-TOUCH maybe", "-" + errSyntax},
		{"CLIENT CACHING YES", "-" + errCaching},
		{"CLIENT TRACKING ON REDIRECT 8", "-" + errRedirectTarget},
		{"READONLY", "+OK"},
		{"MULTI", "+OK"},
		{"DISCARD", "+OK"},
		{"DISCARD", "-ERR DISCARD without MULTI"},
	} {
		cmd, refusal := c.table.Resolve(bytes.Fields([]byte(step[0])))
		require.Empty(t, refusal)
		r.out = nil
		c.Run(cmd.Spec, cmd.Args)
		require.Equal(t, strings.Fields(step[1]), strings.Fields(string(r.out)), step[0])
	}
	require.Equal(t, session.State{Name: "ada", NoTouch: true, ReadOnly: true}, s.State)
}

func TestSentinelPortHasNoCommandOnKeys(t *testing.T) {
	table := (&Member{Commands: keyValueCommands}).SentinelTable()
	for _, spec := range table.All() {
		require.NotEmpty(t, table.Handler(spec), spec.Name)
		require.Zero(t, spec.FirstKey, spec.Name)
	}
}

func TestSentinelPortRefusesShutdown(t *testing.T) {
	m, r := &Member{Commands: keyValueCommands}, new(recording)
	c := m.Open(m.SentinelTable(), new(session.Session), nil, nil, r)
	cmd, _ := c.table.Resolve(command.Args("SHUTDOWN"))
	c.Run(cmd.Spec, cmd.Args)
	require.Contains(t, string(r.out), "this is the Sentinel port")
}
