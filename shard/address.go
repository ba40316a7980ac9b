package shard

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"diskv/internal/wire"
)

// CheckServers validates the addresses of a group's members: 1 to [MaxServers],
// without duplicates.
func CheckServers(servers []string) error {
	if len(servers) == 0 || len(servers) > MaxServers {
		return fmt.Errorf("%d servers, must be 1 to %d", len(servers), MaxServers)
	}
	for i, a := range servers {
		if err := CheckAddress(a); err != nil {
			return err
		}
		for j, b := range servers[:i] {
			if a == b {
				return fmt.Errorf("members %d and %d have the same address, %s", j, i, a)
			}
		}
	}
	return nil
}

// CheckAddress validates an address for publication: host:port or unix:/path,
// with at most [MaxAddress] printable bytes.
func CheckAddress(address string) error {
	if len(address) > MaxAddress {
		return fmt.Errorf("address of %d bytes, at most %d are allowed", len(address), MaxAddress)
	}
	for _, b := range []byte(address) {
		if b <= ' ' || b >= 0x7f || b == ',' { // addresses appear in lines and comma-separated lists
			return fmt.Errorf("address %+q contains the character %+q", address, b)
		}
	}
	if path, ok := strings.CutPrefix(address, "unix:"); ok {
		if !strings.HasPrefix(path, "/") || path == "/" {
			return fmt.Errorf("address %+q needs an absolute path; write unix:/path", address)
		}
		return nil
	}
	i := strings.LastIndexByte(address, ':')
	if i <= 0 || !validHost(address[:i]) {
		return fmt.Errorf("address %+q is neither host:port nor unix:/path", address)
	}
	if port, err := strconv.ParseUint(address[i+1:], 10, 16); err != nil || port == 0 {
		return fmt.Errorf("address %+q: its port is not a number from 1 to 65535", address)
	}
	return nil
}

// validHost reports whether host is usable. An IPv6 address needs brackets.
func validHost(host string) bool {
	if inner, ok := strings.CutPrefix(host, "["); ok {
		inner, ok = strings.CutSuffix(inner, "]")
		return ok && inner != "" && !strings.ContainsAny(inner, "[]/")
	}
	return !strings.ContainsAny(host, ":[]/")
}

// AppendServers appends the number of addresses (4 bytes), and each address with its length.
func AppendServers(dst []byte, servers []string) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(servers)))
	for _, a := range servers {
		dst = wire.AppendBytes(dst, []byte(a))
	}
	return dst
}

// ReadServers is the inverse of [AppendServers].
func ReadServers(r *wire.Reader) (servers []string) {
	n := r.Count(4)
	if n > MaxServers {
		r.Fail(fmt.Errorf("%w: %d servers, at most %d", wire.ErrTooLong, n, MaxServers))
		return nil
	}
	for range n {
		servers = append(servers, string(r.Bytes(MaxAddress)))
	}
	return servers
}
