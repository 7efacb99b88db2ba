package runs

import "context"

// ManualSaves lets a benchmark choose when the owner rolls over and moves the watermark. Both
// otherwise follow the clock, so that a measurement would include them by chance.
type ManualSaves struct{ service *Service }

type manualSavesKey struct{}

// WithManualSaves returns a context for Service.Start. That Service then does not save on a timer.
// It is not an option, because the options are public.
func WithManualSaves(ctx context.Context) (context.Context, *ManualSaves) {
	saves := &ManualSaves{}
	return context.WithValue(ctx, manualSavesKey{}, saves), saves
}

func (s *Service) attachManualSaves(ctx context.Context) {
	if saves, ok := ctx.Value(manualSavesKey{}).(*ManualSaves); ok {
		saves.service = s
		s.savesManually = true
	}
}

// Save rolls over and moves the watermark. Call it after Service.Start has returned.
func (m *ManualSaves) Save() error {
	o := m.service.owner.Load()
	if o == nil {
		return errNotOwner
	}
	if err := o.batcher.rollOver(); err != nil {
		return err
	}
	o.marker.move(0, 0)
	return nil
}
