package intake

import (
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// reportLoss keeps a run from completing without a valid delta that is not stored. A reply is not
// enough, because an asynchronous publisher may end the run without having read it.
func (s *Service) reportLoss(p *ingest.Published, reason *status.Error) {
	if !isStatus(p.Target) || !ingest.MayNameRun(p.Data) {
		return
	}
	header, _ := natsproto.ParseHeader(p.Header)
	valid := ingest.NewStatus()
	if s.normalize(valid, p, header, noLookup) != nil {
		return
	}
	if valid.IsDelta() {
		s.deps.Runs.Lost(valid, reason)
	}
	valid.Release()
}
