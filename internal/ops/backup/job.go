package backup

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"
)

// work is what a job does.
type work interface {
	// answer answers one request. final: there will be no other.
	answer(*nats.Msg) (answer *nats.Msg, final bool)
	// end is called once, when the job's context has ended. It returns when nothing of it
	// is left.
	end()
}

// job is one transfer, on a subject of its own: requests come one after the other. It ends
// when the other side has had the last answer, is silent for too long, or the service stops.
type job struct {
	service *Service
	id, who string
	work    work
	ctx     context.Context
	cancel  context.CancelFunc
	idle    *time.Timer
	final   chan [2]*nats.Msg // the last request and its answer, which is sent when all has ended
}

// listen has the job answer. The service's mu is held.
func (j *job) listen() error {
	nc := j.service.deps.Status
	sub, err := nc.Subscribe(subjectRoot+j.id+"."+j.who, j.hear)
	if err != nil {
		return err
	}
	j.idle = time.AfterFunc(j.service.opts.Idle, j.cancel)
	j.service.tasks.Go(func() { // ends with the job
		<-j.ctx.Done()
		_ = sub.Unsubscribe() // fails when the connection is closed
		j.work.end()
		j.service.forget(j)
		select {
		case last := <-j.final: // whoever hears it may come with the next
			j.service.answer(last[0], last[1])
		default:
		}
	})
	return nc.Flush()
}

func (j *job) hear(m *nats.Msg) {
	if j.ctx.Err() != nil {
		return
	}
	j.idle.Stop() // it works for the other side, which waits
	answer, final := j.work.answer(m)
	if final {
		j.final <- [2]*nats.Msg{m, answer}
		j.cancel()
		return
	}
	j.service.answer(m, answer)
	j.idle.Reset(j.service.opts.Idle)
}
