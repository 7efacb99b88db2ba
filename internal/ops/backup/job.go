package backup

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"
)

// work is what a job does.
type transfer interface {
	// answer answers one request. final: there will be no other.
	handle(*nats.Msg) (reply *nats.Msg, final bool)
	// end is called once, when the job's context has ended. It returns when nothing of it
	// is left.
	cleanup()
}

// job is one transfer, on a subject of its own: requests come one after the other. It ends
// when the other side has had the last answer, is silent for too long, or the service stops.
type job struct {
	service     *Service
	id, keyName string
	transfer    transfer
	ctx         context.Context
	cancel      context.CancelFunc
	idle        *time.Timer
	final       chan [2]*nats.Msg // the last request and its answer, which is sent when all has ended
}

// listen has the job answer. The service's mu is held.
func (j *job) listen() error {
	nc := j.service.deps.Status
	sub, err := nc.Subscribe(subjectRoot+j.id+"."+j.keyName, j.handleRequest)
	if err != nil {
		return err
	}
	j.idle = time.AfterFunc(j.service.opts.IdleTimeout, j.cancel)
	j.service.tasks.Go(func() { // ends with the job
		<-j.ctx.Done()
		_ = sub.Unsubscribe() // fails when the connection is closed
		j.transfer.cleanup()
		j.service.removeJob(j)
		select {
		case last := <-j.final: // whoever hears it may come with the next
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
	j.idle.Stop() // it works for the other side, which waits
	reply, final := j.transfer.handle(m)
	if final {
		j.final <- [2]*nats.Msg{m, reply}
		j.cancel()
		return
	}
	j.service.respond(m, reply)
	j.idle.Reset(j.service.opts.IdleTimeout)
}
