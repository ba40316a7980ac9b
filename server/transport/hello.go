package transport

import (
	"encoding/binary"
	"fmt"
	"io"

	"diskv/internal/wire"
)

// The greeting. The dialler sends Magic and a hello, and the acceptor answers with a
// reply. Both frames always have version 1. The reply names the version of the connection,
// which decides the kinds of the later frames.
//
//	hello                                   reply
//	 0  8  cluster, 0 while forming          0  1  status: 1 accepted, 2 refused, 3 index in use, 4 retired
//	 8  8  group                             1  1  version to be used; 0 if refused
//	16  1  index of the dialler              2  2  reserved, zero
//	17  1  index of the acceptor             4  8  cluster of the acceptor
//	18  1  size of the group as it formed   12  4  length n of the reason, at most 512
//	19  1  highest version of the dialler   16  n  reason, UTF-8; empty if accepted
//	20  4  since of the dialler's place
//	24  8  boot id of the dialler
const (
	helloSize    = 32  // on the wire
	maxReason    = 512 // on the wire
	maxReplySize = 16 + maxReason
)

// Reply status. On the wire; 0 is invalid.
const (
	statusAccepted = 1
	statusRefused  = 2
	statusInUse    = 3
	statusRetired  = 4
)

// Hello describes the dialler, and the member that it expects at this address.
type Hello struct {
	Cluster uint64 // 0 while the group is forming
	Group   uint64
	From    uint8  // index of the dialler
	To      uint8  // index of the expected acceptor
	Size    uint8  // number of members with which the group formed
	Version uint8  // highest version of a connection that the dialler supports
	Since   uint32 // see [Place]
	BootID  uint64
}

func appendHello(dst []byte, h Hello) []byte {
	body := binary.LittleEndian.AppendUint64(nil, h.Cluster)
	body = binary.LittleEndian.AppendUint64(body, h.Group)
	body = append(body, h.From, h.To, h.Size, h.Version)
	body = binary.LittleEndian.AppendUint32(body, h.Since)
	body = binary.LittleEndian.AppendUint64(body, h.BootID)
	return appendFrame(dst, kindHello, true, body)
}

func decodeHello(body []byte) (Hello, error) {
	r := wire.NewReader(body)
	h := Hello{
		Cluster: r.Uint64(), Group: r.Uint64(),
		From: r.Uint8(), To: r.Uint8(), Size: r.Uint8(), Version: r.Uint8(),
		Since: r.Uint32(), BootID: r.Uint64(),
	}
	if h.From >= MaxPlaces || h.To >= MaxPlaces || h.Size == 0 || h.From == h.To || h.Version == 0 {
		r.Fail(wire.ErrBadValue)
	}
	if err := r.Close(); err != nil {
		return Hello{}, fmt.Errorf("hello: %w", err)
	}
	return h, nil
}

// helloReply is the answer to a [Hello].
type helloReply struct {
	Accepted bool
	InUse    bool   // refused: another process with this index is connected
	Retired  bool   // refused: the place of the dialler has a higher Since
	Version  uint8  // version of the connection; 0 if refused
	Cluster  uint64 // cluster of the acceptor; 0 while the group is forming
	Reason   string // reason for a refusal, at most 512 bytes; empty if accepted
}

func encodeReply(r helloReply) []byte {
	status := byte(statusRefused)
	switch {
	case r.Accepted:
		status = statusAccepted
	case r.InUse:
		status = statusInUse
	case r.Retired:
		status = statusRetired
	}
	body := []byte{status, r.Version, 0, 0}
	body = binary.LittleEndian.AppendUint64(body, r.Cluster)
	body = wire.AppendBytes(body, []byte(r.Reason[:min(len(r.Reason), maxReason)]))
	return appendFrame(nil, kindReply, true, body)
}

func decodeReply(body []byte) (helloReply, error) {
	r := wire.NewReader(body)
	status := r.Uint8()
	v := helloReply{Accepted: status == statusAccepted, InUse: status == statusInUse, Retired: status == statusRetired, Version: r.Uint8()}
	reserved := r.Uint16()
	v.Cluster = r.Uint64()
	v.Reason = string(r.Bytes(maxReason))
	if reserved != 0 || status < statusAccepted || status > statusRetired ||
		v.Accepted != (v.Version != 0) || v.Accepted != (v.Reason == "") {
		r.Fail(wire.ErrBadValue)
	}
	if err := r.Close(); err != nil {
		return helloReply{}, fmt.Errorf("reply to hello: %w", err)
	}
	return v, nil
}

// readGreeting reads exactly one frame of the greeting.
func readGreeting(in io.Reader, want kind, limit int) ([]byte, error) {
	var head [frameHeadSize]byte
	h, err := readHead(in, head[:])
	if err != nil {
		return nil, err
	}
	if h.kind != want || !h.last || h.length > limit {
		return nil, fmt.Errorf("frame of kind %d with %d bytes instead of the handshake: %w", h.kind, h.length, errProtocol)
	}
	body := make([]byte, h.length)
	if _, err := io.ReadFull(in, body); err != nil {
		return nil, err
	}
	if frameSum(head[:], body) != h.sum {
		return nil, fmt.Errorf("handshake: %w", errChecksum)
	}
	return body, nil
}

// hello returns the hello of this process for a peer.
func (t *Transport) hello(to uint8, since uint32) Hello {
	return Hello{
		Cluster: t.o.Cluster(), Group: t.o.Group,
		From: t.o.Self, To: to, Size: uint8(t.o.Size), Version: highestVersion, Since: since, BootID: t.o.BootID,
	}
}

// refusal returns the reason for refusing h, or an empty string.
func (t *Transport) refusal(h Hello, cluster uint64) string {
	switch {
	case h.Group != t.o.Group:
		return fmt.Sprintf("this is a member of group %d, not of group %d; check --peers and --group", t.o.Group, h.Group)
	case int(h.Size) != t.o.Size:
		return fmt.Sprintf("this group formed with %d members, not %d; check --peers", t.o.Size, h.Size)
	case h.To != t.o.Self:
		return fmt.Sprintf("this is member %d, not %d; check the order of --peers and --index", t.o.Self, h.To)
	case !sameCluster(h.Cluster, cluster):
		return fmt.Sprintf("this is a member of cluster %016x, not of cluster %016x; one of the two has another group's data directory or address", cluster, h.Cluster)
	}
	return ""
}

// inUse names the other process that is connected with the index of h, or nothing. The
// connection of a dead process ends at once, unless its machine is gone. It then counts
// for a PeerTimeout, or for half of that if the new process has proved the secret.
func (t *Transport) inUse(h Hello) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.receivers[h.From]
	if r == nil || r.bootID == h.BootID || r.since < h.Since {
		return ""
	}
	if t.hasSecret() && r.silence() >= t.o.PeerTimeout/2 {
		return ""
	}
	return fmt.Sprintf("another process with index %d is connected from %s", h.From, remote(r.conn))
}
