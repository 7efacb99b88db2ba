package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// memoryInterval is how often peakRSS samples the memory.
const memoryInterval = 20 * time.Millisecond

// usage is the CPU usage during a measurement.
type usage struct {
	cpu, wall time.Duration // CPU time of the measured process, and elapsed time
	// Shares of the machine's CPU time: used by unrelated processes, and stolen by the hypervisor.
	others, stolen float64
}

// cores returns the average number of cores that the process used.
func (u usage) cores() float64 { return float64(u.cpu) / float64(u.wall) }

// measure returns the CPU usage of the process while work runs.
func (p *process) measure(work func() error) (usage, error) {
	start := time.Now()
	ownBefore := ownCPU()
	busyBefore, stolenBefore, machineErr := machineCPU()
	cpuBefore, err := p.cpu()
	if err := cmp.Or(machineErr, err); err != nil {
		return usage{}, err
	}
	if err := work(); err != nil {
		return usage{}, err
	}
	cpu, err := p.cpu()
	busy, stolen, machineErr := machineCPU()
	u := usage{cpu: cpu - cpuBefore, wall: time.Since(start)}
	capacity := float64(runtime.NumCPU()) * float64(u.wall)
	u.others = max(0, float64(busy-busyBefore-u.cpu-(ownCPU()-ownBefore))) / capacity
	u.stolen = float64(stolen-stolenBefore) / capacity
	return u, cmp.Or(err, machineErr)
}

// cpu returns the user and system time of all threads of the process, with nanosecond
// resolution. The clock id is computed as in clock_getcpuclockid(3).
func (p *process) cpu() (time.Duration, error) {
	const perProcessScheduler = 2
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^p.cmd.Process.Pid)<<3|perProcessScheduler, &t); err != nil {
		return 0, fmt.Errorf("read CPU time of %s: %w", p.cmd.Path, err)
	}
	if p.backend != nil {
		backendCPU, err := p.backend.cpu()
		return time.Duration(t.Nano()) + backendCPU, err
	}
	return time.Duration(t.Nano()), nil
}

// rss returns the resident memory of the process in bytes.
func (p *process) rss() (int, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	var size, resident int
	_, err = fmt.Sscan(string(b), &size, &resident)
	return resident * os.Getpagesize(), err
}

// rssAfter waits for delay and then returns the resident memory.
func (p *process) rssAfter(ctx context.Context, delay time.Duration) (int, error) {
	if err := sleep(ctx, delay); err != nil {
		return 0, err
	}
	return p.rss()
}

// peakRSS returns the highest resident memory that was sampled while work ran.
func (p *process) peakRSS(work func() error) (peak int, err error) {
	done := make(chan struct{})
	var sampler errgroup.Group
	sampler.Go(func() error {
		for {
			rss, err := p.rss()
			peak = max(peak, rss)
			if err != nil || !pause.For(done, memoryInterval) {
				return err
			}
		}
	})
	err = work()
	close(done)
	err = errors.Join(err, sampler.Wait())
	return peak, err
}

// machineCPU returns the CPU time that the whole machine has used, and the time stolen by the
// hypervisor, both with a resolution of 10 ms.
func machineCPU() (busy, stolen time.Duration, err error) {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, 0, err
	}
	var user, nice, system, idle, iowait, irq, softirq, steal time.Duration // in ticks
	if _, err := fmt.Sscanf(string(b), "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &iowait, &irq, &softirq, &steal); err != nil {
		return 0, 0, fmt.Errorf("read /proc/stat: %w", err)
	}
	const tick = 10 * time.Millisecond
	return (user + nice + system + irq + softirq) * tick, steal * tick, nil
}

// ownCPU returns the CPU time of this process, which is the load generator.
func ownCPU() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t)
	return time.Duration(t.Nano())
}
