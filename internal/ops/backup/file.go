package backup

import (
	"archive/zip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/store/datadir"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// Names in the file, which is a ZIP archive: `unzip -p FILE manifest.json` shows what is in
// it.
const (
	manifestName  = "manifest.json"
	signatureName = "manifest.sig"
	streamsDir    = "streams/"
)

// maxManifestBytes is far above what a manifest has.
const maxManifestBytes = 1 << 20

// writer writes a file from its begin to its end.
type writer struct {
	zip      *zip.Writer
	manifest Manifest
}

func newWriter(w io.Writer, m Manifest) *writer {
	m.Format, m.DataFormat = format, datadir.Format
	return &writer{zip.NewWriter(w), m}
}

// stream adds one: write writes its snapshot, and s is what else is known of it.
func (w *writer) addStream(s Stream, write func(io.Writer) (snapshot.State, error)) error {
	// Snapshots are pressed already.
	to, err := w.zip.CreateHeader(&zip.FileHeader{Name: streamsDir + s.Name, Method: zip.Store, Modified: w.manifest.Time})
	if err != nil {
		return err
	}
	sum := sha256.New()
	counted := &countingWriter{to: io.MultiWriter(to, sum)}
	state, err := write(counted)
	if err != nil {
		return err
	}
	s.Messages, s.First, s.Last, s.LastTime, s.Stored = state.Messages, state.First, state.Last, state.LastTime, state.Bytes
	s.Bytes, s.SHA256 = counted.bytes, hex.EncodeToString(sum.Sum(nil))
	w.manifest.Streams = append(w.manifest.Streams, s)
	return nil
}

// close writes the manifest, signed, and the end of the file.
func (w *writer) close(issuer nkeys.KeyPair) error {
	text, signature, err := w.manifest.sign(issuer)
	if err != nil {
		return err
	}
	for _, part := range []struct {
		name string
		text []byte
	}{{manifestName, text}, {signatureName, signature}} {
		to, err := w.zip.CreateHeader(&zip.FileHeader{Name: part.name, Method: zip.Store, Modified: w.manifest.Time})
		if err == nil {
			_, err = to.Write(part.text)
		}
		if err != nil {
			return err
		}
	}
	return w.zip.Close()
}

// counter counts what passes.
type countingWriter struct {
	to    io.Writer
	bytes int64
}

func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.to.Write(p)
	c.bytes += int64(n)
	return n, err
}

// File is a backup that is read. It may be read by several at once.
type File struct {
	Manifest     Manifest
	manifestJSON []byte // of the manifest
	signature    []byte
	zip          *zip.Reader
}

// Open reads the manifest of a backup of that many bytes. A file that was cut has none.
// Check looks at the rest.
func Open(r io.ReaderAt, size int64) (*File, error) {
	z, err := zip.NewReader(r, size)
	if err != nil {
		return nil, corruptError(err)
	}
	f := &File{zip: z}
	if f.manifestJSON, err = f.readEntry(manifestName); err != nil {
		return nil, err
	}
	if f.signature, err = f.readEntry(signatureName); err != nil {
		return nil, err
	}
	f.Manifest, err = readManifest(f.manifestJSON)
	return f, err
}

// small reads an entry that is no stream.
func (f *File) readEntry(name string) ([]byte, error) {
	r, err := f.zip.Open(name)
	if err != nil {
		return nil, corruptError(err)
	}
	defer r.Close()
	text, err := io.ReadAll(io.LimitReader(r, maxManifestBytes))
	if err != nil {
		return nil, corruptError(err)
	}
	return text, nil
}

// Stream reads the snapshot of a stream that Manifest names.
func (f *File) Stream(name string) (io.ReadCloser, error) {
	r, err := f.zip.Open(streamsDir + name)
	if err != nil {
		return nil, corruptError(err)
	}
	return r, nil
}

// Verify is nil when the installation with that issuer has written the file, and all of it
// is there. Without it whoever may restore could write the audit.
func (f *File) Verify(ctx context.Context, issuer nkeys.KeyPair) error {
	if err := f.Manifest.verify(issuer, f.manifestJSON, f.signature); err != nil {
		return err
	}
	return f.Check(ctx)
}

// Check reads all of it, and is ErrDamaged when anything differs from the manifest. Who has
// written it is not looked at.
func (f *File) Check(ctx context.Context) error {
	if err := f.checkStreams(); err != nil {
		return err
	}
	for i, s := range f.Manifest.Streams {
		if slices.ContainsFunc(f.Manifest.Streams[:i], func(other Stream) bool { return other.Name == s.Name }) {
			return corruptError(fmt.Errorf("the stream %.40q is listed twice", s.Name))
		}
		if err := f.check(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

func (f *File) check(ctx context.Context, s Stream) error {
	r, err := f.Stream(s.Name)
	if err != nil {
		return err
	}
	defer r.Close()
	sum := sha256.New()
	n, err := io.Copy(sum, io.LimitReader(contextReader{ctx, r}, s.Bytes+1))
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return corruptError(err)
	case n != s.Bytes || hex.EncodeToString(sum.Sum(nil)) != s.SHA256:
		return corruptError(fmt.Errorf("the stream %.40q does not match the manifest", s.Name))
	}
	return nil
}

// until reads as long as the context has not ended.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (u contextReader) Read(p []byte) (int, error) {
	if err := u.ctx.Err(); err != nil {
		return 0, err
	}
	return u.r.Read(p)
}

func corruptError(err error) error {
	if errors.Is(err, ErrCorrupt) {
		return err
	}
	return fmt.Errorf("%w (%w)", ErrCorrupt, err)
}
