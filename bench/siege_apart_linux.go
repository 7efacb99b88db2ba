package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
)

// order is what strangers are told: one line of JSON.
type hostileSpec struct {
	WS             string  // the address of the WebSocket
	Pinger, Joiner string  // tokens of the members among them
	Forged         string  // a token that does not verify
	Hostile        Hostile // what to do, and how much of it
}

// serveStrangers does what the first line of in orders, until in ends, and writes to out
// what was tried: how often, by what it was and how it ended, as one line of JSON.
func serveHostile(ctx context.Context, in io.Reader, out io.Writer) error {
	ctx, lift := context.WithCancel(ctx)
	defer lift()
	var o hostileSpec
	if err := json.NewDecoder(in).Decode(&o); err != nil {
		return fmt.Errorf("read hostile-load instructions: %w", err)
	}
	go func() { // ends with in, which whoever has begun this closes
		defer lift()
		_, _ = io.Copy(io.Discard, in)
	}()
	return json.NewEncoder(out).Encode(newStrangers(o).run(ctx))
}

// besieging is a siege under way.
type besieging struct {
	told  io.WriteCloser         // closed, it ends
	tried func() ([]byte, error) // the line of serveStrangers, when it has ended
}

// besiege begins what the strangers do: in a process of their own if there is a program
// for it, so that what they have to wait for delays nobody who measures.
func (s *hostileRun) besiege(ctx context.Context) (*besieging, error) {
	o, err := s.order()
	if err != nil {
		return nil, err
	}
	var b *besieging
	if s.opts.Self == "" {
		b = strangersHere(ctx)
	} else if b, err = strangersApart(s.opts); err != nil {
		return nil, err
	}
	if err := json.NewEncoder(b.told).Encode(o); err != nil {
		_, _ = b.lift()
		return nil, fmt.Errorf("send hostile-load instructions: %w", err)
	}
	return b, nil
}

func strangersHere(ctx context.Context) *besieging {
	in, told := io.Pipe()
	var out bytes.Buffer
	ended := make(chan error, 1)
	go func() { ended <- serveHostile(ctx, in, &out) }() // ends with told
	return &besieging{told, func() ([]byte, error) {
		err := <-ended
		return out.Bytes(), err
	}}
}

// strangersApart has them take what processor time the others leave, and give way when one
// of those wakes (SCHED_IDLE, sched(7)): they would have machines of their own. At nice 19
// they may go on to the end of their slice, which is longer than a delivery.
func strangersApart(opts SiegeOptions) (*besieging, error) {
	p, err := start(opts.Log, "chrt", "--idle", "0", opts.Self, "serve", "strangers")
	if err != nil {
		return nil, err
	}
	return &besieging{p.stdin, func() ([]byte, error) {
		defer p.stop()
		line, err := p.line()
		return []byte(line), err
	}}, nil
}

// lift ends it, and returns what was tried.
func (b *besieging) lift() (attempts map[string]int, err error) {
	_ = b.told.Close()
	line, err := b.tried()
	if err != nil {
		return nil, fmt.Errorf("hostile-load process: %w", err)
	}
	err = json.Unmarshal(line, &attempts)
	return attempts, err
}
