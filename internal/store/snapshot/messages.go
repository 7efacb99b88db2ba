package snapshot

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats-server/v2/server/archive"
)

// stateEntry is the name of the first entry. The messages follow, then an entry that is
// all zero.
const stateEntry = "state.json"

const (
	maxStateBytes = 1 << 20
	// MaxMessageBytes limits the header and the data of a message that is read back. It is the
	// most that nats-server lets a client publish.
	MaxMessageBytes = 64 << 20
)

// ErrCorrupt is returned by a Reader for an invalid or truncated snapshot.
var ErrCorrupt = errors.New("incomplete or damaged stream snapshot")

// State describes a stream's contents. A stream that was emptied has First greater than Last.
type State struct {
	Messages  uint64    `json:"messages"`
	Bytes     uint64    `json:"bytes"`
	First     uint64    `json:"first_seq"`
	FirstTime time.Time `json:"first_ts"`
	Last      uint64    `json:"last_seq"`
	LastTime  time.Time `json:"last_ts"`
	Consumers int       `json:"consumer_count"`
}

// Message is a stored message.
type Message struct {
	Subject  string
	Sequence uint64
	Time     time.Time
	Header   []byte // in wire format, "NATS/1.0\r\n…"; nil if there is none
	Data     []byte
}

// Reader reads a snapshot. Not safe for concurrent use.
type Reader struct {
	State State
	in    *archive.Reader
}

// Read opens a snapshot with open, and calls f with a Reader for it.
func Read(open func() (io.ReadCloser, error), f func(*Reader) error) error {
	file, err := open()
	if err != nil {
		return err
	}
	defer file.Close()
	in, err := NewReader(file)
	if err != nil {
		return err
	}
	return f(in)
}

// NewReader reads the stream's state from the start of a snapshot.
func NewReader(r io.Reader) (*Reader, error) {
	in := archive.NewReader(s2.NewReader(r))
	h, err := in.Next()
	if err != nil {
		return nil, corruptError(err)
	}
	if h.Name != stateEntry || h.PayloadSize > maxStateBytes {
		return nil, corruptError(errors.New("it does not begin with the stream's state"))
	}
	reader := &Reader{in: in}
	if err := json.NewDecoder(in).Decode(&reader.State); err != nil {
		return nil, corruptError(err)
	}
	if reader.State.Consumers != 0 {
		return nil, corruptError(errors.New("it contains consumers"))
	}
	return reader, nil
}

// Next returns the next message in sequence order, or io.EOF after the last. It returns
// ErrCorrupt if the data ends before the end marker.
func (r *Reader) Next() (Message, error) {
	h, err := r.in.Next()
	if err != nil {
		return Message{}, corruptError(err)
	}
	if *h == (archive.Header{}) {
		return Message{}, io.EOF
	}
	if h.Sequence == 0 || h.HeaderSize > MaxMessageBytes || h.PayloadSize > MaxMessageBytes {
		return Message{}, corruptError(errors.New("an entry is not a message"))
	}
	body, err := io.ReadAll(r.in) // allocates for the actual data, not the declared size
	if err == nil && int64(len(body)) != h.HeaderSize+h.PayloadSize {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return Message{}, corruptError(err)
	}
	m := Message{Subject: h.Name, Sequence: h.Sequence, Time: time.Unix(0, h.Timestamp), Data: body[h.HeaderSize:]}
	if h.HeaderSize > 0 {
		m.Header = body[:h.HeaderSize:h.HeaderSize]
	}
	return m, nil
}

// Each calls f for every remaining message.
func (r *Reader) Each(f func(Message) error) error {
	for {
		m, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = f(m)
		}
		if err != nil {
			return err
		}
	}
}

func corruptError(err error) error { return fmt.Errorf("%w: %w", ErrCorrupt, err) }

// Writer writes a snapshot. Not safe for concurrent use.
type Writer struct {
	compressor *s2.Writer
	out        *archive.Writer
}

// NewWriter starts a snapshot with the given state. The restored stream continues after
// state.Last, and all messages must lie between First and Last.
func NewWriter(w io.Writer, state State) (*Writer, error) {
	compressor := s2.NewWriter(w)
	writer := &Writer{compressor, archive.NewWriter(compressor)}
	state.Consumers = 0
	text, err := json.Marshal(state)
	if err != nil {
		return nil, err
	}
	return writer, writer.entry(archive.Header{Name: stateEntry, PayloadSize: int64(len(text))}, text)
}

// Write adds a message. Sequences must be increasing.
func (w *Writer) Write(m Message) error {
	h := archive.Header{
		Name: m.Subject, Sequence: m.Sequence, Timestamp: m.Time.UnixNano(),
		HeaderSize: int64(len(m.Header)), PayloadSize: int64(len(m.Data)),
	}
	return w.entry(h, m.Header, m.Data)
}

func (w *Writer) entry(h archive.Header, parts ...[]byte) error {
	if err := w.out.WriteHeader(&h); err != nil {
		return err
	}
	for _, part := range parts {
		if _, err := w.out.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// Close writes the end marker. It does not close the underlying writer.
func (w *Writer) Close() error {
	return errors.Join(w.entry(archive.Header{}), w.compressor.Close())
}
