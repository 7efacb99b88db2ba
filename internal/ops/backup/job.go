package backup

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"
)

// transfer is the part of a job that differs between backup and restore.
type transfer interface {
	// handle returns the reply to one request. final is true if the job ends with this reply.
	handle(*nats.Msg) (reply *nats.Msg, final bool)
	// cleanup is called once, after the job's context has ended. It returns when all resources
	// are released.
	cleanup()
}

// job is one backup or restore, served on its own subject, one request at a time. It ends after
// the final reply, after the idle timeout, or when the service stops.
type job struct {
	service     *Service
	id, keyName string
	transfer    transfer
	ctx         context.Context
	cancel      context.CancelFunc
	idle        *time.Timer
	final       chan [2]*nats.Msg // the last request and its reply, sent after cleanup
}

// listen subscribes to the job's subject. The caller must hold the service's mu.
func (j *job) listen() error {
	nc := j.service.deps.Status
	sub, err := nc.Subscribe(subjectRoot+j.id+"."+j.keyName, j.handleRequest)
	if err != nil {
		return err
	}
	j.idle = time.AfterFunc(j.service.opts.IdleTimeout, j.cancel)
	j.service.tasks.Go(func() {
		<-j.ctx.Done()
		_ = sub.Unsubscribe() // fails when the connection is closed
		j.transfer.cleanup()
		j.service.removeJob(j)
		select {
		case last := <-j.final: // sent last, so the client can start a new job at once
			j.service.respond(last[0], last[1])
		default:
		}
	})
	return nc.Flush()
}

func (j *job) handleRequest(m *nats.Msg) {
	if j.ctx.Err() != nil {
		return
	}
	j.idle.Stop() // the client is waiting, not idle
	reply, final := j.transfer.handle(m)
	if final {
		j.final <- [2]*nats.Msg{m, reply}
		j.cancel()
		return
	}
	j.service.respond(m, reply)
	j.idle.Reset(j.service.opts.IdleTimeout)
}
