package snapshot

import (
	"crypto/sha256"
	"hash"

	"github.com/zeebo/xxh3"
)

// The digest of a file guards against accidents, and names the file in a transfer. It is no signature: whoever can change the file
// can change its digest too. SHA-256 took half of the CPU time of a load, so version 2 has xxh3-128.

// digester computes the digest of a file.
type digester struct {
	sha  hash.Hash    // of version 1
	fast *xxh3.Hasher // of version 2
}

func newDigester(v version) digester {
	if v == versionSHA256 {
		return digester{sha: sha256.New()}
	}
	return digester{fast: xxh3.New()}
}

func (d digester) add(b []byte) {
	if d.fast != nil {
		_, _ = d.fast.Write(b) // never fails
	} else {
		d.sha.Write(b)
	}
}

// sum returns the digest of the bytes so far. xxh3-128 has its canonical form, which is big-endian, and zeros fill the rest.
func (d digester) sum() (digest [32]byte) {
	if d.fast == nil {
		return [32]byte(d.sha.Sum(nil))
	}
	short := d.fast.Sum128().Bytes()
	copy(digest[:], short[:])
	return digest
}
