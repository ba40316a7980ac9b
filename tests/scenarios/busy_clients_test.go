//go:build e2e

package scenarios

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/tests/support/process"
)

// A full member stays within --max-memory while many clients send deep pipelines with large replies, or large writes.
func TestBusyClientsOfAFullMember(t *testing.T) {
	if *memoryMiB == 0 {
		t.Skip("needs -scenarios.memory")
	}
	const move = "LMOVE list list LEFT RIGHT"
	for _, load := range []struct {
		command                      string
		elementBytes, clients, depth int
	}{{move, 2000, 50, 200}, {move, 20_000, 10, 200}, {move, 500_000, 10, 10}, {"LRANGE list 0 20", 50_000, 20, 10}} {
		t.Run(fmt.Sprint(load.elementBytes), func(t *testing.T) {
			m := startLimited(t, process.Options{Size: 1}).Groups[0].Members[0]
			fillList(t, dial(t, m), load.elementBytes)
			var clients sync.WaitGroup
			for range load.clients {
				c := dial(t, m)
				clients.Go(func() {
					for range 5 {
						assert.NoError(t, repeat(c, load.command, load.depth))
					}
				})
			}
			clients.Wait()
		})
	}
	t.Run("large reads behind a write", func(t *testing.T) {
		m := startLimited(t, process.Options{Size: 1}).Groups[0].Members[0]
		do(t, m, "SET", "large", strings.Repeat("v", 200_000))
		const reads = 30
		var clients []*process.Conn
		for range 100 {
			c := dial(t, m)
			require.NoError(t, c.SendRaw("INCR n\r\n"+strings.Repeat("GET large\r\n", reads), 1+reads))
			clients = append(clients, c)
		}
		var reading sync.WaitGroup
		for _, c := range clients {
			reading.Go(func() { assert.NoError(t, receive(c, 1+reads)) })
		}
		reading.Wait()
	})
	t.Run("one entry for many groups", func(t *testing.T) {
		m := startLimited(t, process.Options{Size: 1}).Groups[0].Members[0]
		fillList(t, dial(t, m), 2000)
		do(t, m, "LTRIM", "list", "1000", "-1")
		var consumers sync.WaitGroup
		for i := range 300 {
			do(t, m, "XGROUP", "CREATE", "s", fmt.Sprint(i), "$", "MKSTREAM")
			c := dial(t, m)
			require.NoError(t, c.SendRaw(fmt.Sprintf("XREADGROUP GROUP %d c BLOCK 0 STREAMS s >\r\n", i), 1))
			consumers.Go(func() { assert.NoError(t, receive(c, 1)) })
		}
		do(t, m, "XADD", "s", "*", "field", strings.Repeat("v", 200_000))
		consumers.Wait()
	})
	t.Run("a crowd of pipelines", func(t *testing.T) {
		m := startLimited(t, process.Options{Size: 1}).Groups[0].Members[0]
		fillList(t, dial(t, m), 2000)
		do(t, m, "LTRIM", "list", "500", "-1")
		var clients sync.WaitGroup
		for i := range 600 {
			c := dial(t, m)
			clients.Go(func() {
				for _, command := range []string{fmt.Sprint("SET ", i, " ", strings.Repeat("v", 1000)), "LINDEX list 0"} {
					for range 3 {
						assert.NoError(t, repeat(c, command, 16))
					}
				}
			})
		}
		clients.Wait()
	})
	for clientCount, valueBytes := range map[int]int{50: 1_000_000, 800: 60_000} {
		t.Run(fmt.Sprint(clientCount, " writers"), func(t *testing.T) {
			m := startLimited(t, process.Options{Size: 1}).Groups[0].Members[0]
			do(t, m, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
			value := strings.Repeat("v", valueBytes)
			var clients sync.WaitGroup
			for i := range clientCount {
				c := dial(t, m)
				clients.Go(func() {
					for k := range 6 {
						key := fmt.Sprint(i, ":", k)
						_, setErr := c.Do("SET", key, value)
						_, getErr := c.Do("GET", key)
						assert.NoError(t, errors.Join(setErr, getErr))
					}
				})
			}
			clients.Wait()
		})
	}
}

// fillList pushes elements that do not compress, until the member refuses.
func fillList(t *testing.T, c *process.Conn, elementBytes int) {
	t.Helper()
	random, element := rand.NewChaCha8([32]byte{}), make([]byte, elementBytes)
	for {
		command := []string{"RPUSH", "list"}
		for range max(50_000/elementBytes, 1) {
			_, _ = random.Read(element)
			command = append(command, string(element))
		}
		if _, err := c.Do(command...); err != nil {
			require.ErrorContains(t, err, "OOM")
			return
		}
	}
}

// repeat sends a command so many times at once, and returns the first error.
func repeat(c *process.Conn, command string, times int) error {
	if err := c.SendRaw(strings.Repeat(command+"\r\n", times), times); err != nil {
		return err
	}
	return receive(c, times)
}

// receive reads some replies, and returns the first error.
func receive(c *process.Conn, replies int) error {
	for range replies {
		v, err := c.Receive()
		if err != nil {
			return err
		}
		if err := v.Err(); err != nil {
			return err
		}
	}
	return nil
}
