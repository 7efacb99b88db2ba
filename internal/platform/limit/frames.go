package limit

import "time"

// FrameMeter limits a connection's WebSocket frames that carry no operation: pings, pongs,
// empty frames and message fragments. Each costs about as much as an operation, and no other
// limit covers them. The zero value is ready to use. It is not safe for concurrent use.
type FrameMeter struct{ b bucket }

// Take tries to count one frame.
func (m *FrameMeter) Take(now time.Time, rule Rule) Result { return m.b.take(Frames, now, rule) }
