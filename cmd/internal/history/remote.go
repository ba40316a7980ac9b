package history

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"path"
	"strconv"
	"strings"
	"time"

	"diskv/client"
	"diskv/internal/sys/envelope"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
)

// maxRead is the most bytes that DISKV.BACKUP FILE returns.
const maxRead = 512 << 10

func openRemote(ctx context.Context, addr string, keys envelope.PrivateKeys, a Access) ([]*Group, error) {
	addr, err := MemberAddress(MemberScheme + addr)
	if err != nil {
		return nil, err
	}
	r := &remoteFS{addr: addr, keys: keys, ask: func(args ...string) (client.Value, error) { return a.Ask(ctx, addr, args...) }}
	a.Unconfirmed = false // the member tells what is chosen
	m := &member{Access: a, location: MemberScheme + addr, fsys: r, dir: ".", running: true, applied: r.applied}
	return m.open(ctx)
}

// MemberAddress returns the address in the location of a running member.
func MemberAddress(location string) (string, error) {
	addr := strings.TrimSuffix(strings.TrimPrefix(location, MemberScheme), "/")
	_, port, err := net.SplitHostPort(addr)
	if strings.Contains(addr, "@") {
		return "", errors.New("the location of a member takes no login: use --user and --password-file")
	}
	if err != nil || port == "" {
		return "", fmt.Errorf("%s: must be %sHOST:PORT, with the address of one member", location, MemberScheme)
	}
	return addr, nil
}

// remoteFS is the data directory of a running member, through DISKV.BACKUP. It has only the methods that a reader needs.
// The member keeps nothing open for it, so any file may vanish between two reads.
type remoteFS struct {
	vfs.FS
	addr string
	keys envelope.PrivateKeys
	ask  func(args ...string) (client.Value, error)
}

// call sends a subcommand, and returns a reply with a number of elements, or nil for a missing file.
func (r *remoteFS) call(elements int, args ...string) ([]client.Value, error) {
	v, err := r.ask(append([]string{"DISKV.BACKUP"}, args...)...)
	reply, refused := errors.AsType[client.ErrorReply](err)
	switch {
	case refused && reply.Code() == "NOPERM":
		return nil, fmt.Errorf("%w: log in as a user with +diskv.backup", err)
	case err != nil: // not wrapped, because an EOF of the connection is not the end of a file
		return nil, errors.New(err.Error())
	case len(v.Elems) != elements && len(v.Elems) != 0:
		return nil, fmt.Errorf("%s: unexpected reply to DISKV.BACKUP %s", r.addr, args[0])
	}
	return v.Elems, nil
}

// list returns the member's applied slot, and the names of its snapshots.
func (r *remoteFS) list() (applied paxos.Slot, names []client.Value, _ error) {
	reply, err := r.call(2, "LIST")
	if len(reply) == 0 {
		return 0, nil, err
	}
	return paxos.Slot(reply[0].Int), reply[1].Elems, nil
}

func (r *remoteFS) applied() (paxos.Slot, error) {
	slot, _, err := r.list()
	return slot, err
}

// read returns the size of a file, and up to n of its bytes.
func (r *remoteFS) read(name string, offset int64, n int) (size int64, data []byte, _ error) {
	reply, err := r.call(3, "FILE", name, strconv.FormatInt(offset, 10), strconv.Itoa(n))
	if err != nil {
		return 0, nil, err
	}
	if len(reply) == 0 {
		return 0, nil, &fs.PathError{Op: "read", Path: MemberScheme + r.addr + "/" + name, Err: fs.ErrNotExist}
	}
	size, data = reply[0].Int, reply[2].Str
	if sealed := reply[1].Int != 0; sealed {
		data, err = r.decrypt(data)
	}
	return size, data, err
}

func (r *remoteFS) decrypt(sealed []byte) ([]byte, error) {
	e, err := envelope.Open(bytes.NewReader(sealed), int64(len(sealed)))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.addr, err)
	}
	content, _, err := e.Decrypt(r.keys)
	if err != nil {
		return nil, fmt.Errorf("%s sends its files like a backup: %w", r.addr, err)
	}
	return io.ReadAll(content)
}

// ReadDir lists the snapshots, whichever directory is named.
func (r *remoteFS) ReadDir(string) (entries []fs.DirEntry, _ error) {
	_, names, err := r.list()
	for _, name := range names {
		entries = append(entries, fs.FileInfoToDirEntry(remoteInfo{name: string(name.Str)}))
	}
	return entries, err
}

func (r *remoteFS) Stat(name string) (fs.FileInfo, error) {
	size, _, err := r.read(name, 0, 0)
	if err != nil {
		return nil, err
	}
	return remoteInfo{path.Base(name), size}, nil
}

func (r *remoteFS) OpenFile(name string, _ int) (vfs.File, error) {
	return &remoteFile{fsys: r, name: name}, nil
}

// remoteFile is a file of a [remoteFS].
type remoteFile struct {
	vfs.File
	fsys *remoteFS
	name string
}

func (f *remoteFile) ReadAt(b []byte, offset int64) (n int, _ error) {
	for n < len(b) {
		want := min(len(b)-n, maxRead)
		_, data, err := f.fsys.read(f.name, offset+int64(n), want)
		n += copy(b[n:], data)
		if err != nil {
			return n, err
		}
		if len(data) < want {
			return n, io.EOF
		}
	}
	return n, nil
}

func (f *remoteFile) Stat() (fs.FileInfo, error) { return f.fsys.Stat(f.name) }
func (*remoteFile) Close() error                 { return nil }
func (*remoteFile) DropCache()                   {}
func (*remoteFile) ExpectRandomReads()           {}
func (*remoteFile) ReadAhead(_, _ int64)         {}

// remoteInfo describes a regular file.
type remoteInfo struct {
	name string
	size int64
}

func (i remoteInfo) Name() string     { return i.name }
func (i remoteInfo) Size() int64      { return i.size }
func (remoteInfo) Mode() fs.FileMode  { return 0o400 }
func (remoteInfo) ModTime() time.Time { return time.Time{} }
func (remoteInfo) IsDir() bool        { return false }
func (remoteInfo) Sys() any           { return nil }
