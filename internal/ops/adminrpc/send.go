package adminrpc

import "context"

// Send is Call for a request that is already encoded.
func (c Caller) Send(ctx context.Context, subject string, request []byte, response any) error {
	return c.send(ctx, subject, request, response)
}
