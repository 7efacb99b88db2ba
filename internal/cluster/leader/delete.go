package leader

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// The errors of nats-server 2.15.4 for a message that is already gone. The second code is also that of a
// failed write, and only the description tells them apart.
const (
	errCodeSequenceNotFound = 10043
	errCodeDeleteFailed     = 10057
	messageNotFoundText     = "no message found"
)

// DeleteMessage removes a message from a stream, without overwriting it on disk. It reports whether the
// message was still there. Unlike a purge or a rollup, it cannot deadlock a full disk (ADR 0067).
func DeleteMessage(ctx context.Context, nc *nats.Conn, stream string, seq uint64) (found bool, err error) {
	request := fmt.Appendf(nil, `{"seq":%d,"no_erase":true}`, seq)
	// Request would subscribe once for each message.
	_, err = RetryDuringElection(ctx, resendTimeout, func(ctx context.Context) ([]byte, error) {
		reply, err := nc.RequestWithContext(ctx, "$JS.API.STREAM.MSG.DELETE."+stream, request)
		if err != nil {
			return nil, err
		}
		return parseReply(reply)
	})
	if isAlreadyGone(err) {
		return false, nil
	}
	return err == nil, err
}

func isAlreadyGone(err error) bool {
	e, ok := errors.AsType[*status.Error](err)
	if !ok {
		return false
	}
	return e.ErrCode == errCodeSequenceNotFound || e.ErrCode == errCodeDeleteFailed && e.Description == messageNotFoundText
}
