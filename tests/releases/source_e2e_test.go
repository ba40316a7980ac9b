//go:build e2e

package releases

import (
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"diskv/internal/redis/resp"
	"diskv/tests/releases/site"
	"diskv/tests/support/process"
)

// serveSource plays the source of a recorded group until the test ends. It has no data, so a full copy
// cannot hide a loss. Its stream continues the recorded position with one write.
func serveSource(t *testing.T, position string) {
	t.Helper()
	id, number, _ := strings.Cut(position, " ")
	offset, err := strconv.Atoi(number)
	require.NoError(t, err)
	write := fmt.Sprintf("*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*2\r\n$4\r\nINCR\r\n$%d\r\n%s\r\n", len(site.Later), site.Later)
	info := fmt.Sprintf("master_replid:%s\r\nmaster_repl_offset:%d\r\n", id, offset+len(write))
	replies := map[string]string{
		"INFO":                                  fmt.Sprintf("$%d\r\n%s\r\n", len(info), info),
		"AUTH " + site.SourcePW:                 "+OK\r\n",
		fmt.Sprint("PSYNC ", id, " ", offset+1): "+CONTINUE\r\n" + write,
		fmt.Sprint("PSYNC ", id, " ", offset+1+len(write)): "+CONTINUE\r\n", // a later leader
	}

	var l net.Listener
	require.NoError(t, process.Await(t.Context(), "the address of the source, which another test run may have", func() (err error) {
		l, err = net.Listen("tcp", site.Source)
		return err
	}))
	var serving sync.WaitGroup
	t.Cleanup(func() {
		l.Close()
		serving.Wait() // the members have ended
	})
	serving.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			serving.Go(func() { answerReplica(t, c, replies) })
		}
	})
}

func answerReplica(t *testing.T, c net.Conn, replies map[string]string) {
	t.Helper()
	defer c.Close()
	in, loggedIn := resp.NewCommandReader(c, resp.Options{}), false
	for args, err := in.ReadCommand(); err == nil; args, err = in.ReadCommand() {
		line := strings.Trim(fmt.Sprintf("%s", args), "[]")
		reply, known := replies[line]
		switch string(args[0]) {
		case "AUTH":
			loggedIn = assert.True(t, known, line)
		case "PSYNC":
			if assert.True(t, known && loggedIn, line) {
				_, _ = io.WriteString(c, reply)
				_, _ = io.Copy(io.Discard, c) // acknowledgements
			}
			return
		case "INFO":
			reply = replies["INFO"]
		default:
			reply = "-ERR unknown command\r\n"
		}
		_, _ = io.WriteString(c, reply)
	}
}
