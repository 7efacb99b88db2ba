package backup

// Progress reports the current stream, "" during the upload, and how many bytes of the file
// have been transferred.
type Progress func(stream string, bytes int64)
