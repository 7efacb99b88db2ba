package bench

import (
	"bytes"
	"compress/flate"
	"io"
	"slices"
)

// inflater decompresses the messages of one socketSet. All sockets receive the same few
// messages, so it caches the results to leave the CPU to the server.
type inflater map[string][]byte

func (cache inflater) inflate(message []byte) ([]byte, error) {
	if content, ok := cache[string(message)]; ok {
		return content, nil
	}
	const end = "\x00\x00\xff\xff\x01\x00\x00\xff\xff" // RFC 7692, section 7.2.2, and a final block
	content, err := io.ReadAll(flate.NewReader(bytes.NewReader(slices.Concat(message, []byte(end)))))
	if err != nil {
		return nil, err
	}
	if len(cache) >= 1024 {
		clear(cache)
	}
	cache[string(message)] = content
	return content, nil
}
