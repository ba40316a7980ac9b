package remote

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"diskv/internal/redis/rdb"
	"diskv/internal/redis/resp"
	"diskv/internal/sys/sockets"
	"diskv/tests/support/bubble"
)

const patience = time.Minute

// script answers a command in a database. An empty reply stands for an unknown command.
type script func(db int, command string) string

// fake starts a server with two databases, and returns its address.
func fake(t *testing.T, config *tls.Config, answer script) string {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	if config != nil {
		l = tls.NewListener(l, config)
	}
	var serving sync.WaitGroup
	t.Cleanup(func() {
		_ = l.Close()
		serving.Wait()
	})
	serving.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			serving.Go(func() { answer.serve(c) })
		}
	})
	return l.Addr().String()
}

func (answer script) serve(c net.Conn) {
	defer c.Close()
	in, db := resp.NewReplyReader(c, resp.ReplyOptions{}), 0
	for v, err := in.ReadReply(); err == nil; v, err = in.ReadReply() {
		var words []string
		for _, word := range v.Elems {
			words = append(words, string(word.Str))
		}
		command := strings.TrimSuffix(strings.Join(words, " "), " COUNT 1000")
		reply := answer(db, command)
		switch {
		case command == "PING":
			reply = "+PONG\r\n"
		case command == "SELECT 0", command == "SELECT 1":
			db, _ = strconv.Atoi(words[1])
			reply = "+OK\r\n"
		case reply == "":
			reply = "-ERR unknown command\r\n"
		}
		_, _ = c.Write([]byte(reply))
	}
}

func table(replies map[string]string) script {
	return func(_ int, command string) string { return replies[command] }
}

func text(s string) string { return string(resp.AppendBulkString(nil, s)) }

func scanned(keys ...string) string {
	return "*2\r\n" + text("0") + string(resp.AppendStrings(resp.AppendArray(nil, len(keys)), keys...))
}

func open(t *testing.T, url string) *Server {
	t.Helper()
	a, err := ParseURL(url)
	require.NoError(t, err)
	s, err := Open(t.Context(), a.Address, patience)
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return s
}

func ignore([][]byte) error { return nil }

func TestDatabasesThatInfoDoesNotList(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for _, info := range []string{text("# Keyspace\r\n"), text("db0 Strings_keys=0\r\n"), "-NOPERM no\r\n", ""} {
			addr := fake(t, nil, func(db int, command string) string { // DBSIZE knows nothing of database 1
				return map[string]string{"INFO keyspace": info, "DBSIZE": fmt.Sprintf(":%d\r\n", 7*(1-db)), "SCAN 0": scanned("k")}[command]
			})
			sizes, err := open(t, "redis://"+addr).Databases()
			require.NoError(t, err)
			require.Equal(t, map[int]int64{0: 7, 1: 0}, sizes, info)
		}
	})
}

func TestEmptyScanOfAServerWithKeysIsAnError(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for expires, sound := range map[string]bool{"2": false, "3": true} {
			s := open(t, "redis://"+fake(t, nil, table(map[string]string{"INFO keyspace": text("db0:keys=3,expires=" + expires), "SCAN 0": scanned()})))
			_, err := s.Databases()
			require.NoError(t, err)
			if err = s.Scan(0, ignore); sound {
				require.NoError(t, err, "a replica counts keys that have expired")
			} else {
				require.ErrorContains(t, err, "counts keys in database 0, but SCAN returns none")
			}
		}
	})
}

func TestServersWithoutFunctions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		for reply, lacks := range map[string]bool{
			"-ERR Unknown subcommand or wrong number of arguments for 'LIST'.\r\n": true, "-ERR unsupported command\r\n": true, "": true,
			"-NOPERM no\r\n": false, "-ERR internal error\r\n": false,
		} {
			_, err := open(t, "redis://"+fake(t, nil, table(map[string]string{"FUNCTION LIST WITHCODE": reply}))).Libraries()
			require.Equal(t, lacks, err == nil, reply)
		}
	})
}

func TestLargestRemainingTimeDoesNotOverflow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		value := rdb.Value{Kind: rdb.KindString, Strings: [][]byte{[]byte("v")}}
		s := open(t, "redis://"+fake(t, nil, table(map[string]string{"PTTL k": ":9223372036854775000\r\n", "DUMP k": text(string(value.Encode()))})))
		var expiry int64
		require.NoError(t, s.Fetch(0, [][]byte{[]byte("k")}, func(_ int, r *rdb.Record) error {
			expiry = r.Expiry
			return nil
		}))
		require.Equal(t, int64(math.MaxInt64), expiry)
	})
}

// cluster starts two nodes, and returns the port of the first one. The second one answers CLUSTER NODES with nodes.
func cluster(t *testing.T, config *tls.Config, nodes *atomic.Value) string {
	t.Helper()
	var slots atomic.Value
	var ports [2]string
	for i := range ports {
		_, ports[i], _ = net.SplitHostPort(fake(t, config, func(_ int, command string) string {
			if command == "CLUSTER NODES" && i == 1 {
				return nodes.Load().(string)
			}
			return map[string]string{"CLUSTER SLOTS": slots.Load().(string), "CLUSTER NODES": text(""), "SCAN 0": scanned("k")}[command]
		}))
	}
	const served = "*3\r\n:%d\r\n:%d\r\n*2\r\n$9\r\n127.0.0.1\r\n:%s\r\n"
	slots.Store(fmt.Sprintf("*2\r\n"+served+served, 0, 99, ports[0], 100, 16383, ports[1]))
	return ports[0]
}

func TestUnfinishedMoveOfASlotEndsAScan(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var nodes atomic.Value
		nodes.Store(text("b myself,master 100-16383"))
		s := open(t, "redis://127.0.0.1:"+cluster(t, nil, &nodes))
		require.NoError(t, s.Scan(0, ignore))
		require.False(t, s.Blind())
		nodes.Store(text("b myself,master 100-16383 [200->-a]"))
		require.ErrorIs(t, s.Scan(0, ignore), errMigrating)
		nodes.Store("-NOPERM no\r\n")
		require.NoError(t, s.Scan(0, ignore))
		require.True(t, s.Blind())
	})
}

func TestCertificateOfAnAnnouncedNodeMayHaveTheNameOfTheURL(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		public, private, err := ed25519.GenerateKey(nil)
		require.NoError(t, err)
		template := &x509.Certificate{DNSNames: []string{"localhost"}, NotAfter: time.Now().Add(time.Hour)}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		require.NoError(t, err)
		authority := filepath.Join(t.TempDir(), "ca")
		require.NoError(t, os.WriteFile(authority, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
		var nodes atomic.Value
		nodes.Store(text(""))
		port := cluster(t, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}, &nodes)
		require.NoError(t, open(t, "rediss://localhost:"+port+"?ca-file="+authority).Scan(0, ignore))

		wrong, err := ParseURL("rediss://127.0.0.1:" + port + "?ca-file=" + authority)
		require.NoError(t, err)
		_, err = Open(t.Context(), wrong.Address, patience)
		require.ErrorAs(t, err, new(x509.HostnameError))
	})
}
