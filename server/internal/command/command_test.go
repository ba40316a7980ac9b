package command

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv"
	"diskv/server/route"
)

func TestSubcommandsHaveFullNames(t *testing.T) {
	sub := &kv.Spec{Name: "id", Arity: 2}
	top := &kv.Spec{Name: "client", Arity: -2, Subcommands: []*kv.Spec{sub}}
	table := NewTable(kv.Commands(), top, sub)
	for line, want := range map[string]string{"CLIENT ID": "client|id", "GET k": ""} {
		r, refusal := table.Resolve(bytes.Fields([]byte(line)))
		require.Empty(t, refusal)
		require.Equal(t, want, table.Handler(r.Spec))
	}
}

func TestShownArgumentsHaveNoSecret(t *testing.T) {
	for _, tt := range []struct {
		handler, line string
		spec          *kv.Spec
	}{
		{"hello", "HELLO 3 AUTH ada sesame", &kv.Spec{Flags: kv.NoAuth}},
		{"acl|setuser", "ACL SETUSER ada >sesame", &kv.Spec{}},
		{"config|set", "CONFIG SET timeout 1 requirepass sesame", &kv.Spec{}},
		{"migrate", "MIGRATE host 1 k 0 0 AUTH sesame", Migrate},
	} {
		cmd := Command{Spec: tt.spec, Args: bytes.Fields([]byte(tt.line)), Handler: tt.handler}
		require.Equal(t, "(redacted)", string(cmd.Shown()[len(cmd.Args)-1]), tt.line)
		require.Equal(t, tt.line, string(bytes.Join(cmd.Args, []byte(" "))))
	}
}

func TestOnlyNativeClientsGetBracketsInMoved(t *testing.T) {
	d := route.Destination{Addr: "[::1]:7"}
	require.Equal(t, "MOVED 0 ::1:7", (&Request{}).Redirect(d))
	require.Equal(t, "MOVED 0 [::1]:7", (&Request{Native: true}).Redirect(d))
}
