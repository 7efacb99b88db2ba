package streams

// TooOld exports tooOld for tests.
var TooOld = tooOld

// Update exports Provisioner.update for tests.
var Update = (*Provisioner).update
