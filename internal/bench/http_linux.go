package bench

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
)

func bearer(token string) string { return "Authorization: Bearer " + token }

// sendRequest returns the body of a successful response. credentials is a header line without
// its CRLF.
func sendRequest(ctx context.Context, method, url, credentials string, body []byte) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	name, value, _ := strings.Cut(credentials, ": ")
	request.Header.Set(name, value)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode/100 != 2 {
		defer response.Body.Close()
		reply, _ := io.ReadAll(response.Body) // the status is the error; the body only explains it
		return nil, fmt.Errorf("%s %s: %s: %s", method, url, response.Status, reply)
	}
	return response.Body, nil
}

// fetch is like sendRequest, but reads the whole body.
func fetch(ctx context.Context, method, url, credentials string, body []byte) ([]byte, error) {
	reply, err := sendRequest(ctx, method, url, credentials, body)
	if err != nil {
		return nil, err
	}
	defer reply.Close()
	return io.ReadAll(reply)
}
