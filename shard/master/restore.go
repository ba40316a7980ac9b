package master

import (
	"errors"
	"fmt"
	"slices"

	"diskv/internal/record"
	"diskv/internal/state/groupopt"
	"diskv/internal/wire"
	"diskv/shard"
)

// ErrRecord marks errors of [Restore] about invalid records. The image is
// damaged, or does not belong to a shardmaster. Images of another release cause
// other errors.
var ErrRecord = errors.New("invalid record in a shardmaster image")

// Restore creates a machine from the records of an [Image]. next returns the
// records in order, and io.EOF after the last one. Each record is valid only
// until the next call.
func Restore(next func() ([]byte, error)) (*Machine, error) {
	r := restorer{m: &Machine{}}
	if err := record.Each(next, ErrRecord, r.record); err != nil {
		return nil, fmt.Errorf("restore: %w", err)
	}
	return r.finish()
}

var (
	errKind      = errors.New("unknown kind")
	errOrder     = errors.New("out of order")
	errIncorrect = errors.New("config or group count differs from the end record")
	errCount     = errors.New("count not allowed here")
	errForfeited = errors.New("forfeited group is still a member")
)

type restorer struct {
	m    *Machine
	kind byte // kind of the previous record
}

func (r *restorer) record(b []byte) error {
	in := wire.NewReader(b)
	kind, count := record.ReadHead(in)
	if in.Err() == nil && !r.follows(kind) {
		in.Fail(errOrder)
	}
	if in.Err() != nil {
		return in.Err()
	}
	r.kind = kind
	switch kind {
	case recordState:
		if count < firstFormat || count > newestFormat {
			in.Fail(record.ErrFormat)
		}
		r.m.newImages = count == newestFormat
		r.m.slot, r.m.logTime = in.Uint64(), in.Int64()
	case recordConfig:
		if count != 1 {
			in.Fail(errCount)
		}
		if err := r.config(in.Fixed(in.Len())); err != nil {
			in.Fail(err)
		}
	case recordGroups:
		if count > shard.MaxGroups {
			in.Fail(errCount)
		}
		for range count {
			if !r.group(in) {
				break
			}
		}
	case recordRetired:
		if count > maxRetired {
			in.Fail(errCount)
		}
		for range count {
			one := retired{shard.GroupID(in.Uint64()), in.Uint64()}
			if in.Err() != nil {
				break
			}
			r.m.retired = append(r.m.retired, one)
		}
	case groupopt.RecordKind:
		r.m.options.ReadRecord(in, count)
	case recordEnd:
		if count != 0 {
			in.Fail(errCount)
		}
		configs, groups := in.Uint64(), in.Uint64()
		if in.Err() == nil && (configs != uint64(len(r.m.kept)) || groups != uint64(len(r.m.groups))) {
			in.Fail(errIncorrect)
		}
	default:
		in.Fail(errKind)
	}
	return in.Close()
}

// follows reports whether a record of this kind may come next.
func (r *restorer) follows(kind byte) bool {
	switch kind {
	case recordState:
		return r.kind == 0
	case recordConfig:
		return r.kind == recordState || r.kind == recordConfig
	case recordGroups:
		return r.kind == recordConfig
	case recordRetired:
		return r.kind == recordGroups
	case groupopt.RecordKind:
		return r.kind == recordRetired
	case recordEnd:
		return r.kind == recordRetired || r.kind == groupopt.RecordKind
	}
	return r.kind != 0 // the caller reports unknown kinds
}

// config adds the next config.
func (r *restorer) config(b []byte) error {
	c, err := shard.DecodeConfig(b)
	switch {
	case err != nil:
		return err
	case r.m.newest == nil:
		r.m.first = c.Num
	case c.Num != r.m.newest.Num+1:
		return errOrder
	}
	r.m.newest = c
	r.m.kept = append(r.m.kept, slices.Clone(b))
	return nil
}

// group parses one entry of a groups record. It returns false on an error.
func (r *restorer) group(in *wire.Reader) bool {
	g := group{id: shard.GroupID(in.Uint64()), joined: in.Uint64(), left: in.Uint64(), settled: in.Uint64(), incarnation: in.Uint64(), drained: in.Bool(), forfeited: in.Bool()}
	if in.Err() == nil && g.forfeited && g.left == 0 {
		in.Fail(errForfeited)
	}
	g.servers = shard.ReadServers(in)
	if in.Err() == nil {
		if err := shard.CheckServers(g.servers); err != nil {
			in.Fail(err)
		}
	}
	if in.Err() != nil {
		return false
	}
	r.m.groups = append(r.m.groups, g)
	return true
}

// finish returns the machine if the image is complete and valid.
func (r *restorer) finish() (*Machine, error) {
	if r.kind != recordEnd {
		return nil, fmt.Errorf("restore: %w: the end record is missing", ErrRecord)
	}
	if err := r.m.fault(); err != nil {
		return nil, fmt.Errorf("restore: %w: %w", ErrRecord, err)
	}
	return r.m, nil
}
