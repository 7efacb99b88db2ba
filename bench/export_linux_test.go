package bench

// The tests only check that memory is measured, so they need not wait for it to settle.
func init() { settleTime = 0 }
