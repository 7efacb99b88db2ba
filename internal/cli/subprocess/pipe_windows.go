package subprocess

import (
	"os"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const identifiesPipes = false

// pipeControl is empty: anonymous pipes have no read deadline on Windows.
type pipeControl struct{}

func newPipeControl() pipeControl { return pipeControl{} }

func (p *pipe) flush() { pause.For(p.done, 50*time.Millisecond) }

func (p *pipe) finish() { <-p.done }

func (p *pipe) handleReadError(error) bool { return false }

func write(to *os.File, data []byte) error {
	_, err := to.Write(data)
	return err
}
