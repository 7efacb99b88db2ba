package streams

// TooOld is the age limit's edge.
var TooOld = tooOld
