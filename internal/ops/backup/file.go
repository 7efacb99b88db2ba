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

// Entry names in the ZIP archive. `unzip -p FILE manifest.json` shows a backup's contents.
const (
	manifestName  = "manifest.json"
	signatureName = "manifest.sig"
	streamsDir    = "streams/"
)

// maxManifestBytes is far above the size of any real manifest.
const maxManifestBytes = 1 << 20

// writer writes a backup file sequentially.
type writer struct {
	zip      *zip.Writer
	manifest Manifest
}

func newWriter(w io.Writer, m Manifest) *writer {
	m.Format = format
	m.DataFormat = datadir.Format
	return &writer{zip.NewWriter(w), m}
}

// addStream adds a stream to the file. write produces its snapshot, and s holds its name and
// epoch.
func (w *writer) addStream(s Stream, write func(io.Writer) (snapshot.State, error)) error {
	// Snapshots are already compressed.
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
	s.Messages = state.Messages
	s.First = state.First
	s.Last = state.Last
	s.LastTime = state.LastTime
	s.Stored = state.Bytes
	s.Bytes = counted.bytes
	s.SHA256 = hex.EncodeToString(sum.Sum(nil))
	w.manifest.Streams = append(w.manifest.Streams, s)
	return nil
}

// close writes the signed manifest and finishes the archive.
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

// countingWriter counts the bytes written through it.
type countingWriter struct {
	to    io.Writer
	bytes int64
}

func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.to.Write(p)
	c.bytes += int64(n)
	return n, err
}

// File is a backup opened for reading. It is safe for concurrent use.
type File struct {
	Manifest     Manifest
	manifestJSON []byte // the signed bytes
	signature    []byte
	zip          *zip.Reader
}

// Open reads the manifest of a backup of the given size, and fails if the file is truncated.
// Use Check to validate the streams.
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

// readEntry reads a small archive entry into memory.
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

// Stream opens the snapshot of a stream listed in the manifest.
func (f *File) Stream(name string) (io.ReadCloser, error) {
	r, err := f.zip.Open(streamsDir + name)
	if err != nil {
		return nil, corruptError(err)
	}
	return r, nil
}

// Verify checks that the file is intact and signed by issuer. Without the signature, anyone
// allowed to restore could forge audit records.
func (f *File) Verify(ctx context.Context, issuer nkeys.KeyPair) error {
	if err := f.Manifest.verify(issuer, f.manifestJSON, f.signature); err != nil {
		return err
	}
	return f.Check(ctx)
}

// Check reads the whole file and returns ErrCorrupt if it does not match the manifest. It does
// not verify the signature.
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

// contextReader is a reader that fails once its context is done.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (r contextReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.r.Read(p)
}

func corruptError(err error) error {
	if errors.Is(err, ErrCorrupt) {
		return err
	}
	return fmt.Errorf("%w (%w)", ErrCorrupt, err)
}
