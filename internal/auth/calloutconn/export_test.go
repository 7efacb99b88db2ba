package calloutconn

// ConnectLine is what goes out on a link.
var ConnectLine = connectLine
