package backup

// GoOn is after which sequence a stream goes on.
var GoOn = goOn
