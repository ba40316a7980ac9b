package audit

import (
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/kv/internal/command"
	"diskv/kv/internal/request"
)

func TestAKindOfCallGetsANewExampleEachMinute(t *testing.T) {
	var k ClusterCheck
	kind := CallKind{&command.Spec{Name: "eval"}, UndeclaredKey}
	record := func(date int64, key string) []string {
		k.Record(kind, date, func() [][]byte { return words(key) })
		return k.Misfits()[0].Example
	}
	require.Equal(t, []string{"a"}, record(1, "a"))
	require.Equal(t, []string{"a"}, record(exampleLife, "b"))
	require.Equal(t, []string{"c"}, record(exampleLife+1, "c"))
	require.EqualValues(t, 3, k.Misfits()[0].Calls)

	for range 4 { // the last one meets no count, as after a reset
		k.TakeBack(kind)
	}
	require.Empty(t, k.Misfits())
}

func TestOtherDatabasesCountExceptForTools(t *testing.T) {
	var k ClusterCheck
	record := func(name, key string) {
		k.RecordAdmitted(&request.Command{DB: 3}, &request.Admission{Spec: &command.Spec{Name: name}, Key: []byte(key)}, 7)
	}
	record("scan", "")
	record("set", ImportPrefix+"draft")
	require.Empty(t, k.Misfits())
	record("set", "k")
	require.Equal(t, []Misfit{{Command: "select", Reason: command.OtherDatabase, Calls: 1, Last: 7, Example: []string{"3"}}}, k.Misfits())
}

func TestCrossingNamesTwoKeysInDifferentShards(t *testing.T) {
	require.Nil(t, Crossing(words("{a}1 {a}2")))
	require.Equal(t, words("{a}1 {b}3"), Crossing(words("{a}1 {a}2 {b}3")))
}
