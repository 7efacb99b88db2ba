package bench

// The tests check that memory is measured, not how precisely, so it need not settle.
func init() { settleTime = 0 }
