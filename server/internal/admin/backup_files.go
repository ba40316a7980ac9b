package admin

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"diskv/internal/redis/resp"
	"diskv/internal/sys/envelope"
)

// Without an archive, only the files of the members have the state from before a mistake, and the operator may have no shell there. So a
// member lends them to a user who may make backups. It keeps nothing open between two calls, so a slow reader holds neither disk space nor memory.

// lentFile matches the files that a replay needs, relative to the data directory.
var lentFile = regexp.MustCompile(`^(IDENTITY|wal/MANIFEST|wal/\d{20}/\d{20}|snapshot/\d{20}\.snap|snapshot/[0-9a-f]+\.values)$`)

// listFiles implements DISKV.BACKUP LIST. The log has the chosen entries up to the applied slot, but records that only with the next write.
func (s *Service) listFiles(c Conn, _ [][]byte) {
	st, err := s.Node.Status()
	if err != nil {
		c.Fail("ERR " + err.Error())
		return
	}
	entries, err := os.ReadDir(filepath.Join(s.opts.Dir, "snapshot"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.Fail("IOERR " + err.Error())
		return
	}
	var names []string
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".snap" {
			names = append(names, e.Name())
		}
	}
	reply := resp.AppendInt(resp.AppendArray(nil, 2), int64(st.Applied))
	c.Reply(resp.AppendStrings(resp.AppendArray(reply, len(names)), names...))
}

// readFile implements DISKV.BACKUP FILE. A missing file gets an empty array. With a backup key the bytes are encrypted, because the permission
// for backups must not reveal the data then.
func (s *Service) readFile(c Conn, args [][]byte) {
	name := string(args[2])
	offset, isOffset := resp.ParseInt(args[3])
	count, isCount := resp.ParseInt(args[4])
	if !lentFile.MatchString(name) {
		c.Fail("ERR only IDENTITY, the log, snapshots and value files can be read")
		return
	}
	if !isOffset || !isCount || offset < 0 || count < 0 || count > BackupChunkBytes {
		c.Fail(fmt.Sprintf("ERR the offset must not be negative, and the count must be from 0 to %d", BackupChunkBytes))
		return
	}
	s.lending <- struct{}{}
	size, data, err := readPart(filepath.Join(s.opts.Dir, name), offset, count)
	keys := s.Node.BackupKeys()
	sealed := keys != "" && len(data) > 0
	if err == nil && sealed {
		data, err = io.ReadAll(envelope.Seal(envelope.Label{Name: name, Keys: keys}, bytes.NewReader(data)))
	}
	<-s.lending
	switch {
	case errors.Is(err, fs.ErrNotExist):
		c.Reply(resp.AppendArray(nil, 0))
	case err != nil:
		c.Fail("IOERR " + err.Error())
	default:
		reply := resp.AppendInt(resp.AppendArray(nil, 3), size)
		reply = resp.AppendInt(reply, int64(boolInt(sealed)))
		c.Reply(resp.AppendBulk(reply, data))
	}
}

// readPart returns the size of a file, and up to count of its bytes.
func readPart(path string, offset, count int64) (size int64, data []byte, _ error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return 0, nil, err
	}
	data = make([]byte, max(min(count, info.Size()-offset), 0))
	n, err := f.ReadAt(data, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return info.Size(), data[:n], err
}
