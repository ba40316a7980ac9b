package request_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/command"
	"diskv/kv/internal/keyspace"
	"diskv/kv/internal/request"
)

var table = func() *request.Table {
	run := func(*command.Call) {}
	exec := command.New(command.Entry{Name: "diskv.exec", Arity: -3})
	command.MarkTransaction(exec, func([][]byte) [][]byte { return nil })
	return request.NewTable(command.Group("string", []command.Entry{
		{Name: "get", Arity: 2, Flags: command.ReadOnly, Keys: command.OneKey("RO access"), Run: run},
		{Name: "set", Arity: 3, Flags: command.Write | command.DenyOOM, Keys: command.OneKey("OW update"), Run: run},
		{Name: "alone", Arity: 1, Flags: command.NoMulti, Run: run},
	})...).With(exec)
}()

func words(line string) [][]byte { return bytes.Fields([]byte(line)) }

func TestAnInvalidCommandLeavesNoAdmission(t *testing.T) {
	for line, want := range map[string]string{
		"nope a": "ERR unknown command 'nope', with args beginning with: 'a' ",
		"GET":    command.WrongArguments("get"),
		"GET " + strings.Repeat("k", keyspace.MaxKey+1): command.ErrKeyTooLarge,
		"DISKV.EXEC k 1 0-1":                            "ERR DISKV.EXEC syntax",
		"DISKV.EXEC k 0 3 GET k":                        "ERR DISKV.EXEC syntax",
		"DISKV.EXEC k 1 0-01 k":                         "ERR DISKV.EXEC needs a token",
		"DISKV.EXEC k 0 1 ALONE":                        "ERR ALONE is not allowed in transactions",
		"DISKV.EXEC k 0 2 SET k":                        command.WrongArguments("set"),
	} {
		var a request.Admission
		require.Contains(t, a.Admit(table, words(line), nil), want)
		require.Zero(t, a)
	}
}

func TestATransactionHasThePropertiesOfItsCommands(t *testing.T) {
	var a request.Admission
	require.Empty(t, a.Admit(table, words("DISKV.EXEC a 0 2 GET a 3 SET a v 2 GET b"), nil))
	require.True(t, a.Write)
	require.True(t, a.Grows)
	require.True(t, a.Crossed)
	require.True(t, a.ChangesData())
	require.Equal(t, "a", string(a.Key))
	require.Equal(t, 1, a.Transaction.LastWrite())
	require.Equal(t, "set", a.Transaction.SoleWrite(a.Spec).Name)
	require.Equal(t, words("b"), a.Transaction.FinalReads())
}

func TestReadTransactionIsTheInverseOfTransactionArgs(t *testing.T) {
	watched := []request.Watched{{Token: []byte("3-17-2"), Key: []byte("w")}}
	commands := [][][]byte{words("SET a v"), words("GET a")}
	args := request.TransactionArgs(nil, watched, commands)
	gotWatched, gotCommands, ok := request.ReadTransaction(table, args)
	require.True(t, ok)
	require.Equal(t, watched, gotWatched)
	require.Equal(t, commands, gotCommands)
	require.EqualValues(t, 2, watched[0].DB())
	require.Equal(t, words("w a"), request.TransactionKeys(table, args))
}
