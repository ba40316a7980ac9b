package faultfs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"diskv/internal/sys/vfs"
)

// node translates the kernel's requests for one file or directory into calls of the disk.
// The handle of an open file is a [vfs.File].
type node struct {
	fs.Inode
	f *FS
}

// path returns the path of a child, or of n itself for "".
func (n *node) path(name string) string { return path.Join(n.Path(n.Root()), name) }

// removedDir reports whether n is an open directory without a name.
func (n *node) removedDir() bool {
	_, parent := n.Parent()
	return parent == nil && n.IsDir() && !n.IsRoot()
}

// disk and file put the faults in front of one request.
func (n *node) disk(ctx context.Context) vfs.FS { return n.f.hook(ctx).FS(n.f.Mem) }

func (n *node) file(ctx context.Context, h fs.FileHandle) vfs.File {
	return n.f.hook(ctx).File(h.(vfs.File), n.path(""))
}

func errno(err error) (number syscall.Errno) {
	if err != nil && !errors.As(err, &number) {
		return syscall.EIO
	}
	return number
}

// stale is errno for a request after a lookup. A rename may have replaced the node since,
// and ESTALE lets the kernel repeat the lookup.
func stale(err error) syscall.Errno {
	if errors.Is(err, os.ErrNotExist) {
		return syscall.ESTALE
	}
	return errno(err)
}

func attributes(info os.FileInfo) fuse.Attr {
	a := fuse.Attr{Ino: uint64(info.Sys().(vfs.Inode)), Size: uint64(info.Size()), Mode: syscall.S_IFREG, Nlink: 1}
	if info.IsDir() {
		a.Mode = syscall.S_IFDIR
	}
	return a
}

func (n *node) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	info, err := n.f.Stat(n.path(name))
	if err != nil {
		return nil, errno(err)
	}
	out.Attr = attributes(info)
	return n.NewInode(ctx, &node{f: n.f}, fs.StableAttr{Mode: out.Mode, Ino: out.Ino}), 0
}

func (n *node) Getattr(_ context.Context, h fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	if n.removedDir() {
		return 0
	}
	info, err := n.f.Stat(n.path(""))
	if f, open := h.(vfs.File); open { // the file may have lost its name
		info, err = f.Stat()
	}
	if err == nil {
		out.Attr = attributes(info)
	}
	return stale(err)
}

// Setattr changes the size, and ignores all other attributes.
func (n *node) Setattr(ctx context.Context, h fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	var err error
	if size, ok := in.GetSize(); ok {
		if h == nil {
			h, err = n.f.OpenFile(n.path(""), os.O_RDWR)
		}
		if err == nil {
			err = n.file(ctx, h).Truncate(int64(size))
		}
	}
	return cmp.Or(errno(err), n.Getattr(ctx, h, out))
}

func (n *node) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	bytes, err := n.f.FreeBytes("")
	free := uint64(bytes) / vfs.SectorSize
	*out = fuse.StatfsOut{Bsize: vfs.SectorSize, Frsize: vfs.SectorSize, Blocks: free, Bfree: free, Bavail: free}
	return errno(err)
}

func (n *node) Readdir(context.Context) (fs.DirStream, syscall.Errno) {
	entries, err := n.f.ReadDir(n.path(""))
	var list []fuse.DirEntry
	for _, e := range entries {
		info, _ := e.Info() // never fails in memory
		a := attributes(info)
		list = append(list, fuse.DirEntry{Name: e.Name(), Mode: a.Mode, Ino: a.Ino})
	}
	return fs.NewListDirStream(list), errno(err)
}

func (n *node) Mkdir(ctx context.Context, name string, _ uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	if err := n.disk(ctx).Mkdir(n.path(name)); err != nil {
		return nil, errno(err)
	}
	return n.Lookup(ctx, name, out)
}

func (n *node) Unlink(ctx context.Context, name string) syscall.Errno {
	return errno(n.disk(ctx).Remove(n.path(name)))
}

func (n *node) Rmdir(ctx context.Context, name string) syscall.Errno { return n.Unlink(ctx, name) }

func (n *node) Rename(ctx context.Context, from string, dir fs.InodeEmbedder, to string, flags uint32) syscall.Errno {
	if flags != 0 {
		return syscall.EINVAL
	}
	return errno(n.disk(ctx).Rename(n.path(from), dir.(*node).path(to)))
}

// open returns a file without faults, because each request adds its own.
func (n *node) open(ctx context.Context, kind vfs.Kind, name string, flags uint32) (vfs.File, error) {
	if err := n.f.hook(ctx)(&vfs.Op{Kind: kind, Path: n.path(name)}); err != nil {
		return nil, err
	}
	return n.f.OpenFile(n.path(name), int(flags))
}

func (n *node) Create(ctx context.Context, name string, flags, _ uint32, out *fuse.EntryOut) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	f, err := n.open(ctx, vfs.OpCreate, name, flags)
	if err != nil {
		return nil, nil, 0, errno(err)
	}
	child, status := n.Lookup(ctx, name, out)
	return child, f, fuse.FOPEN_DIRECT_IO, status
}

func (n *node) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	f, err := n.open(ctx, vfs.OpOpen, "", flags)
	return f, fuse.FOPEN_DIRECT_IO, stale(err)
}

func (n *node) Read(ctx context.Context, h fs.FileHandle, b []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	read, err := n.file(ctx, h).ReadAt(b, off)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return fuse.ReadResultData(b[:read]), errno(err)
}

func (n *node) Write(ctx context.Context, h fs.FileHandle, b []byte, off int64) (uint32, syscall.Errno) {
	written, err := n.file(ctx, h).WriteAt(b, off)
	if written > 0 { // a short write has no error
		err = nil
	}
	return uint32(written), errno(err)
}

func (n *node) Allocate(ctx context.Context, h fs.FileHandle, off, size uint64, mode uint32) syscall.Errno {
	if mode != 0 {
		return syscall.EOPNOTSUPP
	}
	return errno(n.file(ctx, h).Allocate(int64(off + size)))
}

func (n *node) Fsync(ctx context.Context, h fs.FileHandle, _ uint32) syscall.Errno {
	if n.removedDir() {
		return 0
	}
	if n.IsDir() {
		return errno(n.disk(ctx).SyncDir(n.path("")))
	}
	return errno(n.file(ctx, h).Sync())
}
