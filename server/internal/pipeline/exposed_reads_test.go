package pipeline

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/kv"
	"diskv/server/internal/command"
)

// readsBetweenWrites returns a batch with a write, and reads behind it.
func readsBetweenWrites(t *testing.T, lines ...string) *batch {
	t.Helper()
	b := &batch{kind: writes, reqs: []request{{Request: *prepareLine(t, "INCR n"), kind: writes}}}
	for _, line := range lines {
		b.reqs = append(b.reqs, request{Request: *prepareLine(t, line), kind: reads})
		b.riderKeys.add(&b.reqs[len(b.reqs)-1].Request, len(b.reqs)-1)
	}
	return b
}

func prepareLine(t *testing.T, line string) *command.Request {
	t.Helper()
	p, refusal := kv.Prepare(resp.Words(line))
	require.Empty(t, refusal)
	return &command.Request{Prepared: p}
}

// loggedReads returns the numbers of the logged reads of such a batch, from 1 on.
func loggedReads(b *batch) (places []int) {
	for i := 1; i < len(b.reqs); i++ {
		if b.reqs[i].isLogged() {
			places = append(places, i)
		}
	}
	return places
}

func TestOnlyAWriteThatMayRemoveDataExposesARead(t *testing.T) {
	for write, exposes := range map[string]bool{
		"DEL k": true, "SET k v": true, "HSET k f v": true, "LTRIM k 1 0": true, "ZREM k m": true, "LPOP k": true, "FLUSHDB": true,
		"EXPIRE k 0": true, "EXPIRE k -3600": true, "EXPIRE k 59": true, "PEXPIRE k 3600": true, "EXPIREAT k 3600": true,
		"XADD k MAXLEN 1 * f v": true, "EVAL return 0": true,

		"EXPIRE k 60": false, "PEXPIRE k 60000 GT": false, "PERSIST k": false,
		"SADD k m": false, "RPUSH k e": false, "ZADD k 1 m": false, "GEOADD k 13 52 m": false, "DEL other": false,
	} {
		b := readsBetweenWrites(t, "GET k")
		require.True(t, b.logExposed(prepareLine(t, write)))
		require.Equal(t, exposes, b.reqs[1].isLogged(), write)
	}
}

func TestAWriteExposesOnlyTheReadsOfItsKeys(t *testing.T) {
	var products []string
	for i := range 400 {
		products = append(products, fmt.Sprint("product:", i))
	}
	all := strings.Join(products, " ")
	b := readsBetweenWrites(t, "MGET "+all, "GET a", "MGET b a a", "MGET "+all, "GET b", "GET c")
	for _, step := range []struct {
		write  string
		logged []int
	}{
		{"INCR views", nil},
		{"DEL " + strings.ReplaceAll(all, "product", "order"), nil},
		{"SADD a m", nil},
		{"DEL a a", []int{2, 3}},
		{"DEL b", []int{2, 3, 5}},
		{"DEL product:399", []int{1, 2, 3, 4, 5}},
		{"FLUSHDB", []int{1, 2, 3, 4, 5, 6}},
	} {
		require.True(t, b.logExposed(prepareLine(t, step.write)))
		require.Equal(t, step.logged, loggedReads(b), "%.20s", step.write)
	}
}

func TestAWriteWaitsForAReadThatCannotBeLogged(t *testing.T) {
	b := readsBetweenWrites(t, "GET k", "SORT_RO list BY weight:*")
	for range 2 { // a poller asks first, and then the goroutine of the connection
		require.False(t, b.logExposed(prepareLine(t, "DEL k")))
		require.Empty(t, loggedReads(b))
	}
}

func TestAMemberThatForwardsLogsEachReadBeforeAWrite(t *testing.T) {
	for _, c := range []struct {
		write           string
		ordered, logged bool
	}{{"DEL other", false, false}, {"DEL k", false, true}, {"DEL other", true, true}, {"SADD other m", true, true}} {
		b := readsBetweenWrites(t, "GET k")
		b.ordered = c.ordered
		require.True(t, b.logExposed(prepareLine(t, c.write)))
		require.Equal(t, c.logged, b.reqs[1].isLogged(), c)
	}
}
