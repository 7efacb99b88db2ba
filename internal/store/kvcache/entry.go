package kvcache

import (
	"cmp"
	"encoding/json"
	"strconv"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// Headers and values of the key-value convention (NATS ADR-8).
const (
	operationHeader = "KV-Operation"
	deleteOperation = "DEL"
)

// GenerationHeader stores Entry.Generation.
const GenerationHeader = "Statuswire-Generation"

// CutoffHeader stores Entry.Cutoff.
const CutoffHeader = "Statuswire-Cutoff"

// State is the kind of entry stored under a key.
type State int

// Entry states.
const (
	Absent State = iota // no entry, or a delete marker
	Live                // a valid value
	Broken              // a value that cannot be decoded
)

// Entry is the last known state of one key. It is shared between callers and must not be
// modified. The zero Entry is a key that was never seen.
type Entry[T any] struct {
	State    State
	Revision uint64 // for a deleted key, that of the delete marker
	Value    T
	// Generation changes each time the key is deleted, and is empty if it never was, or its marker was removed.
	Generation string
	// Cutoff tells the bucket's user where the data of earlier generations ends. Every write keeps it,
	// unless Decision.Cutoff replaces it.
	Cutoff string

	storedNanos int64 // 0 until the watch has delivered the entry
	// unknown holds the stored JSON fields that T lacks, so that a rewrite keeps them.
	unknown map[string]json.RawMessage
}

// Codec defines a bucket's keys and values. All fields are required.
type Codec[T any] struct {
	// ValidateKey returns an error for an invalid key. Stored entries with such keys are logged
	// and skipped.
	ValidateKey func(key string) error
	// Decode decodes a value. Its error is logged, and so must not quote the value.
	Decode func(key string, data []byte) (T, error)
	// Encode encodes a value.
	Encode func(T) ([]byte, error)
	// Equal reports whether two values are equivalent, so that listeners need no notification.
	Equal func(a, b T) bool
}

// decodeEntry decodes one message of the bucket's stream. It returns nil for an invalid key.
// The error is meant for the log.
func (c Codec[T]) decodeEntry(key string, header nats.Header, data []byte, revision uint64) (*Entry[T], error) {
	if err := c.ValidateKey(key); err != nil {
		return nil, err
	}
	generation := header.Get(GenerationHeader)
	cutoff := header.Get(CutoffHeader)
	if header.Get(operationHeader) != "" || header.Get(jetstream.MarkerReasonHeader) != "" {
		generation = cmp.Or(generation, strconv.FormatUint(revision, 10)) // other writers set none
		return &Entry[T]{State: Absent, Revision: revision, Generation: generation, Cutoff: cutoff}, nil
	}
	value, err := c.Decode(key, data)
	if err != nil {
		return &Entry[T]{State: Broken, Revision: revision}, err
	}
	return &Entry[T]{State: Live, Revision: revision, Value: value, Generation: generation, Cutoff: cutoff, unknown: strictjson.Unknown[T](data)}, nil
}

func (c Codec[T]) equalEntries(e, f *Entry[T]) bool {
	return e.State == f.State && e.Revision == f.Revision && c.Equal(e.Value, f.Value)
}
