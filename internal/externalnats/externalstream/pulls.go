package externalstream

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// pullMessages are requested ahead, while earlier ones are stored.
	pullMessages = 1024
	// pullExpiry limits how long a stalled node's request can still take messages.
	pullExpiry = 4 * time.Second
	// The bytes of a pull adapt to the link, so that they take less than slowPull. Messages that wait
	// on the link for long would be delivered again, and delay everything else on the connection.
	minPullBytes = 32 << 10
	maxPullBytes = 1 << 20
	slowPull     = 500 * time.Millisecond
	// maxArrivedBytes pauses the pulls.
	maxArrivedBytes = 4 << 20
)

// errDeliveryLost is usual after a reconnect or a takeover. A new consumer gets the messages again.
var errDeliveryLost = errors.New("a delivery has not arrived: check that nothing else reads this consumer")

// puller requests a consumer's messages, one pull at a time. The pulls of nats.go have a fixed size, and
// stop at a message that exceeds it.
type puller struct {
	remote
	config     jetstream.ConsumerConfig
	inProgress *inProgress

	arrivals     chan *message // call took for each
	arrivedBytes atomic.Int64
	hasRoom      chan struct{}
	expired      chan struct{} // signalled when a pull has ended for lack of messages

	// Used only by run.
	sub          *nats.Subscription
	pulls        int
	lastDelivery uint64
}

type pullRequest struct {
	Batch    int           `json:"batch"`
	MaxBytes int           `json:"max_bytes,omitempty"`
	Expires  time.Duration `json:"expires"`
}

// pullResult describes a pull that has ended.
type pullResult struct {
	messages, bytes int
	firstAt         time.Time
	hasCaughtUp     bool // the pull has also waited for publishers
	hasExpired      bool // or its consumer has a new leader
}

func newPuller(from remote, info *jetstream.ConsumerInfo, inProgress *inProgress) *puller {
	return &puller{
		remote:       from,
		config:       info.Config,
		inProgress:   inProgress,
		arrivals:     make(chan *message, 2*pullMessages),
		hasRoom:      make(chan struct{}, 1),
		expired:      make(chan struct{}, 1),
		lastDelivery: info.Delivered.Consumer,
	}
}

// run returns when ctx ends, or a delivery is missing.
func (p *puller) run(ctx context.Context) (err error) {
	if p.sub, err = p.nc.SubscribeSync(p.nc.NewInbox() + ".*"); err != nil {
		return err
	}
	defer p.sub.Unsubscribe()
	expires := within(pullExpiry, p.config.MaxRequestExpires)
	for bytes := minPullBytes; p.awaitRoom(ctx); {
		result, err := p.pull(ctx, pullRequest{within(pullMessages, p.config.MaxRequestBatch), within(bytes, p.config.MaxRequestMaxBytes), expires})
		if err == nil && result.messages == 0 && !result.hasExpired { // the next message is too large
			result, err = p.pullLarge(ctx, expires)
		}
		switch took := time.Since(result.firstAt); {
		case err != nil:
			return err
		case result.hasExpired:
			pause.Wake(p.expired)
		case took < slowPull/4:
			bytes = min(2*bytes, maxPullBytes)
		case took > slowPull && !result.hasCaughtUp:
			bytes = max(bytes/2, minPullBytes)
		}
	}
	return context.Cause(ctx)
}

// pullLarge gets one message of any size.
func (p *puller) pullLarge(ctx context.Context, expires time.Duration) (pullResult, error) {
	began := time.Now()
	result, err := p.pull(ctx, pullRequest{Batch: 1, Expires: expires})
	if err == nil && time.Since(began) > p.config.AckWait/2 { // until it is acknowledged, a pull could get it again
		pause.For(ctx.Done(), slowPull)
	}
	return result, err
}

// within applies a limit of the other system, where 0 or less means none.
func within[T ~int | ~int64](wanted, limit T) T {
	if limit > 0 {
		return min(wanted, limit)
	}
	return wanted
}

func (p *puller) awaitRoom(ctx context.Context) bool {
	for ctx.Err() == nil && (len(p.arrivals) > pullMessages || p.arrivedBytes.Load() > maxArrivedBytes) {
		select {
		case <-p.hasRoom:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

func (p *puller) took(m *message) {
	p.arrivedBytes.Add(-int64(len(m.Data)))
	pause.Wake(p.hasRoom)
}

func (p *puller) pull(ctx context.Context, request pullRequest) (result pullResult, err error) {
	p.pulls++
	inbox := strings.TrimSuffix(p.sub.Subject, "*") + strconv.Itoa(p.pulls)
	body, _ := json.Marshal(request) // it always encodes
	if err := p.nc.PublishRequest(p.apiSubject("CONSUMER.MSG.NEXT."+p.opts.Stream+"."+p.opts.Consumer), inbox, body); err != nil {
		return result, err
	}
	for expected := request.Batch; result.messages < expected && (request.MaxBytes == 0 || result.bytes != request.MaxBytes); {
		m, err := p.nextReply(ctx)
		switch {
		case err != nil:
		case m.Reply != "":
			err = p.deliver(ctx, m, &result)
		case m.Subject == inbox: // a cluster's last deliveries may still follow
			var unsent int
			unsent, result.hasExpired, err = parseEnd(m.Header, request.Batch-result.messages)
			expected -= unsent
		}
		if err != nil {
			return result, err
		}
	}
	return result, nil
}

func (p *puller) nextReply(ctx context.Context) (*nats.Msg, error) {
	if waiting, _, _ := p.sub.Pending(); waiting > 0 {
		return p.sub.NextMsgWithContext(ctx)
	}
	limited, cancel := context.WithTimeout(ctx, pullExpiry+time.Second)
	defer cancel()
	m, err := p.sub.NextMsgWithContext(limited)
	if !errors.Is(err, context.DeadlineExceeded) {
		return m, err
	}
	if err := p.awaitTransfer(ctx); err != nil {
		return nil, err
	}
	if waiting, _, _ := p.sub.Pending(); waiting == 0 {
		return nil, fmt.Errorf("pull: %w", context.DeadlineExceeded)
	}
	return p.sub.NextMsgWithContext(ctx)
}

// parseEnd reads the status with which their server has ended a pull. No code tells its conflicts apart.
// The other statuses of nats-server 2.15.3 say that the consumer is gone, changed or used by others, or
// need an option that these pulls lack.
func parseEnd(header nats.Header, missing int) (unsent int, hasExpired bool, err error) {
	code := header.Get("Status")
	description := header.Get("Description")
	pending, _ := strconv.Atoi(header.Get("Nats-Pending-Messages"))
	switch {
	case description == "Batch Completed": // with replicas, it arrives before the last deliveries
		return 0, false, nil
	case description == "Message Size Exceeds MaxBytes":
		return cmp.Or(pending, missing), false, nil
	case code == "408":
		return cmp.Or(pending, missing), true, nil
	case description == "Leadership Change": // the next delivery shows whether the former leader lost any
		return missing, true, nil
	}
	return 0, false, fmt.Errorf("pull: %s %s", code, description)
}

func (p *puller) deliver(ctx context.Context, delivered *nats.Msg, result *pullResult) error {
	meta, err := delivered.Metadata()
	if err != nil {
		return err
	}
	p.lastDelivery++
	if meta.Sequence.Consumer != p.lastDelivery {
		return errDeliveryLost
	}
	m := p.newMessage(delivered, meta.Sequence.Stream, meta.Timestamp)
	m.delivery = meta.Sequence.Consumer
	m.isNewest = meta.NumPending == 0
	if result.messages == 0 {
		result.firstAt = time.Now()
	}
	result.messages++
	result.bytes += delivered.Size()
	result.hasCaughtUp = result.hasCaughtUp || m.isNewest
	p.inProgress.add(m)
	p.arrivedBytes.Add(int64(len(m.Data)))
	select {
	case p.arrivals <- m:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
