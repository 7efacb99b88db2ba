package bench

import "time"

// The tests only check that a figure is measured, so they need neither settled memory nor long queues.
func init() {
	settleTime = 0
	fullLoad.conversations, fullLoad.rate, fullLoad.seconds = 1, 10, 1
	queues = queueWork{overdue: 3, overdueAfter: 3 * time.Second, jobs: 2, steps: 2, shortQueue: 1, longQueue: 2, timedJobs: 1, idle: 2, idleFor: 50 * time.Millisecond}
}
