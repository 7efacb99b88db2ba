package history

import "time"

// MetadataWritesLostAt is the key, in the stream's metadata, of the last time that a start
// found that acknowledged writes may have been lost, as in a power cut. The value is in
// RFC 3339 format.
const MetadataWritesLostAt = "statuswire.writes_lost_at"

// WritesLostAt returns the time under MetadataWritesLostAt, or the zero time if there is none.
func WritesLostAt(metadata map[string]string) time.Time {
	at, _ := time.Parse(time.RFC3339Nano, metadata[MetadataWritesLostAt])
	return at
}
