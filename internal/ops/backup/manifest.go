package backup

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/store/datadir"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/history"
)

// format is the version of the backup file format. Files with a higher number cannot be read.
const format = 1

// defaultDataFormat is the data format of a backup whose manifest names none. Data format 1 had
// no backups.
const defaultDataFormat = 2

// signaturePrefix is prepended to the manifest before signing, so that the signature is not
// valid for anything else the issuer signs.
const signaturePrefix = "statuswire backup\n"

// Manifest describes the contents of a backup.
type Manifest struct {
	Format       int       `json:"format"`
	DataFormat   int       `json:"data_format"`  // see datadir.Format
	Version      string    `json:"version"`      // the Statuswire version that wrote it
	Installation string    `json:"installation"` // the issuer's public key
	Node         string    `json:"node,omitempty"`
	Time         time.Time `json:"time"` // when the backup started
	Streams      []Stream  `json:"streams"`
}

// Stream is the manifest entry of one stream.
type Stream struct {
	Name   string `json:"name"`
	Epoch  string `json:"epoch,omitempty"`  // only for STATUS: the current one
	Starts string `json:"starts,omitempty"` // only for STATUS; see streampos.Starts
	// Gaps says where STATUS has lost statuses after its first, by subject.
	Gaps     map[string]history.TruncationMark `json:"gaps,omitempty"`
	Messages uint64                            `json:"messages"`
	First    uint64                            `json:"first_seq"`
	Last     uint64                            `json:"last_seq"`
	LastTime time.Time                         `json:"last_time,omitzero"`
	Stored   uint64                            `json:"stored_bytes"`
	Bytes    int64                             `json:"bytes"`  // size in the file
	SHA256   string                            `json:"sha256"` // hex-encoded
}

// String returns a one-line summary.
func (m Manifest) String() string {
	count := map[string]uint64{}
	for _, s := range m.Streams {
		count[s.Name] = s.Messages
	}
	return fmt.Sprintf("%s: %d statuses, %d directory entries, %d audit records",
		m.Time.Format(time.RFC3339), count[engine.StreamStatus], count[engine.BucketStream(engine.BucketDirectory)], count[engine.StreamAudit]+count[engine.StreamAuditAdmin])
}

// sign returns the encoded manifest and its signature.
func (m Manifest) sign(issuer nkeys.KeyPair) (text, signature []byte, err error) {
	if text, err = json.MarshalIndent(m, "", "  "); err != nil {
		return nil, nil, err
	}
	signature, err = issuer.Sign(append([]byte(signaturePrefix), text...))
	return text, signature, err
}

// readManifest decodes a manifest, and rejects one in a newer format. It does not verify the
// signature.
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

// verify checks that this installation signed the manifest.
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

// storedBytes returns the disk space that the streams need.
func (m Manifest) storedBytes() (n int64) {
	for _, s := range m.Streams {
		n += int64(s.Stored)
	}
	return n
}
