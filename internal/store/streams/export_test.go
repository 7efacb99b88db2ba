package streams

// TooOld exports tooOld for tests.
var TooOld = tooOld
