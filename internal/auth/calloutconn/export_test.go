package calloutconn

// ConnectLine exports connectLine for tests.
var ConnectLine = connectLine
