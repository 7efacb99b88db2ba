package fanout

import (
	"context"
	"errors"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// reasonRejected is sent to the subscribers of a topic that the server has rejected.
const reasonRejected = "statuses cannot be delivered just now: subscribe again"

// watchRejections ends the affected topics each time the server rejects a subscription. It runs
// until Stop.
func (f *Fanout) watchRejections() {
	for {
		select {
		case <-f.rejected:
		case <-f.set.ctx().Done():
			return
		}
		for attempt := 1; ; attempt++ {
			err := f.retireRejected()
			if err == nil || f.set.ctx().Err() != nil {
				break
			}
			f.opts.Logger.Error("failed to find out which upstream subscription the NATS server rejected", "error", err)
			if attempt == f.opts.RepairAttempts {
				break // the periodic checks still recover the statuses
			}
			pause.For(f.set.ctx().Done(), 10*f.opts.RetryWait)
		}
	}
}

// retireRejected ends the topics that are missing from the server's list of subscriptions.
func (f *Fanout) retireRejected() error {
	if f.opts.Interest == nil {
		return errors.New("cannot list the server's subscriptions: Options.Interest is not set")
	}
	ctx, cancel := context.WithTimeout(f.set.ctx(), f.opts.ReplayTimeout)
	defer cancel()
	topics, err := f.set.allOpen(ctx)
	if err != nil {
		return err
	}
	if err := f.Flush(ctx); err != nil {
		return err
	}
	id, err := f.nc.GetClientID()
	if err != nil {
		return err
	}
	list, err := f.opts.Interest(id)
	if err != nil {
		return err
	}
	active := make(map[Interest]struct{}, len(list))
	for _, i := range list {
		active[i] = struct{}{}
	}
	for _, t := range topics {
		if _, ok := active[t.Interest()]; ok || !f.set.detach(t) {
			continue
		}
		f.opts.Logger.Error("NATS server rejected an upstream subscription", "subject", t.Subject())
		t.Retire(reasonRejected)
	}
	return nil
}
