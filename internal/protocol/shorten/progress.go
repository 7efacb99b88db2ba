package shorten

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

const (
	maxProgressBytes = 1 << 10
	// The shares of a status that is too large. The rest is for its other fields.
	progressTextBytes     = 256
	progressMetadataBytes = 384
)

// Progress returns the copy of a validated status that a run keeps. If the status is larger than
// 1 KiB, its text is cut and its largest fields are left out, because part of an id or a URL
// would mislead.
func Progress(data []byte) json.RawMessage {
	if len(data) <= maxProgressBytes {
		return bytes.Clone(data)
	}
	var fields, metadata map[string]json.RawMessage
	if json.Unmarshal(data, &fields) != nil || fields["text"] == nil {
		return nil
	}
	fields["text"] = value(fields["text"], progressTextBytes)
	if json.Unmarshal(fields["metadata"], &metadata) == nil {
		fields["metadata"] = smallestFields(metadata, progressMetadataBytes, "step", "total_steps")
	}
	return smallestFields(fields, maxProgressBytes, "text", "metadata", "category", "timestamp", "priority", "run")
}

// smallestFields encodes the fields that fit into maxBytes: the preferred ones, then the smallest.
func smallestFields(fields map[string]json.RawMessage, maxBytes int, preferred ...string) json.RawMessage {
	bySize := slices.SortedFunc(maps.Keys(fields), func(a, b string) int {
		return cmp.Or(len(a)+len(fields[a])-len(b)-len(fields[b]), cmp.Compare(a, b))
	})
	kept := map[string]json.RawMessage{}
	free := maxBytes - len("{}")
	for _, name := range slices.Concat(preferred, bySize) {
		field := fields[name]
		if field == nil || kept[name] != nil || len(name)+len(field) > free {
			continue
		}
		quoted, _ := strictjson.Encode(name) // decoded JSON always encodes
		if size := len(quoted) + len(field) + len(":,"); size <= free {
			kept[name] = field
			free -= size
		}
	}
	data, _ := strictjson.Encode(kept)
	return data
}
