package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/shard"
)

// Shardmasters are the addresses that the shardmasters have named after a change of their members.
// The file SHARDMASTERS has one line for each field, and then a checksum:
//
//	given a:1,b:1,c:1
//	cluster 9f2c41d07be3a815
//	number 4
//	addresses b:1,c:1,d:1
type Shardmasters struct {
	Given     []string // the configured addresses that have led to them
	Cluster   paxos.ClusterID
	Number    uint64 // of their membership
	Addresses []string
}

const (
	shardmastersName   = "SHARDMASTERS"
	shardmastersFormat = "given %s\ncluster %x\nnumber %d\naddresses %s\n"
)

func (d *Dir) shardmastersPath() string { return filepath.Join(d.o.Path, shardmastersName) }

// StoreShardmasters durably replaces SHARDMASTERS.
func (d *Dir) StoreShardmasters(s *Shardmasters) error {
	return d.small.shardmasters.write(d.fs, s.encode())
}

// Shardmasters returns the content of SHARDMASTERS, or nil without the file.
func (d *Dir) Shardmasters() (*Shardmasters, error) {
	content, err := vfs.ReadFile(d.fs, d.shardmastersPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil //nolint:nilnil // most directories have none
	}
	var s *Shardmasters
	if err == nil {
		s, err = decodeShardmasters(content)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", d.shardmastersPath(), err)
	}
	return s, nil
}

func (s *Shardmasters) encode() []byte {
	return seal(fmt.Appendf(nil, shardmastersFormat, strings.Join(s.Given, ","), uint64(s.Cluster), s.Number, strings.Join(s.Addresses, ",")))
}

func decodeShardmasters(content []byte) (*Shardmasters, error) {
	text, err := unseal(content)
	if err != nil {
		return nil, err
	}
	var s Shardmasters
	var given, addresses string
	if _, err := fmt.Sscanf(string(text), shardmastersFormat, &given, &s.Cluster, &s.Number, &addresses); err != nil {
		return nil, err
	}
	s.Given, s.Addresses = strings.Split(given, ","), strings.Split(addresses, ",")
	if err := shard.CheckServers(s.Addresses); err != nil {
		return nil, err
	}
	return &s, nil
}
