package main

import (
	"slices"
	"strconv"
	"strings"
)

// workload is a load for diskv and one other system.
type workload struct {
	title    string
	peer     string // the other system
	clients  int
	pipeline int
	follower bool // diskv's clients use a follower; Valkey's replicas take no writes
	waits    bool // [durableWaits] follow each pipeline
	headline bool // the page for operators shows it

	// Beside Valkey, valkey-benchmark sends a command a number of times.
	requests int
	command  []string

	reads float64 // beside etcd: the share of reads of the load program
}

// valkey-benchmark replaces random by a number below randomRange.
const (
	random      = "__rand_int__"
	randomRange = 1_000_000
)

const (
	limiterScript = `local n = redis.call("incr", KEYS[1]) if n == 1 then redis.call("pexpire", KEYS[1], 60000) end return n`
	jobScript     = `local id, job = redis.call("incr", "id"), cjson.decode(ARGV[1]) ` +
		`redis.call("hset", "job:" .. id, "data", cjson.encode(job), "n", job.n) ` +
		`redis.call("lpush", "wait", id) redis.call("zadd", "due", id, id) ` +
		`redis.call("xadd", "events", "maxlen", "~", 10000, "*", "id", id) return id`
	job = `{"n":1,"to":"a@example.org","tags":["x","y"]}`
)

var (
	value      = strings.Repeat("v", 100)
	setCommand = []string{"SET", "k" + random, value}
	getCommand = []string{"GET", "k" + random}

	concurrentWrites = repeat("SET, 64 clients", 64, 1, 60_000, setCommand...).asHeadline()
)

// workloads are in the order of a round. A read follows the write that fills its keys.
var workloads = []workload{
	repeat("SET, 1 client", 1, 1, 4000, setCommand...).asHeadline(),
	repeat("GET, 1 client", 1, 1, 8000, getCommand...),
	concurrentWrites,
	repeat("GET, 64 clients", 64, 1, 80_000, getCommand...).asHeadline(),
	repeat("SET at a follower", 64, 1, 40_000, setCommand...).atFollower(),
	repeat("GET at a follower", 64, 1, 60_000, getCommand...).atFollower(),
	repeat("SET piped", 50, 16, 300_000, setCommand...).asHeadline(),
	repeat("GET piped", 50, 16, 500_000, getCommand...).asHeadline(),
	repeat("SET piped at a follower", 50, 16, 100_000, setCommand...).atFollower(),
	repeat("SET of 16 KiB", 16, 1, 6000, "SET", "big", strings.Repeat("v", 16<<10)),
	repeat("LPUSH", 50, 16, 200_000, "LPUSH", "list", value),
	repeat("LRANGE of 100", 50, 4, 20_000, "LRANGE", "list", "0", "99"),
	repeat("RPOP", 50, 16, 190_000, "RPOP", "list"),
	repeat("HSET", 50, 16, 150_000, "HSET", "hash", random, value),
	repeat("HGET", 50, 16, 400_000, "HGET", "hash", random),
	repeat("SADD", 50, 16, 150_000, "SADD", "set", "m"+random),
	repeat("ZADD", 50, 16, 100_000, "ZADD", "zset", random, "m"+random),
	repeat("XADD", 50, 16, 150_000, "XADD", "stream", "*", "f", value),
	repeat("script: rate limiter", 50, 16, 100_000, "EVAL", limiterScript, "1", "r"+random),
	repeat("script: add a job", 50, 4, 20_000, "EVAL", jobScript, "0", job),
	{title: "write, 1 client", peer: etcd, clients: 1, pipeline: 1},
	{title: "write, 256 clients", peer: etcd, clients: 256, pipeline: 1},
	{title: "read, 256 clients", peer: etcd, clients: 256, pipeline: 1, reads: 1},
}

func repeat(title string, clients, pipeline, requests int, command ...string) workload {
	return workload{title: title, peer: valkey, clients: clients, pipeline: pipeline, requests: requests, command: command}
}

func (w workload) atFollower() workload {
	w.follower = true
	return w
}

func (w workload) asHeadline() workload {
	w.headline = true
	return w
}

// on returns the load as a system gets it.
func (w workload) on(system string) workload {
	w.waits = system == waitingValkey
	return w
}

// onlyReads reports whether a load beside Valkey writes nothing.
func (w workload) onlyReads() bool {
	return slices.Contains([]string{"GET", "HGET", "LRANGE"}, w.command[0])
}

// systems returns the systems that run the load.
func (w workload) systems() []string {
	names := []string{diskv, w.peer}
	if w.peer == valkey && !w.onlyReads() {
		names = append(names, waitingValkey)
	}
	return names
}

// loadsOf returns the workloads beside a peer.
func loadsOf(peer string) []workload {
	return slices.DeleteFunc(slices.Clone(workloads), func(w workload) bool { return w.peer != peer })
}

// args returns the arguments of the load program.
func (w workload) args(s settings) []string {
	return []string{
		"--clients", strconv.Itoa(w.clients), "--pipeline", strconv.Itoa(w.pipeline), "--reads", strconv.FormatFloat(w.reads, 'g', -1, 64),
		"--duration", s.Duration.String(), "--warmup", s.Warmup.String(),
	}
}
