//go:build !e2e

// These tests act between two looks of the monitor, or wait for many seconds. Both need virtual time.

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/sys/sockets"
	"diskv/server"
	"diskv/tests/support/bubble"
)

func TestThePageListsQuickEventsInTheirOrder(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := newScene(t, func(o *server.Options) { o.HTTP = "127.0.0.1:0" })
		s.fill("k", 2000, "v")
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(2 * time.Second)))
		begun := time.Now().UnixMilli()
		send := func(line string) {
			time.Sleep(5 * time.Millisecond)
			s.send(line)
			time.Sleep(5 * time.Millisecond)
		}
		send("DISKV.OPTION databases 20")
		send("DISKV.OPTION databases 16")
		send("FLUSHALL")
		send("DISKV.OPTION sentinel-name other")
		s.undo([]string{"--kind", "deletion", "--since", fmt.Sprint("@", begun/1000)}, "--yes")
		s.expect("2000", "DBSIZE")
		time.Sleep(5 * time.Second)

		web := http.Client{Transport: &http.Transport{DialContext: sockets.DialContext, DisableKeepAlives: true}}
		reply, err := web.Get("http://" + s.Nodes[0].HTTPAddr() + "/cluster.json")
		require.NoError(t, err)
		defer reply.Body.Close()
		var page struct {
			Events []struct {
				Time int64  `json:"time"`
				Text string `json:"text"`
			} `json:"events"`
		}
		require.NoError(t, json.NewDecoder(reply.Body).Decode(&page))
		var texts []string
		slot := regexp.MustCompile(` in slot \d+`)
		for _, e := range slices.Backward(page.Events) {
			if e.Time > begun {
				texts = append(texts, slot.ReplaceAllString(e.Text, ""))
			}
		}
		require.Equal(t, []string{
			"The option databases has changed.", "The option databases has changed.", "A client began a mass deletion.",
			"The option sentinel-name has changed.", "A client began an undo.",
		}, texts)
	})
}

func TestStatusReportsADeletedArchive(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		location := t.TempDir()
		s := newScene(t, func(o *server.Options) { o.Archive = location })
		s.send("SET k v")
		time.Sleep(10 * time.Second)
		require.Contains(t, ctl(t, "--addr", s.Addrs[0], "status").stdout, "archive complete")
		require.NoError(t, os.RemoveAll(location))
		time.Sleep(20 * time.Second)
		shown := ctl(t, "--addr", s.Addrs[0], "status").stdout
		require.NotContains(t, shown, "archive complete")
		require.Contains(t, shown, "the archive has lost files")
		require.Contains(t, shown, "Find out what has deleted them")
	})
}
