package kube

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"diskv/cmd/internal/survivor"
	"diskv/datadir"
	"diskv/internal/bytesize"
	"diskv/internal/sys/sockets"
	"diskv/internal/sys/vfs"
	"diskv/paxos"
	"diskv/snapshot"
)

// HandoverPort is the port at which a job offers the data of a survivor.
const HandoverPort = 7379

// Handover carries the data of a survivor to the other volumes. No pod can mount two of them, and a group need not have
// shared storage, so the data crosses the network: only to a job with the cluster secret, and with the TLS of the members.
type Handover struct {
	Dir    string // the data directory of this job
	Secret string
	Nonce  string      // tells this recovery from others
	TLS    *tls.Config // nil: none

	fs vfs.FS // tells the free space; nil: that of the system
}

// file returns the path of the new group's first snapshot. An installation leaves the quarantine alone.
func (h *Handover) file() string { return filepath.Join(h.Dir, "quarantine", "handover") }

// clear makes the directory of the file, and removes the file of an earlier attempt.
func (h *Handover) clear() error {
	if err := os.Remove(h.file()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.MkdirAll(filepath.Dir(h.file()), 0o700)
}

func (h *Handover) token() string {
	mac := hmac.New(sha256.New, []byte(h.Secret))
	mac.Write([]byte("diskv handover " + h.Nonce))
	return "Bearer " + hex.EncodeToString(mac.Sum(nil))
}

// Survey describes the directory. Its member may run.
func (h *Handover) Survey() (Content, error) {
	l, err := survivor.Read(h.Dir)
	c := Content{Log: l}
	if c.Cluster == paxos.ClusterID(0).String() { // its member has started, but knows no group
		c.Cluster = ""
	}
	if waiting, err := snapshot.Open(vfs.OS, h.file()); err == nil {
		c.Pending = paxos.ClusterID(waiting.Header().Cluster).String()
		_ = waiting.Close()
	}
	return c, err
}

// Prepare writes the first snapshot of a new group, from the data of the survivor. It reads the log once more, because
// the member has run since the survey.
func (h *Handover) Prepare(members int, accepted Losses) (lost survivor.LostKeys, _ error) {
	l, err := survivor.Read(h.Dir)
	if err != nil {
		return lost, err
	}
	if err := accepted.check(&l, members); err != nil {
		return lost, err
	}
	s, lost, err := h.open(&l, accepted)
	if err != nil {
		return lost, err
	}
	defer s.Close()
	// Each pod founds the new group, also one that had no vote yet when the old one stopped.
	s.Members = nil
	s.Identity.Size = members
	if err := h.clear(); err != nil {
		return lost, err
	}
	if _, err := s.WriteGenesis(h.file()); err != nil {
		return lost, err
	}
	if err := h.checkSpace(); err != nil {
		return lost, errors.Join(err, h.clear())
	}
	return lost, nil
}

// open loads the data that a log describes.
func (h *Handover) open(l *survivor.Log, accepted Losses) (*datadir.Survivor, survivor.LostKeys, error) {
	if l.Restored {
		s, err := datadir.OpenRestored(h.Dir)
		return s, survivor.LostKeys{}, err
	}
	return survivor.Open(h.Dir, l.Quarantined, accepted.DropDamagedValues)
}

// checkSpace returns an error if the volume cannot take the installed copy of the snapshot. An installation would notice
// that only after it has moved the old data away.
func (h *Handover) checkSpace() error {
	const smallFiles = 1 << 20
	info, err := os.Stat(h.file())
	if err != nil {
		return err
	}
	free, err := cmp.Or(h.fs, vfs.OS).FreeBytes(h.Dir)
	if needed := info.Size() + smallFiles; err == nil && free < needed {
		return fmt.Errorf("the volume lacks %s for the new group's data beside the old: grow it, see docs/kubernetes.md#grow-a-volume", bytesize.AtLeast(needed-free))
	}
	return err
}

// Serve offers the snapshot until ctx ends.
func (h *Handover) Serve(ctx context.Context, listener net.Listener) error {
	if h.TLS != nil {
		listener = tls.NewListener(listener, h.TLS)
	}
	server := &http.Server{
		ReadHeaderTimeout: requestTimeout,
		ErrorLog:          log.New(io.Discard, "", 0), // each probe is a failed handshake
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !hmac.Equal([]byte(r.Header.Get("Authorization")), []byte(h.token())) {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			http.ServeFile(w, r, h.file())
		}),
	}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(listener); ctx.Err() == nil {
		return err
	}
	return nil
}

// Fetch downloads the snapshot.
func (h *Handover) Fetch(ctx context.Context, address string) error {
	url := "http://" + address
	if h.TLS != nil {
		url = "https://" + address
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", h.token())
	response, err := (&http.Transport{TLSClientConfig: h.TLS, DialContext: sockets.DialContext, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return fmt.Errorf("fetch the survivor's data: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("fetch the survivor's data: %s answers %s", address, response.Status)
	}
	if err := h.clear(); err != nil {
		return err
	}
	file, err := os.OpenFile(h.file(), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, response.Body)
	closed := file.Close()
	return cmp.Or(err, closed)
}

// Install verifies the snapshot, makes the directory that of a member of the new group, and removes the snapshot.
func (h *Handover) Install(index int) error {
	if err := h.checkSpace(); err != nil {
		return err
	}
	if err := datadir.InstallGenesis(h.file(), h.Dir, index); err != nil {
		return err
	}
	return os.Remove(h.file())
}
