package kv_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/verdict"
	"diskv/internal/release"
)

func newLongQueue(t *testing.T) *scripted {
	t.Helper()
	return newScripted(t, release.Current, "DISKV.SETTINGS max-list-bytes 1kb", "RPUSH queue:a "+strings.Repeat("job ", 300), "RPUSH other job")
}

func TestALongListRefusesOnlyItsProducers(t *testing.T) {
	m := newLongQueue(t)
	for _, line := range []string{"LPUSH queue:a x", "RPUSH queue:a x y", "LPUSHX queue:a x", "RPUSHX queue:a x"} {
		push := strings.Fields(line)
		require.Contains(t, m.log(push...), verdict.LongList)
		require.Contains(t, m.log(transactionOf(strings.Fields("LPOP other"), push)...), verdict.LongList)
	}
	m.Expect("LLEN queue:a", "300", "LLEN other", "1", "RPUSH other job", "2", "SET session x", "OK")
	m.Expect("LTRIM queue:a 0 99", "OK", "LPUSH queue:a x", "101")
}

func TestALongListTakesTheJobsOfWorkers(t *testing.T) {
	m := newLongQueue(t)
	for _, words := range [][]string{
		strings.Fields("LMOVE other queue:a LEFT RIGHT"),
		strings.Fields("LMOVEM queue:a queue:a LEFT RIGHT COUNT 2 OBO"),
		evalWords(callArgs, "RPUSH queue:a x"),
		{"RPUSH", "queue:a", `{"jid":"1","enqueued_at":1}`},
		transactionOf(strings.Fields("SADD queues a"), []string{"LPUSH", "queue:a", `{"retry_count":0}`}),
		{"LPUSH", "queue:a", `{"delivery_tag":"1","redelivered":true}`},
		{"LPUSH", "queue:a", `{"parent_id": "7", "delivery_tag": "1"}`},
		{"LPUSH", "queue:a", `{"headers": {}, "delivery_tag": "1"}`},
		{"LPUSH", "queue:a", `{"body": "` + strings.Repeat("x", 2<<20) + `", "retries": 1, "parent_id": null, "delivery_tag": "1"}`},
		{"LPUSH", "queue:a", `{"created_at":1700000000.000,"enqueued_at":1700000000.1}`},
		{"LPUSH", "queue:a", `{"created_at":1700000003000,"enqueued_at":1700000000000}`},
	} {
		require.NotContains(t, m.log(words...), "OOM", "%q", words)
	}
	m.Expect("LLEN queue:a", "310")
	bulk := `{"created_at":1700000000000,"enqueued_at":1700000000050}`
	for _, jobs := range [][]string{
		{`{"retries": 0, "parent_id": null, "delivery_tag": "1"}`},
		{`{"created_at":1700000000.0001,"enqueued_at":1700000000.0012}`},
		{bulk, bulk},
	} {
		require.Contains(t, m.log(append([]string{"LPUSH", "queue:a"}, jobs...)...), verdict.LongList, "%q", jobs)
	}
}

func TestTheLimitOnListsFollowsDatabasesAndExpiry(t *testing.T) {
	m := newLongQueue(t)
	push := strings.Fields("RPUSH queue:a x")
	require.NotContains(t, m.log(transactionOf(strings.Fields("SELECT 1"), push)...), "OOM")
	m.Expect("SWAPDB 0 1", "OK")
	require.Contains(t, m.log(transactionOf(strings.Fields("SELECT 1"), push)...), verdict.LongList)
	m.Expect("SWAPDB 0 1", "OK", "PEXPIRE queue:a 1", "1")
	m.Sleep(1e9)
	m.Expect("RPUSH queue:a x", "1")
}
