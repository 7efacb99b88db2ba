package quorum

// ParseStreamInfo exports parseStreamInfo for tests.
var ParseStreamInfo = parseStreamInfo
