package history

import "time"

// MetadataWritesLostAt is the stream metadata key for the latest start before which acknowledged
// writes may have been lost, as when a copy of the data was put back. The value is a time in RFC
// 3339 format.
const MetadataWritesLostAt = "statuswire.writes_lost_at"

// WritesLostAt returns the time under MetadataWritesLostAt, or the zero time if there is none.
func WritesLostAt(metadata map[string]string) time.Time {
	at, _ := time.Parse(time.RFC3339Nano, metadata[MetadataWritesLostAt])
	return at
}
