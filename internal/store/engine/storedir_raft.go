package engine

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats-server/v2/server"
)

// Without a marker, only nats-server's Raft state shows which node a directory belongs to.
// Unreadable state is treated as unknown, and does not prevent startup.

const (
	raftGroups = "_js_"   // below the store of the system account
	metaGroup  = "_meta_" // the group that tracks nodes and streams

	peerIDBytes = 8
	// maxSnapshotBytes limits the allocation that a corrupt snapshot can cause.
	maxSnapshotBytes = 256 << 20
)

// Fields of the stream and consumer assignments, which are JSON.
var (
	clusterField = regexp.MustCompile(`"cluster":("(?:[^"\\]|\\.)+")`)
	serverField  = regexp.MustCompile(`"server":("(?:[^"\\]|\\.)+")`)
)

func (f storeDir) raftDir() string {
	return filepath.Join(f.Dir, server.JetStreamStoreDir, f.System, raftGroups)
}

// peerID returns the ID that nats-server derives from a server_name.
func peerID(name string) string {
	const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	sum := sha256.Sum256([]byte(name))
	id := make([]byte, peerIDBytes)
	for i := range id {
		id[i] = digits[int(sum[i])%len(digits)]
	}
	return string(id)
}

// peers returns the member IDs of all Raft groups in the directory, including this node's.
// These files are never encrypted.
func (f storeDir) peers() (ids []string) {
	groups, _ := os.ReadDir(f.raftDir())
	for _, group := range groups {
		text, _ := os.ReadFile(filepath.Join(f.raftDir(), group.Name(), "peers.idx"))
		ids = append(ids, decodePeers(text)...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// decodePeers reads the size of the group and the number of ids, four bytes each, then the ids.
func decodePeers(text []byte) (ids []string) {
	if len(text) < 8 {
		return nil
	}
	size := uint64(binary.LittleEndian.Uint32(text[4:])) * peerIDBytes
	if size > uint64(len(text)-8) {
		return nil
	}
	for id := range slices.Chunk(text[8:8+size], peerIDBytes) {
		ids = append(ids, string(id))
	}
	return ids
}

// assignments returns the meta group's snapshots and log. If they are encrypted, no field
// pattern matches them.
func (f storeDir) assignments() (texts [][]byte) {
	for dir, decode := range map[string]func([]byte) []byte{"snapshots": decodeSnapshot, "msgs": slices.Clip[[]byte]} {
		dir = filepath.Join(f.raftDir(), metaGroup, dir)
		files, _ := os.ReadDir(dir)
		for _, file := range files {
			text, _ := os.ReadFile(filepath.Join(dir, file.Name()))
			texts = append(texts, decode(text))
		}
	}
	return texts
}

// decodeSnapshot skips term, index and peers at the start and the checksum at the end.
func decodeSnapshot(text []byte) []byte {
	const head, checksum = 20, 8
	if len(text) < head+checksum {
		return nil
	}
	start := head + uint64(binary.LittleEndian.Uint32(text[head-4:]))
	end := uint64(len(text) - checksum)
	if start > end {
		return nil
	}
	if size, err := s2.DecodedLen(text[start:end]); err != nil || size > maxSnapshotBytes {
		return nil
	}
	plain, _ := s2.Decode(nil, text[start:end])
	return plain
}

// valuesOf returns the distinct values of a field, sorted.
func valuesOf(field *regexp.Regexp, texts [][]byte) (values []string) {
	for _, text := range texts {
		for _, match := range field.FindAllSubmatch(text, -1) {
			var value string
			if json.Unmarshal(match[1], &value) == nil {
				values = append(values, value)
			}
		}
	}
	slices.Sort(values)
	return slices.Compact(values)
}
