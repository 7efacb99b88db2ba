package backup

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/store/datadir"
	"github.com/statuswire/statuswire/internal/store/engine"
)

// format is the version of the file: a later one that this code cannot read has a higher
// number. It must go up with datadir.Format, because the first release with backups reads
// only this one.
const format = 1

// unmarkedDataFormat is the data format of a backup that names none. Format 1 had no backups.
const defaultDataFormat = 2

// signed stands before what is signed, so that it can never pass for anything else that
// the issuer signs.
const signaturePrefix = "statuswire backup\n"

// Manifest says what a backup holds.
type Manifest struct {
	Format       int       `json:"format"`
	DataFormat   int       `json:"data_format"`  // of the streams: see datadir.Format
	Version      string    `json:"version"`      // of the Statuswire that wrote it
	Installation string    `json:"installation"` // the public key of its issuer
	Node         string    `json:"node,omitempty"`
	Time         time.Time `json:"time"` // when it was begun
	Streams      []Stream  `json:"streams"`
}

// Stream is what a backup says of one of its streams.
type Stream struct {
	Name     string    `json:"name"`
	Epoch    string    `json:"epoch,omitempty"` // of STATUS, see internal/store/history
	Messages uint64    `json:"messages"`
	First    uint64    `json:"first_seq"`
	Last     uint64    `json:"last_seq"`
	LastTime time.Time `json:"last_time,omitzero"`
	Stored   uint64    `json:"stored_bytes"`
	Bytes    int64     `json:"bytes"`  // in the file
	SHA256   string    `json:"sha256"` // in hexadecimal digits
}

// String says what is in it, on one line.
func (m Manifest) String() string {
	count := map[string]uint64{}
	for _, s := range m.Streams {
		count[s.Name] = s.Messages
	}
	return fmt.Sprintf("%s: %d statuses, %d directory entries, %d audit records",
		m.Time.Format(time.RFC3339), count[engine.StreamStatus], count[engine.BucketStream(engine.BucketDirectory)], count[engine.StreamAudit]+count[engine.StreamAuditAdmin])
}

// seal returns the manifest's text and its signature.
func (m Manifest) sign(issuer nkeys.KeyPair) (text, signature []byte, err error) {
	if text, err = json.MarshalIndent(m, "", "  "); err != nil {
		return nil, nil, err
	}
	signature, err = issuer.Sign(append([]byte(signaturePrefix), text...))
	return text, signature, err
}

// readManifest reads the text, and refuses what a later version wrote. Who wrote it is
// still to be verified.
func readManifest(text []byte) (m Manifest, err error) {
	var first struct {
		Format     int    `json:"format"`
		DataFormat int    `json:"data_format"`
		Version    string `json:"version"`
	}
	if err := json.Unmarshal(text, &first); err != nil || first.Format < 1 {
		return m, ErrCorrupt
	}
	if first.Format > format || first.DataFormat > datadir.Format {
		return m, fmt.Errorf("%w (%.40q)", ErrNewerVersion, first.Version)
	}
	if err := json.Unmarshal(text, &m); err != nil {
		return m, ErrCorrupt
	}
	m.DataFormat = cmp.Or(m.DataFormat, defaultDataFormat)
	return m, nil
}

// verify is ErrForeign unless the installation itself has written the manifest.
func (m Manifest) verify(issuer nkeys.KeyPair, text, signature []byte) error {
	public, err := issuer.PublicKey()
	if err != nil {
		return err
	}
	if m.Installation != public {
		return ErrWrongIssuer
	}
	if issuer.Verify(append([]byte(signaturePrefix), text...), signature) != nil {
		return ErrCorrupt
	}
	return nil
}

// stored is how many bytes the streams take on a disk.
func (m Manifest) storedBytes() (n int64) {
	for _, s := range m.Streams {
		n += int64(s.Stored)
	}
	return n
}
