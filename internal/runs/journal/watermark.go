package journal

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/leader"
)

const watermarkSubject = "run.~.~.watermark"

// watermark says that the records and chunks in RUNS account for every run's statuses up to a
// sequence of STATUS. That stays true whichever release owns the runs afterwards, as long as the
// sequence means the same status.
type watermark struct {
	Seq          uint64    `json:"seq"`
	Epoch        string    `json:"epoch"`
	WritesLostAt time.Time `json:"writes_lost_at,omitzero"`
}

// belongsTo reports whether the watermark's sequence still means the same status in STATUS.
func (w watermark) belongsTo(current StatusInfo) bool {
	return w.Seq <= current.LastSeq && w.Epoch == current.Epoch && w.WritesLostAt.Equal(current.WritesLostAt)
}

// LoadWatermark returns the sequence of the watermark, or 0. It deletes one that does not belong to
// the given state of STATUS, whose sequences would otherwise grow into it.
func (s *Store) LoadWatermark(ctx context.Context, current StatusInfo) (uint64, error) {
	m, err := fetch(ctx, s.state, streamRuns, query{Last: watermarkSubject})
	if err != nil || m.Seq == 0 {
		return 0, err
	}
	var w watermark
	if json.Unmarshal(m.Data, &w) != nil || !w.belongsTo(current) {
		return 0, s.RemoveWatermark(ctx)
	}
	return w.Seq, nil
}

// WriteWatermark moves the watermark to the end of STATUS as it was in info. It needs no
// compare-and-set, because a late write only moves the watermark back.
func (s *Store) WriteWatermark(ctx context.Context, info StatusInfo) error {
	data, err := json.Marshal(watermark{info.LastSeq, info.Epoch, info.WritesLostAt})
	if err != nil {
		return err
	}
	if err := s.CommitStatuses(ctx); err != nil { // otherwise its sequence might be used again
		return err
	}
	if err := s.CommitRuns(ctx); err != nil {
		return err
	}
	m := &nats.Msg{Subject: watermarkSubject, Data: data}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if _, err := leader.RequestMsg(ctx, s.state, m); err != nil {
		return err
	}
	_, err = s.keepLast(ctx, watermarkSubject) // a power cut may leave none, which only lengthens the recovery
	return err
}

// RemoveWatermark deletes the watermark.
func (s *Store) RemoveWatermark(ctx context.Context) error {
	return s.removeSubject(ctx, watermarkSubject)
}
