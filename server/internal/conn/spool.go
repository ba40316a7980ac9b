package conn

import (
	"errors"
	"io"
	"path/filepath"
	"slices"
	"sync/atomic"

	"diskv/internal/sys/iolock"
	"diskv/internal/sys/vfs"
)

// Some bytes can neither stay in memory nor be dropped: the commands of a client that reads only when it has sent them all
// (ahead.go), commands and open transactions that lack memory (stalled.go), and the replies of executed writes whose client is slow
// (staged.go). They wait in the spool, a file without a name in the data directory. All connections share it, so it needs one
// descriptor. It exists only while it holds bytes.

const (
	// spoolName exists between the creation of the file and its removal. The data directory ignores hidden files.
	spoolName = ".spool"
	// spoolBlock is the unit in which a queue takes space.
	spoolBlock = 256 << 10
	// spoolShare is the divisor of the disk space above the minimum that the spool may take.
	spoolShare = 4
)

var errSpoolFull = errors.New("the disk has no space to spare")

// spool shares out the blocks of that file. Any goroutine may use it.
type spool struct {
	fs      vfs.FS
	dir     string
	minFree func() int64 // bytes below which the disk is low
	bytes   atomic.Int64 // in all queues
	refused atomic.Bool  // the last request for a block

	mu    iolock.Mutex
	file  vfs.File // nil while no block is taken
	taken []bool   // for each block of the file; the last one is true
}

// works reports whether the spool is in use, and has had space at the last request.
func (s *spool) works() bool { return s.bytes.Load() > 0 && !s.refused.Load() }

// take returns the file, and the number of a block that now belongs to the caller.
func (s *spool) take() (vfs.File, int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	free, err := s.fs.FreeBytes(s.dir)
	if err != nil {
		return nil, 0, err
	}
	block := slices.Index(s.taken, false)
	if block < 0 {
		block = len(s.taken)
	}
	spare := free + int64(len(s.taken))*spoolBlock - s.minFree()
	if free <= s.minFree() || int64(block+1)*spoolBlock > spare/spoolShare {
		return nil, 0, errSpoolFull
	}
	if s.file == nil {
		s.file, err = s.create()
		if err != nil {
			return nil, 0, err
		}
	}
	if block == len(s.taken) {
		s.taken = append(s.taken, false)
	}
	s.taken[block] = true
	return s.file, block, nil
}

func (s *spool) create() (vfs.File, error) {
	path := filepath.Join(s.dir, spoolName)
	file, err := vfs.Create(s.fs, path)
	if err != nil {
		return nil, err
	}
	err = s.fs.Remove(path)
	if err != nil {
		_ = file.Close()
		return nil, err
	}
	return file, nil
}

// release frees some blocks, and gives the end of the file back to the disk.
func (s *spool) release(blocks []int) {
	if len(blocks) == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, block := range blocks {
		s.taken[block] = false
	}
	end := len(s.taken)
	for end > 0 && !s.taken[end-1] {
		end--
	}
	if end == 0 {
		_ = s.file.Close()
		s.file = nil
	} else if end < len(s.taken) {
		_ = s.file.Truncate(int64(end) * spoolBlock) // a failure only wastes space
	}
	s.taken = s.taken[:end]
}

// spoolQueue holds bytes in the spool, first in and first out. One goroutine at a time uses it, but any may read size.
type spoolQueue struct {
	spool  *spool
	file   vfs.File // valid while there are blocks
	blocks []int
	skip   int64 // bytes of the first block that have been read
	size   atomic.Int64
}

// push appends all of b, or after an error nothing.
func (q *spoolQueue) push(b []byte) error {
	before := q.size.Load()
	for len(b) > 0 {
		n, err := q.pushIntoBlock(b)
		if err != nil {
			q.truncate(before)
			return err
		}
		q.grow(int64(n))
		b = b[n:]
	}
	return nil
}

// pushIntoBlock writes as much of b as the last block or a new one takes.
func (q *spoolQueue) pushIntoBlock(b []byte) (int, error) {
	end := q.skip + q.size.Load()
	if end == int64(len(q.blocks))*spoolBlock {
		file, block, err := q.spool.take()
		q.spool.refused.Store(err != nil)
		if err != nil {
			return 0, err
		}
		q.file = file
		q.blocks = append(q.blocks, block)
	}
	offset := end % spoolBlock
	b = b[:min(int64(len(b)), spoolBlock-offset)]
	return q.file.WriteAt(b, int64(q.blocks[len(q.blocks)-1])*spoolBlock+offset)
}

// pop moves the first bytes into b. The queue must not be empty.
func (q *spoolQueue) pop(b []byte) (int, error) {
	n := min(int64(len(b)), q.size.Load(), spoolBlock-q.skip)
	_, err := q.file.ReadAt(b[:n], int64(q.blocks[0])*spoolBlock+q.skip)
	if err != nil {
		return 0, err
	}
	q.grow(-n)
	q.skip += n
	if q.skip == spoolBlock || q.size.Load() == 0 {
		q.spool.release(q.blocks[:1])
		q.blocks = q.blocks[1:]
		q.skip = 0
	}
	return int(n), nil
}

// truncate drops all but the first bytes.
func (q *spoolQueue) truncate(size int64) {
	if size == 0 {
		q.skip = 0
	}
	q.grow(size - q.size.Load())
	kept := (q.skip + size + spoolBlock - 1) / spoolBlock
	q.spool.release(q.blocks[kept:])
	q.blocks = q.blocks[:kept]
}

func (q *spoolQueue) grow(bytes int64) {
	q.size.Add(bytes)
	q.spool.bytes.Add(bytes)
}

// OpenSpool returns an empty queue of bytes in the spool. A write takes all its bytes or none, and Close frees the unread ones.
func (c *Conn) OpenSpool() io.ReadWriteCloser { return &spoolQueue{spool: &c.pool.spool} }

func (q *spoolQueue) Write(b []byte) (int, error) {
	if err := q.push(b); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (q *spoolQueue) Read(b []byte) (int, error) {
	if q.size.Load() == 0 {
		return 0, io.EOF
	}
	return q.pop(b)
}

func (q *spoolQueue) Close() error {
	q.truncate(0)
	return nil
}
