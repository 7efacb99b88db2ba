package quorum

// Alone is for how long the leader that gives the answer has not heard from a majority.
var ParseStreamInfo = parseStreamInfo
