//go:build e2e

package scenarios

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"diskv/client"
	"diskv/tests/support/process"
)

// clerk is a client for any goroutine. Each operation executes exactly once,
// and retries until it has an answer.
type clerk struct {
	ctx context.Context
	c   *client.Client
}

// newClerk opens a client with the addresses of some members.
func newClerk(t *testing.T, addrs []string) *clerk {
	t.Helper()
	return &clerk{ctx: t.Context(), c: process.Client(t, addrs)}
}

// within returns a context for one operation.
func (c *clerk) within() (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.ctx, patience)
}

func (c *clerk) put(key, value string) error {
	ctx, cancel := c.within()
	defer cancel()
	return c.c.Put(ctx, key, []byte(value))
}

// putFirst sets a key unless it exists, and reports whether it set it.
func (c *clerk) putFirst(key, value string) (first bool, err error) {
	ctx, cancel := c.within()
	defer cancel()
	v, err := c.c.Do(ctx, client.Update("SET", key, value, "NX"))
	return err == nil && !v.IsNull(), err
}

func (c *clerk) append(key, value string) error {
	ctx, cancel := c.within()
	defer cancel()
	_, err := c.c.Append(ctx, key, []byte(value))
	return err
}

// get returns the value of a key, or "" if it does not exist.
func (c *clerk) get(key string) (string, error) {
	ctx, cancel := c.within()
	defer cancel()
	return c.getWithin(ctx, key)
}

func (c *clerk) getWithin(ctx context.Context, key string) (string, error) {
	v, _, err := c.c.Get(ctx, key)
	return string(v), err
}

// mustAppend and mustHold are append and get for the test's own goroutine.
func (c *clerk) mustAppend(t *testing.T, key, value string) {
	t.Helper()
	require.NoError(t, c.append(key, value))
}

func (c *clerk) mustHold(t *testing.T, key, want string) {
	t.Helper()
	got, err := c.get(key)
	require.NoError(t, err)
	require.Equal(t, want, got, "value of %s", key)
}

// journal is one key to which a test appends, with its expected value.
type journal struct {
	t    *testing.T
	c    *clerk
	want string
}

func newJournal(t *testing.T, g *process.Group) *journal {
	t.Helper()
	return &journal{t: t, c: newClerk(t, g.Public)}
}

func (j *journal) extend() {
	j.t.Helper()
	p := fmt.Sprint(len(j.want), " ")
	j.c.mustAppend(j.t, "k", p)
	j.want += p
}

func (j *journal) verify() {
	j.t.Helper()
	j.c.mustHold(j.t, "k", j.want)
}

// piece returns the n-th text that a writer appends.
func piece(writer, n int) string { return fmt.Sprintf("<%d %d>", writer, n) }

// requirePieces checks that a value consists of the first counts[w] pieces of
// each writer w. Each piece appears once, and those of one writer in order.
func requirePieces(t *testing.T, value string, counts []int) {
	t.Helper()
	next := make([]int, len(counts))
	for p := range strings.SplitAfterSeq(value, ">") {
		if p == "" {
			continue
		}
		var w, n int
		_, err := fmt.Sscanf(p, "<%d %d>", &w, &n)
		require.NoError(t, err, "piece %q", p)
		require.Less(t, w, len(counts), "piece %q", p)
		require.Equal(t, next[w], n, "the next piece of writer %d", w)
		next[w]++
	}
	require.Equal(t, counts, next, "pieces of each writer")
}
