package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"

	"diskv/tests/support/process"
)

// shop returns the writes of a small application with values of several types.
func shop() commands {
	return join(pages("page", 0, 5000, 500), enqueue("orders", 1000), each(1000, func(i int) commands {
		return join(cmd("HSET", key("user", i), "name", i).gets(1), cmd("ZADD scores", i, i).gets(1))
	}))
}

// expectShop checks samples of that data.
func expectShop(c *client) {
	c.do(cmd("MGET", keys("page", 4900, 100)).gets(values(4900, 100, 500)), cmd("LINDEX orders -1").gets(job(0)),
		cmd("LLEN orders").gets(1000), cmd("HGET user:999 name").gets("999"), cmd("ZCARD scores").gets(1000))
}

// awaitHistory waits until the archive has a write of a key, and begins the measurement anew.
func awaitHistory(a *app, name, write string) {
	a.must(process.Await(a.ctx, "the archive", func() error {
		out, err := a.tryTool(nil, "diskvlog history", a.stage.archive(), "--key", name)
		if err == nil && !strings.Contains(out, write) {
			return fmt.Errorf("it lacks %s", write)
		}
		return err
	}))
	a.measure()
}

var toolPrograms = []program{
	{name: "tools-daily-checks", on: leader, run: func(a *app) {
		a.connect().do(shop())
		a.measure()
		for range 3 {
			a.tool("diskvctl status").says(a.stage.leader.Addr)
			a.tool("diskvctl status --json").says(a.stage.leader.Addr)
			a.tool("diskvctl member list").says(a.stage.leader.Addr)
			a.tool("diskvctl set flag on")
			a.tool("diskvctl get flag").says("on")
			a.tool("diskvctl scan").says("page:4999")
		}
	}},
	{name: "tools-nightly-backup", on: node, run: func(a *app) {
		c, backup := a.connect(), a.stage.path("backup")
		c.do(shop())
		a.measure()
		a.tool("diskvctl backup --to", backup)
		a.tool("diskvctl backup list", backup)
		a.tool("diskvctl backup verify", backup)
		a.tool("diskvctl restore --index 0 --from", backup, "--dir", a.stage.path("restored"))
	}},
	{name: "tools-restore-after-a-flush", on: node, run: func(a *app) {
		c, backup := a.connect(), a.stage.path("backup")
		c.do(shop())
		a.tool("diskvctl backup --to", backup)
		c.do(cmd("FLUSHALL"))
		a.stopMembers()
		a.tool("diskvctl restore --index 0 --from", backup, "--dir", a.stage.leader.Dir)
		a.startMembers()
		expectShop(a.connect())
	}},
	{name: "tools-bucket-of-a-tenant", on: node, run: func(a *app) {
		store := httptest.NewServer(http.HandlerFunc(serveEmptyBucket))
		defer store.Close()
		variables := []string{"AWS_ENDPOINT_URL=" + store.URL, "AWS_ENDPOINT_URL_S3=" + store.URL, "AWS_REGION=us-east-1",
			"AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret", "AWS_SESSION_TOKEN=", "AWS_EC2_METADATA_DISABLED=true"}
		_, err := a.tryTool(variables, "diskvctl backup list", "s3://tenant:old_backups/diskv@prod") // as Ceph names it
		if err == nil || !strings.Contains(err.Error(), "holds no backup") {
			a.fail("backup list has not found the empty bucket: %v", err)
		}
	}},
	{name: "tools-import", on: node, run: func(a *app) {
		file := a.stage.path("appendonly.aof")
		a.must(os.WriteFile(file, join(cmd("SELECT 0"), shop()).encode(), 0o600))
		a.tool("diskvctl import --check", file)
		a.tool("diskvctl import", file)
		expectShop(a.connect())
	}},
	{name: "tools-undo-a-deleted-queue", on: leader, archived: true, run: func(a *app) {
		c := a.connect()
		c.do(shop())
		c.do(cmd("DEL orders").gets(1))
		awaitHistory(a, "orders", "DEL orders")
		a.tool("diskvlog history --prefix user: --since 1h", a.stage.archive()).says("HSET user:999")
		a.tool("diskvctl undo --key orders --kind deletion --since 1h --yes --from", a.stage.archive())
		expectShop(c)
	}},
	{name: "tools-undo-a-cleanup", on: node, archived: true, run: func(a *app) {
		const feeds, step = 10_000, 500
		web, cleanup := a.connect(), a.connect()
		cleanup.do(cmd("CLIENT SETNAME cleanup"))
		signUp := func(first int) { // all feeds have an equal element
			web.do(each(step, func(i int) commands { return cmd("LPUSH", key("feed", first+i), "welcome").gets(1) }))
		}
		for first := 0; first < feeds; first += step {
			signUp(first)
		}
		for first := 0; first < feeds; first += step {
			cleanup.do(each(step, func(i int) commands { return cmd("DEL", key("feed", first+i)).gets(1) }))
			signUp(feeds + first)
		}
		awaitHistory(a, key("feed", 2*feeds-1), "LPUSH")
		a.tool("diskvctl undo --client cleanup --since 1h --yes --from", a.stage.archive())
		web.do(cmd("EXISTS", keys("feed", 0, 2*feeds)).gets(2 * feeds))
	}},
}

// serveEmptyBucket answers as an S3 store without objects.
func serveEmptyBucket(w http.ResponseWriter, r *http.Request) {
	if r.URL.RawQuery == "" {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	_, _ = io.WriteString(w, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
}
