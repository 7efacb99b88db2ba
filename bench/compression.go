package bench

import (
	"bytes"
	"compress/flate"
	"io"
	"slices"
)

// inflater inflates the messages of one crowd. Its sockets get the same few messages, so it
// remembers them, and takes little CPU from the server.
type inflater map[string][]byte

func (known inflater) inflate(message []byte) ([]byte, error) {
	if content, ok := known[string(message)]; ok {
		return content, nil
	}
	const end = "\x00\x00\xff\xff\x01\x00\x00\xff\xff" // RFC 7692, section 7.2.2, and a final block
	content, err := io.ReadAll(flate.NewReader(bytes.NewReader(slices.Concat(message, []byte(end)))))
	if err != nil {
		return nil, err
	}
	if len(known) >= 1024 {
		clear(known)
	}
	known[string(message)] = content
	return content, nil
}
