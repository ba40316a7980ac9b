package bench

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/data/vector"
	"diskv/internal/redis/resp"
	"diskv/tests/support/process"
)

var (
	redisDir     = flag.String("bench.redis-dir", "", "keeps the vector set of Redis for further runs, because it takes minutes to build")
	quantization = flag.String("bench.quantization", "Q8", "of the vector set: Q8, the default of Redis, or NOQUANT")
	filters      = flag.String("bench.filters", "100,50,10,1", "the percentages of vectors that pass a filter; Redis takes minutes for each one below 100")
	rateTime     = flag.Duration("bench.rate-time", 2*time.Second, "of each measurement of queries")
)

const (
	dimensions, neighbours, vectorQueries = 768, 10, 200
	leastRecall                           = 0.95
)

// embeddings returns vectors in 100 overlapping clusters. Like real ones, they vary mostly in few directions, here 32.
func embeddings(seed uint64, n int) (all [][]byte) {
	const clusters, directions = 100, 32
	chance := rand.New(rand.NewPCG(0, 0))
	var bases [clusters + directions][dimensions]float32
	for i := range len(bases) * dimensions {
		bases[i/dimensions][i%dimensions] = float32(chance.NormFloat64())
	}
	chance = rand.New(rand.NewPCG(seed, 0))
	for range n {
		sum := bases[chance.IntN(clusters)]
		for i := clusters; i < len(bases); i++ {
			weight := float32(chance.NormFloat64() / 3)
			for j := range sum {
				sum[j] += weight * bases[i][j]
			}
		}
		v := make([]byte, 0, vector.ElementBytes*dimensions)
		for _, x := range sum {
			v = vector.Append(v, float64(x)+2*chance.Float64()-1)
		}
		vector.Normalize(v)
		all = append(all, v)
	}
	return all
}

// contest has a vector set of Redis and an index of diskv with the same vectors. Vector i has the name i, and the attribute n = i mod 100.
type contest struct {
	b                *testing.B
	vectors, queries [][]byte
	distances        [vectorQueries][]float32
	redis, diskv     string                     // addresses
	servers          map[string]*process.Member // by address
}

// batches runs a command for each number of a range, for which command may return nil.
func batches(c *cache, from, to int, command func(i int) []string) {
	for ; from < to; from += 500 {
		var commands [][]string
		for i := from; i < min(from+500, to); i++ {
			if words := command(i); words != nil {
				commands = append(commands, words)
			}
		}
		c.pipeline(commands...)
	}
}

func (c *contest) startRedis() {
	ports, err := process.FreePorts(1)
	require.NoError(c.b, err)
	_, port, _ := strings.Cut(ports[0], ":")
	server, err := process.Spawn(exec.Command(filepath.Join(os.Getenv("REDIS8_DIR"), "bin", "redis-server"), "--bind", "127.0.0.1", "--port", port,
		"--save", "", "--rdbcompression", "no", "--dir", cmp.Or(*redisDir, c.b.TempDir()), "--dbfilename", *quantization+".rdb"), filepath.Join(c.b.TempDir(), "log"))
	require.NoError(c.b, err, "make bench-search installs Redis")
	c.b.Cleanup(server.Kill)
	c.redis, c.servers[ports[0]] = ports[0], &process.Member{Child: server}
	conn := dialCache(c.b, c.redis)
	var size resp.Value
	require.NoError(c.b, process.Await(c.b.Context(), "Redis has loaded", func() (err error) {
		size, err = conn.conns[0].Do("VCARD", "v")
		return err
	}))
	require.LessOrEqual(c.b, int(size.Int), len(c.vectors), "empty -bench.redis-dir")
	const part = 10_000
	for from := int(size.Int); from < len(c.vectors); from += part {
		begun := time.Now()
		batches(conn, from, min(from+part, len(c.vectors)), func(i int) []string {
			return []string{"VADD", "v", "FP32", string(c.vectors[i]), strconv.Itoa(i), *quantization, "M", "16", "EF", "200", "SETATTR", fmt.Sprintf(`{"n":%d}`, i%100)}
		})
		fmt.Printf("Redis has added the vectors from %d on in %v\n", from, time.Since(begun).Round(time.Millisecond))
		if *redisDir != "" {
			conn.pipeline([]string{"SAVE"})
		}
	}
}

// startDiskv returns when the member has the vectors. It builds their graph while Redis builds its own.
func (c *contest) startDiskv() *process.Member {
	group := process.StartGroup(c.b, process.Options{Size: 1})
	c.diskv, c.servers[group.Public[0]] = group.Public[0], group.Members[0]
	conn, begun := dialCache(c.b, c.diskv), time.Now()
	conn.pipeline(strings.Fields("FT.CREATE v SCHEMA n NUMERIC v VECTOR HNSW 10 TYPE FLOAT32 DIM 768 DISTANCE_METRIC COSINE M 16 EF_CONSTRUCTION 200"))
	batches(conn, 0, len(c.vectors), func(i int) []string {
		return []string{"HSET", strconv.Itoa(i), "n", strconv.Itoa(i % 100), "v", string(c.vectors[i])}
	})
	fmt.Printf("diskv has the vectors after %v\n", time.Since(begun).Round(time.Millisecond))
	return group.Members[0]
}

func (c *contest) awaitGraph(m *process.Member) {
	conn := dialCache(c.b, c.diskv)
	for backlog := int64(1); backlog > 0; time.Sleep(100 * time.Millisecond) {
		info := conn.pipeline([]string{"FT.INFO", "v"})[0].Elems
		backlog = info[1+slices.IndexFunc(info, func(v resp.Value) bool { return string(v.Str) == "graph_backlog" })].Int
	}
	fmt.Printf("diskv has their graph after %.0f s of processor time\n", usedMicros(c.b, m)/1e6)
}

// nearest returns the names of the true neighbours of each query among some vectors.
func (c *contest) nearest(among func(i int) bool) (names [vectorQueries][]string) {
	for q, distances := range c.distances {
		var best []int
		for i, d := range distances {
			if (len(best) < neighbours || d < distances[best[neighbours-1]]) && among(i) {
				best = append(best, i)
				slices.SortFunc(best, func(a, b int) int { return cmp.Compare(distances[a], distances[b]) })
				best = best[:min(len(best), neighbours)]
			}
		}
		for _, i := range best {
			names[q] = append(names[q], strconv.Itoa(i))
		}
	}
	return names
}

// race finds the least effort at which each server reaches the recall, and prints its rates. A filter passes some percent of the vectors.
func (c *contest) race(name string, percent int, present func(i int) bool) {
	want := c.nearest(func(i int) bool { return i%100 < percent && present(i) })
	for _, addr := range []string{c.redis, c.diskv} {
		conn, recall, ef, server := dialCache(c.b, addr), 0.0, 0, map[string]string{c.redis: "Redis", c.diskv: "diskv"}[addr]
		var commands [][]string
		for next := neighbours; recall < leastRecall && next < 2000; next += max(next/6, 2) {
			commands, recall, ef = nil, 0, next
			for _, query := range c.queries {
				commands = append(commands, c.command(addr, string(query), ef, percent))
			}
			for q, reply := range conn.pipeline(commands...) {
				for _, v := range reply.Elems {
					if slices.Contains(want[q], string(v.Str)) {
						recall++
					}
				}
			}
			recall /= vectorQueries * neighbours
		}
		alone, _ := c.rate(addr, commands, 1)
		together, micros := c.rate(addr, commands, 8)
		fmt.Printf("%-22s %s: EF %4d, recall %.3f, %6.0f queries/s from 1 client, %6.0f from 8, %6.0f µs of processor time each\n", name, server, ef, recall, alone, together, micros)
	}
}

func (c *contest) command(addr, query string, ef, percent int) []string {
	k, effort, filter := strconv.Itoa(neighbours), strconv.Itoa(ef), "*"
	if addr == c.redis {
		words := []string{"VSIM", "v", "FP32", query, "COUNT", k, "EF", effort}
		if percent < 100 {
			words = append(words, "FILTER", fmt.Sprint(".n < ", percent), "FILTER-EF", strconv.Itoa(ef*10_000/percent))
		}
		return words
	}
	if percent < 100 {
		filter = fmt.Sprintf("@n:[0 (%d]", percent)
	}
	return []string{"FT.SEARCH", "v", "(" + filter + ")=>[KNN " + k + " @v $q EF_RUNTIME " + effort + " AS d]", "PARAMS", "2", "q", query, "SORTBY", "d", "NOCONTENT", "DIALECT", "2"}
}

// rate returns the commands a second of clients that wait for each reply, and the server's processor time for each.
func (c *contest) rate(addr string, commands [][]string, clients int) (perSecond, micros float64) {
	var running sync.WaitGroup
	conns, counts, total := dialCache(c.b, slices.Repeat([]string{addr}, clients)...).conns, make([]int, clients), 0
	begun, before := time.Now(), usedMicros(c.b, c.servers[addr])
	for i, conn := range conns {
		running.Go(func() {
			for ; time.Since(begun) < *rateTime; counts[i]++ {
				if _, err := conn.Do(commands[(counts[i]+i*len(commands)/clients)%len(commands)]...); !assert.NoError(c.b, err) {
					return
				}
			}
		})
	}
	running.Wait()
	for _, n := range counts {
		total += n
	}
	return float64(total) / time.Since(begun).Seconds(), (usedMicros(c.b, c.servers[addr]) - before) / float64(total)
}

// A single member and a vector set of Redis answer the same queries for the 10 nearest of 100,000 vectors, in turn.
func BenchmarkVectors(b *testing.B) {
	c := &contest{b: b, servers: map[string]*process.Member{}, vectors: embeddings(1, scaled(100_000)), queries: embeddings(2, vectorQueries)}
	member := c.startDiskv()
	c.startRedis()
	c.awaitGraph(member)
	for _, v := range c.vectors {
		for q, query := range c.queries {
			c.distances[q] = append(c.distances[q], vector.Cosine.Distance(query, v))
		}
	}
	for word := range strings.SplitSeq(*filters, ",") {
		percent, err := strconv.Atoi(word)
		require.NoError(b, err)
		c.race(fmt.Sprintf("%d %% pass the filter", percent), percent, func(int) bool { return true })
	}
	present := func(i int) bool { return i%3 > 0 }
	for _, addr := range []string{c.diskv, c.redis} { // diskv repairs its graph meanwhile, and not beside the queries of Redis
		words := map[string][]string{c.diskv: {"DEL"}, c.redis: {"VREM", "v"}}[addr]
		batches(dialCache(b, addr), 0, len(c.vectors), func(i int) []string {
			if present(i) {
				return nil
			}
			return append(slices.Clip(words), strconv.Itoa(i))
		})
	}
	c.race("a third is deleted", 100, present)
	b.ReportMetric(0, "ns/op")
}
