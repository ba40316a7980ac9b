package transport

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"
)

// Secret is the shared secret of a cluster's members. The empty one means none. During a
// change it has two lines: a member proves the first one, and accepts both.
//
// With a secret, a mutual challenge precedes the protocol of each connection:
//
//	dialler   fe, 32 random bytes
//	acceptor  fe, 32 random bytes
//	dialler   proof("D" + dialled address), proof("D" + remote address of its socket)
//	acceptor  proof("A")
//
// A proof is the HMAC-SHA256 of both challenges and its text. The acceptor proves nothing
// to an unauthenticated peer, which could otherwise test guesses offline. It must have one of the two
// addresses. So another process at the address of a stopped member cannot relay a challenge.
//
// At a hint without TLS, both proofs are for a [boundAddress]. The acceptor must then have both of its parts.
type Secret string

const (
	challengeMark = 0xfe // on the wire; neither text nor TLS
	challengeSize = 1 + 32
	// handshakeTimeout limits the challenge, and the handshake of TLS.
	handshakeTimeout = 5 * time.Second
)

var errProof = errors.New("no proof of the cluster secret")

// IsChallenge reports whether a connection with this first byte needs [Secret.Verify].
func IsChallenge(first byte) bool { return first == challengeMark }

// Lines returns the accepted secrets.
func (s Secret) Lines() (lines []Secret) {
	for line := range strings.Lines(string(s)) {
		lines = append(lines, Secret(strings.TrimRight(line, "\r\n")))
	}
	return lines
}

func newChallenge() []byte {
	b := make([]byte, challengeSize)
	_, _ = rand.Read(b) // never fails
	b[0] = challengeMark
	return b
}

func (s Secret) proof(dialler, acceptor []byte, text string) []byte {
	mac := hmac.New(sha256.New, []byte(s))
	mac.Write(slices.Concat(dialler, acceptor, []byte(text)))
	return mac.Sum(nil)
}

// exchange sends bytes, and then reads exactly n.
func exchange(conn net.Conn, out []byte, n int) ([]byte, error) {
	if _, err := conn.Write(out); err != nil {
		return nil, err
	}
	in := make([]byte, n)
	_, err := io.ReadFull(conn, in)
	return in, err
}

// Prove is the dialler's part of the challenge on a new connection to address. It closes
// the connection after an error. Without a secret it does nothing.
func (s Secret) Prove(ctx context.Context, conn net.Conn, address string) error {
	return s.proveFor(ctx, conn, address, socketAddress(conn))
}

// socketAddress returns the remote address of a connection as its acceptor prints it.
func socketAddress(conn net.Conn) string { return fmt.Sprint(conn.RemoteAddr()) }

// boundAddress returns the text of a proof that is valid only for the owner of an address, and only at one socket.
func boundAddress(address, socket string) string { return address + "@" + socket }

// proveFor is [Secret.Prove] with the text of the second proof, which is normally the remote address of the socket.
func (s Secret) proveFor(ctx context.Context, conn net.Conn, address, socket string) error {
	if s == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	err := s.Lines()[0].prove(conn, address, socket)
	if !stop() {
		return fmt.Errorf("authentication at %s: %w", address, context.Cause(ctx))
	}
	if err != nil {
		_ = conn.Close()
		return fmt.Errorf("authentication at %s: %w; both members need the same --cluster-secret-file, and matching TLS options", address, err)
	}
	return nil
}

func (s Secret) prove(conn net.Conn, address, socket string) error {
	own := newChallenge()
	other, err := exchange(conn, own, challengeSize)
	if err != nil {
		return err
	}
	proofs := append(s.proof(own, other, "D"+address), s.proof(own, other, "D"+socket)...)
	answer, err := exchange(conn, proofs, sha256.Size)
	if err == nil && !hmac.Equal(answer, s.proof(own, other, "A")) {
		return errProof
	}
	return err
}

// Verify is the acceptor's part of the challenge, after the first byte. address is the
// acceptor's entry among its peers. Verify reports whether the dialler is a member.
func (s Secret) Verify(conn net.Conn, address string) bool { return s.VerifyAny(conn, address) }

// VerifyAny is [Secret.Verify] for an acceptor that is known by several addresses.
func (s Secret) VerifyAny(conn net.Conn, addresses ...string) bool {
	defer time.AfterFunc(handshakeTimeout, func() { _ = conn.Close() }).Stop()
	own, other := newChallenge(), newChallenge()
	if s == "" {
		return false
	}
	if _, err := io.ReadFull(conn, other[1:]); err != nil {
		return false
	}
	proofs, err := exchange(conn, own, 2*sha256.Size)
	if err != nil {
		return false
	}
	first, second, socket := proofs[:sha256.Size], proofs[sha256.Size:], conn.LocalAddr().String()
	for _, line := range s.Lines() {
		proves := func(proof []byte, text string) bool { return hmac.Equal(proof, line.proof(other, own, "D"+text)) }
		dialled := func(address string) bool {
			return proves(first, address) || proves(first, boundAddress(address, socket))
		}
		if slices.ContainsFunc(addresses, dialled) || proves(second, socket) {
			_, err = conn.Write(line.proof(other, own, "A"))
			return err == nil
		}
	}
	return false
}

// Refuse answers the hello of a process that may not be a member. It reveals only the reason.
func Refuse(conn net.Conn, reason string) {
	if _, _, err := ReadHello(conn); err == nil {
		_, _ = conn.Write(encodeReply(helloReply{Reason: reason}))
	}
}
