// Package graphs builds the HNSW graphs of a member's indexes, on one goroutine beside the event loop. No write waits for it, and
// searches scan the vectors that it has not reached.
package graphs

import (
	"runtime"
	"time"

	"diskv/kv"
	"diskv/replica"
	"diskv/server/node"
)

const (
	// taskTime bounds a task. Then searches get its result, the next index has its turn, and deleted vectors leave.
	taskTime = 100 * time.Millisecond
	// restTime follows a shorter task, so that the next one takes many writes together.
	restTime = 10 * time.Millisecond
	// sliceTime is the work between two offers of the processor.
	sliceTime = time.Millisecond
)

// Worker runs the tasks of one node.
type Worker struct {
	node  *node.Node
	tasks chan *kv.GraphTask
	busy  bool // a task has not finished; used by the loop only
}

// New returns a worker that waits for [Worker.Run].
func New(n *node.Node) *Worker { return &Worker{node: n, tasks: make(chan *kv.GraphTask, 1)} }

// Watch runs on the event loop, at the end of each round.
func (w *Worker) Watch(r *replica.Replica) {
	if w.busy || r.Paused() || w.node.Options().Shardmaster() {
		return
	}
	if task := node.StoreOf(r).GraphTask(); task != nil {
		w.busy = true
		w.tasks <- task
	}
}

// Run works until the node has ended.
func (w *Worker) Run() {
	for {
		select {
		case <-w.node.Done():
			return
		case task := <-w.tasks:
			if run(task) < taskTime {
				time.Sleep(restTime)
			}
			if w.node.DoBetweenCommands(func(*replica.Replica) { task.Finish(); w.busy = false }) != nil {
				return
			}
		}
	}
}

func run(task *kv.GraphTask) (took time.Duration) {
	begun, offerAt := time.Now(), sliceTime
	task.Run(func() bool {
		took = time.Since(begun)
		if took > offerAt {
			offerProcessor()
			offerAt = time.Since(begun) + sliceTime
		}
		return took < taskTime
	})
	return took
}

func offerProcessor() {
	if runtime.GOMAXPROCS(0) == 1 {
		time.Sleep(sliceTime / 4) // the runtime looks at the sockets only when no goroutine is ready
	} else {
		runtime.Gosched()
	}
}
